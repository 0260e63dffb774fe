//go:build integration

package replay

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var orderSeeds = flag.Int("order-seeds", 4, "the number of random histories to replay with kills")

// minutes returns records that are one minute apart, spread over partitions. Their values count from 0.
func minutes(count, partitions int) (all []*kgo.Record) {
	for n := range count {
		all = append(all, &kgo.Record{
			Partition: int32(n % partitions), Key: fmt.Append(nil, n%(7*partitions)), Value: fmt.Append(nil, n),
			Timestamp: time.UnixMilli(someTime + int64(n)*60_000),
		})
	}
	return all
}

// numbers returns the values of the committed records of a topic, in order for each partition.
func (s *site) numbers(topic string) (all []int) {
	for _, value := range strings.Fields(s.firn("consume "+topic+` --isolation read_committed -f %v\n`, 0)) {
		number, err := strconv.Atoi(value)
		s.must(err)
		all = append(all, number)
	}
	return all
}

// commitEnds commits the offsets of a group that has read all committed records of topic u.
func commitEnds(ctx context.Context, admin *kadm.Client, group string) error {
	ends, err := admin.ListCommittedOffsets(ctx, "u")
	if err != nil {
		return err
	}
	return admin.CommitAllOffsets(ctx, group, ends.Offsets())
}

// background starts a command. stop interrupts it unless it has ended, and returns what it said.
func (s *site) background(line string) (ended func() bool, stop func() (said string, status int)) {
	ctx, cancel := context.WithCancel(s.Context())
	var said string
	var status int
	done := make(chan bool, 1)
	go func() {
		_, said, status = s.run(ctx, line)
		done <- true
	}()
	return func() bool { return len(done) > 0 }, func() (string, int) {
		cancel()
		<-done
		return said, status
	}
}

func TestOrderIsTheDefaultWithRepartition(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 12 -c retention.ms=-1", 0)
	s.write(minutes(3000, 12)...)
	missing := " --scratch " + t.TempDir() + "/missing"
	for n, c := range []struct {
		flags, says string
		ordered     bool
	}{
		{"", "", true},
		{"--in-order --new-timestamps", "", true},
		{"--in-order=false", "", false},
		{missing, "the records are not ordered by time", false},
	} {
		to := fmt.Sprint("u", n)
		s.firn("topic create "+to+" -c retention.ms=-1", 0)
		s.firn("replay t --repartition --to "+to+" "+c.flags, 0, c.says)
		if got := s.numbers(to); len(got) != 3000 || slices.IsSorted(got) != c.ordered {
			t.Errorf("%q: %d records, ordered: %t", c.flags, len(got), slices.IsSorted(got))
		}
	}
	for _, flags := range []string{"--in-order", "--speed 10x", "--pace-group g", "--in-order --dry-run"} {
		s.firn("replay t --to v --create "+flags+missing, 1, "needs scratch space", "--scratch")
	}
	s.firn("topic create v", 0) // the rejected runs have not created it
	for _, flags := range []string{
		"--speed 0", "--speed NaN", "--speed fast", "--lead 5m", "--pace-group=", "--pace-group g --lead 0s",
		"--speed 2x --in-order=false",
	} {
		s.firn("replay t --to v "+flags, 2)
	}
}

func TestOrderCountsAndNamesRecordsThatAreOutOfIt(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 2 -c retention.ms=-1", 0)
	all := minutes(100, 2)
	for n, by := range map[int]time.Duration{10: -time.Hour, 21: -72 * time.Hour, 30: -time.Minute, 41: 240 * time.Hour} {
		all[n].Timestamp = all[n].Timestamp.Add(by)
	}
	all[50].Timestamp = time.UnixMilli(noTimestamp)
	s.write(all...)
	var result replayed
	s.must(json.Unmarshal([]byte(s.firn("replay t --to u --create --in-order --lead 30m -f json", 0,
		"sent 2 records more than 30 minutes late", "offset 10 of source partition 1", "is 3 days late",
		"sent 1 record more than 30 minutes early", "offset 20 of source partition 1", "--until")), &result))
	s.has("u", s.read("t"))
	if result.OutOfOrder != 3 {
		t.Errorf("the result is %+v", result)
	}
}

func TestPaceGroupLimitsWhatIsSentAlsoAfterAResume(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 4 -c retention.ms=-1", 0)
	s.firn("topic create u -p 4 -c retention.ms=-1", 0)
	all := minutes(40, 4)
	for _, r := range all[30:] {
		r.Timestamp = r.Timestamp.AddDate(1, 0, 0)
	}
	s.write(all...)
	const line = "replay t --to u --pace-group g --lead 9m"
	admin := kadm.NewClient(s.client())
	step := func(want int) {
		t.Helper()
		s.await(fmt.Sprint(want, " records"), func() bool { return len(s.numbers("u")) >= want })
		if got := len(s.numbers("u")); got != want {
			t.Fatalf("the target has %d records, want %d", got, want)
		}
	}
	_, stop := s.background(line)
	step(10)
	s.must(commitEnds(t.Context(), admin, "g"))
	step(20)
	if said, _ := stop(); !strings.Contains(said, "group g does not exist: the replay waits") {
		t.Errorf("the replay said: %s", said)
	}
	ended, stop := s.background(line)
	for want := 20; want < 40; want += 10 {
		step(want)
		s.must(commitEnds(t.Context(), admin, "g"))
		step(want + 10)
	}
	s.await("the end", ended)
	if said, status := stop(); status != 0 || !strings.Contains(said, "replayed 20 records") {
		t.Errorf("status %d: %s", status, said)
	}
	s.has("u", s.read("t"))
}

func TestOrderAndKillsKeepEachRecordOnceAndInItsPartitionsOrder(t *testing.T) {
	s := newSite(t)
	s.firn("topic create u -p 5 -c retention.ms=-1", 0)
	ctx, cancel := context.WithCancel(t.Context())
	var job sync.WaitGroup
	defer job.Wait()
	defer cancel()
	admin := kadm.NewClient(s.client())
	job.Go(func() {
		for ; ctx.Err() == nil; <-time.After(5 * time.Millisecond) {
			_ = commitEnds(ctx, admin, "g") // the next attempt makes up for a failure
		}
	})
	want, interrupted := map[string][]int{}, 0
	for seed := range uint64(*orderSeeds) {
		random, topic := rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("t", seed)
		partitions, topics := 1+random.IntN(9), []string{topic, topic + "b", topic + "c"}[:1+seed%3]
		topic = strings.Join(topics, " ")
		s.firn(fmt.Sprint("topic create ", topic, " -c retention.ms=-1 -p ", partitions), 0)
		all := minutes(600, partitions)
		for n, r := range all {
			r.Topic, r.Partition = topics[random.IntN(len(topics))], int32(random.IntN(1+random.IntN(partitions)))
			r.Key = fmt.Append(nil, r.Topic, "-", r.Partition) // so that a source partition stays together
			if ms := r.Timestamp.UnixMilli(); random.IntN(1+int(seed%4)*10) == 0 {
				r.Timestamp = time.UnixMilli([]int64{-1, 0, ms - random.Int64N(1e8), ms + random.Int64N(1e10)}[random.IntN(4)])
			}
			want[string(r.Key)] = append(want[string(r.Key)], n)
		}
		s.write(all...)
		line, flags := "replay "+topic+" --to u --repartition ", []string{
			"", "--in-order=false", "--speed 1e8x", "--pace-group g --lead 1h", "--pace-group g --lead 5h --speed 1e9x",
		}
		for range 3 {
			written := func() (sum int64) {
				ends, _ := admin.ListEndOffsets(ctx, "u")
				ends.Each(func(o kadm.ListedOffset) { sum += o.Offset })
				return sum
			}
			goal := written() + random.Int64N(250)
			ended, stop := s.background(line + flags[random.IntN(len(flags))] + " --rate 1000")
			s.await("records", func() bool { return ended() || written() >= goal })
			if random.IntN(2) == 0 { // another run fences this one, which leaves its open transaction like a killed one
				_, stopSecond := s.background(line + "--rate 1")
				s.await("the takeover", ended)
				stopSecond()
			}
			if _, status := stop(); status != 0 {
				interrupted++
			}
		}
		s.firn(line+flags[random.IntN(len(flags))], 0)
	}
	got := map[string][]int{}
	for line := range strings.Lines(s.firn(`consume u --isolation read_committed -f %k,%v\n`, 0)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ",")
		number, err := strconv.Atoi(value)
		s.must(err)
		got[key] = append(got[key], number)
	}
	if !maps.EqualFunc(got, want, slices.Equal) || interrupted == 0 {
		t.Errorf("after %d interruptions, the target has\n%.1000s\nwant\n%.1000s", interrupted, fmt.Sprint(got), fmt.Sprint(want))
	}
}
