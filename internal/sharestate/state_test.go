package sharestate

import (
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// The model has one cell for each offset. Writes are applied twice, in a random order.
func TestMergeMatchesModelInAnyOrder(t *testing.T) {
	const size = 40
	order := []Delivery{Available, Dying, Done}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 1))
		var ranks, counts [size]int
		var writes []State
		for range 4 {
			write := State{Start: random.Int64N(10)}
			for offset := range write.Start {
				ranks[offset] = 2
			}
			for at := random.Int64N(8); at < size-5; at += random.Int64N(8) {
				rank, count, end := random.IntN(3), random.IntN(4), at+1+random.Int64N(5)
				write.Ranges = append(write.Ranges, Range{at, end, order[rank], int16(count)})
				for ; at < end; at++ {
					ranks[at], counts[at] = max(ranks[at], rank), max(counts[at], count)
				}
			}
			writes = append(writes, write, write)
		}
		state := State{Start: Undecided}
		for _, i := range random.Perm(len(writes)) {
			var err error
			if state, err = state.Merge(writes[i].Start, writes[i].Ranges); err != nil {
				t.Fatal(err)
			}
		}
		if want := slices.IndexFunc(ranks[:], func(rank int) bool { return rank < 2 }); state.Start != int64(want) {
			t.Fatalf("seed %d: start %d, want %d", seed, state.Start, want)
		}
		lag, rest := int64(0), state.Ranges
		for at := state.Start; at < size; at++ {
			got := rangeAt(&rest, at)
			if got.Delivery != order[ranks[at]] || got.Delivery != Done && int(got.Count) != counts[at] {
				t.Fatalf("seed %d, offset %d: %+v, want %d with count %d", seed, at, got, order[ranks[at]], counts[at])
			}
			if got.Delivery != Done && at >= 12 && at < 30 {
				lag++
			}
		}
		if got := state.Lag(12, 30); got != lag {
			t.Fatalf("seed %d: lag %d, want %d", seed, got, lag)
		}
		if parsed, err := Parse(state.Append(nil)); err != nil || !reflect.DeepEqual(parsed, state) {
			t.Fatalf("seed %d: parsed %+v, %v, want %+v", seed, parsed, err, state)
		}
	}
}

func TestMergeRejectsInvalidWrites(t *testing.T) {
	var many []Range
	for i := range int64(MaxRanges + 1) {
		many = append(many, Range{2*i + 1, 2*i + 2, Done, 0})
	}
	for name, write := range map[string]State{
		"negative start": {Start: -5},
		"no start":       {Start: Undecided, Ranges: []Range{{1, 2, Done, 0}}},
		"empty range":    {Ranges: []Range{{2, 2, Done, 0}}},
		"overlap":        {Ranges: []Range{{1, 5, Done, 0}, {4, 6, Done, 0}}},
		"acquired":       {Ranges: []Range{{1, 2, 1, 1}}},
		"negative count": {Ranges: []Range{{1, 2, Available, -1}}},
		"too many":       {Ranges: many},
	} {
		if _, err := (State{Start: Undecided}).Merge(write.Start, write.Ranges); !errors.Is(err, kafka.InvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOpenCutsWhereTheLogsDiverge(t *testing.T) {
	state := State{LeaderEpoch: 5, Lineage: []EpochStart{{1, 0}, {3, 50}, {5, 80}}, Start: 90, Ranges: []Range{{92, 100, Done, 0}}}
	for name, c := range map[string]struct {
		log  Log
		want int64
	}{
		"clean election":        {Log{End: 200, Epochs: []EpochStart{{1, 0}, {3, 50}, {5, 80}, {7, 120}}}, 100},
		"older epochs expired":  {Log{End: 200, Epochs: []EpochStart{{5, 85}, {7, 120}}}, 100},
		"own epoch expired":     {Log{End: 200, Epochs: []EpochStart{{7, 150}}}, 100},
		"unclean election":      {Log{End: 200, Epochs: []EpochStart{{1, 0}, {3, 50}, {5, 80}, {7, 95}}}, 95},
		"epoch never seen":      {Log{End: 200, Epochs: []EpochStart{{1, 0}, {3, 50}, {7, 120}}}, 80},
		"two epochs never seen": {Log{End: 200, Epochs: []EpochStart{{1, 0}, {7, 120}}}, 50},
		"foreign epoch between": {Log{End: 200, Epochs: []EpochStart{{1, 0}, {3, 50}, {4, 60}, {7, 120}}}, 60},
		"log lost":              {Log{End: 200, Epochs: []EpochStart{{7, 0}}}, 0},
		"replica's election":    {Log{End: 200, Epochs: []EpochStart{{1, 0}, {3, 50}, {4, 85}}, Attached: true}, 100},
		"source restored":       {Log{End: 200, Epochs: []EpochStart{{1, 0}, {3, 50}, {7, 60}}, Attached: true}, 60},
		"no epochs":             {Log{End: 70}, 70},
	} {
		var tags kmsg.Tags
		SetLog(&tags, c.log)
		log, _ := LogOf(&tags)
		opened, err := state.Open(7, log)
		if err != nil || opened.End() != c.want || opened.CheckWriter(0, 7) != nil {
			t.Errorf("%s: %+v, %v, want the end %d", name, opened, err, c.want)
		}
		if again, _ := opened.Open(7, Log{}); !reflect.DeepEqual(again, opened) {
			t.Errorf("%s: a late request of the same leader changed the state to %+v", name, again)
		}
	}
}

func TestOpenCutsAtARestoreOfTheSourceOfARestoredReplica(t *testing.T) {
	first, restored := []EpochStart{{0, 0}, {3, 50}}, []EpochStart{{0, 0}, {1000, 40}}
	for name, c := range map[string]struct {
		lineage []EpochStart   // as an earlier release has stored it
		logs    [][]EpochStart // in successive leader epochs of the replica
		want    int64
	}{
		"a restore":                      {logs: [][]EpochStart{first, restored}, want: 40},
		"its epochs are read later":      {logs: [][]EpochStart{first, nil, restored}, want: 40},
		"earlier epochs have expired":    {logs: [][]EpochStart{first, {{1000, 60}}}, want: 60},
		"an election after it":           {logs: [][]EpochStart{first, {{0, 0}, {1000, 40}, {1001, 70}}}, want: 40},
		"a state of an earlier release":  {lineage: []EpochStart{{0, 0}, {2000, 70}}, logs: [][]EpochStart{restored}, want: 40},
		"elections at the source":        {logs: [][]EpochStart{first, {{0, 0}, {3, 50}, {4, 60}, {9, 70}}}, want: 100},
		"a known restore":                {logs: [][]EpochStart{restored, restored, {{1000, 60}, {1001, 70}}}, want: 100},
		"a restore before the first use": {logs: [][]EpochStart{nil, restored}, want: 100},
	} {
		state := State{LeaderEpoch: 2000, Lineage: c.lineage, Start: 100}
		for _, epochs := range c.logs {
			var err error
			if state, err = state.Open(state.LeaderEpoch+1, Log{End: 200, Epochs: epochs, Attached: true}); err != nil {
				t.Fatal(err)
			}
		}
		if state.Start != c.want {
			t.Errorf("%s: the state is %+v, want the start %d", name, state, c.want)
		}
	}
}

func TestEncodingIsStable(t *testing.T) {
	state := State{Epoch: 7, LeaderEpoch: 2, Lineage: []EpochStart{{2, 5}}, Start: 10, Ranges: []Range{{10, 11, Dying, 5}, {13, 20, Done, 0}}}
	encoded := state.Append(nil)
	if got := hex.EncodeToString(encoded); got != "00000e0402040a14040002060a040e0400" {
		t.Errorf("encoded as %s", got)
	}
	for n := range encoded {
		if _, err := Parse(encoded[:n]); err == nil {
			t.Errorf("the first %d bytes were accepted", n)
		}
	}
}

// An acknowledgement beside 1,000 unfinished records, with its encoding.
func BenchmarkMergeFragmented(b *testing.B) {
	var state State
	for i := range int64(1000) {
		state.Ranges = append(state.Ranges, Range{10*i + 1, 10*i + 10, Done, 0})
	}
	for b.Loop() {
		merged, _ := state.Merge(0, []Range{{10_000, 10_500, Done, 0}})
		merged.Append(nil)
	}
}
