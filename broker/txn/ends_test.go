package txn

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// openAt is a transaction that is open while its journal ends at an offset.
type openAt struct {
	offset    int64
	producer  Producer
	committed bool
}

// drawJournal returns the states that two producers write in turns, and each moment at which a transaction was open.
func drawJournal(t *rapid.T, tp kafka.TopicPartition) (states []Transaction, moments []openAt) {
	version := rapid.SampledFrom([]int16{versionClassic, versionEpochBump}).Draw(t, "version")
	producers := []Producer{{ID: 1}, {ID: 2}}
	for _, at := range rapid.SliceOfN(rapid.IntRange(0, 1), 1, 8).Draw(t, "turns") {
		state := unknown()
		state.Producer, state.Version, state.State = producers[at], version, Ongoing
		state.Partitions = []kafka.TopicPartition{tp}
		committed := rapid.Bool().Draw(t, "committed")
		for range rapid.IntRange(1, 2).Draw(t, "additions") {
			states = append(states, state)
			moments = append(moments, openAt{int64(len(states)), state.Producer, committed})
		}
		if version == versionEpochBump {
			producers[at].Epoch++
		}
		prepared, completed := state, state
		prepared.Producer, completed.Producer, completed.Partitions = producers[at], producers[at], nil
		prepared.State, completed.State = PrepareAbort, CompleteAbort
		if committed {
			prepared.State, completed.State = PrepareCommit, CompleteCommit
		}
		states = append(states, prepared, completed)
	}
	return states, moments
}

func TestEndSearchFindsTheOutcomeUnlessCompactionMayHaveRemovedIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tp := kafka.TopicPartition{Topic: "t"}
		states, moments := drawJournal(t, tp)
		open := rapid.SampledFrom(moments).Draw(t, "open")
		removed := rapid.SliceOfN(rapid.Int64Range(0, int64(len(states)-1)), 0, 3).Draw(t, "removed")
		search, more := EndSearch{Producers: []int64{open.producer.ID}, Next: open.offset}, true
		for offset := open.offset; offset < int64(len(states)) && more; offset++ {
			if slices.Contains(removed, offset) {
				continue
			}
			builder := record.NewBuilder(record.PlainProducer())
			builder.Append(0, encodeKey("id"), encodeValue(states[offset]))
			batch := builder.Build()
			batch.SetBaseOffset(offset)
			var err error
			if more, err = search.Read(batch); err != nil {
				t.Fatal(err)
			}
		}
		ends := Findings{}
		if err := ends.Add(search.Found); err != nil {
			t.Fatal(err)
		}
		decidedAt := open.offset + int64(slices.IndexFunc(states[open.offset:], func(s Transaction) bool {
			return s.State.prepared()
		}))
		intact := !slices.ContainsFunc(removed, func(at int64) bool { return open.offset <= at && at <= decidedAt })
		committed, known := ends.Ended(open.producer, tp)
		if known != intact || known && committed != open.committed {
			t.Fatalf("committed %v and known %v, want %v and %v", committed, known, open.committed, intact)
		}
	})
}
