//go:build integration

package replay

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
)

// jobAt returns a run of the command whose clock shows now.
func (s *site) jobAt(now time.Time, flags string) *job {
	cmd := &cobra.Command{Use: "replay"}
	cmd.SetContext(s.Context())
	cmd.SetErr(io.Discard)
	j := &job{request: &request{cmd: cmd, from: reader.NewSourceFlags(cmd), cluster: cli.AddTargetFlags(cmd)}, began: now}
	j.addFlags(cmd.Flags())
	s.must(cmd.ParseFlags(strings.Fields(flags + " --ignore-schemas -b " + s.node.Addr())))
	s.must(j.settle())
	return j
}

func (s *site) values(topic string) []string {
	return slices.Sorted(slices.Values(strings.Fields(s.firn("consume "+topic, 0))))
}

// Runs start up to three minutes early or late, and records are late or ahead of the clock.
func TestScheduledReplayCopiesEachRecordOfItsWindowsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		flags        string
		since, until time.Duration // before the run
	}{
		"without an end":   {"--since -1h", time.Hour, -time.Hour},
		"wide overlaps":    {"--since -3h --in-order", 3 * time.Hour, -time.Hour},
		"with an end":      {"--since -90m --until -30m", 90 * time.Minute, 30 * time.Minute},
		"from a fixed day": {"--since 2020-01-01 --until -30m", 24 * time.Hour, 30 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, random := newSite(t), rand.New(rand.NewPCG(1, 2))
			s.firn("topic create t u -p 3 -c retention.ms=-1", 0)
			first := time.Date(2021, 3, 1, 12, 0, 0, 0, time.UTC)
			times, due := map[string]time.Time{}, map[string]bool{}
			for run := range 6 {
				now := first.Add(time.Duration(run)*time.Hour + time.Duration(random.IntN(300)-150)*time.Second)
				var all []*kgo.Record
				for n := range 40 {
					value := fmt.Sprint(run, "-", n)
					times[value] = now.Add(time.Duration(600-random.IntN(6000)) * time.Second)
					all = append(all, &kgo.Record{Partition: int32(n % (1 + run%3)), Value: []byte(value), Timestamp: times[value]})
				}
				s.write(all...)
				_, err := s.jobAt(now, "--to u "+c.flags).run("t")
				s.must(err)
				if run == 0 {
					first = now
				}
				for value, at := range times {
					if !at.Before(first.Add(-c.since)) && at.Before(now.Add(-c.until)) {
						due[value] = true
					}
				}
				if got, want := s.values("u"), slices.Sorted(maps.Keys(due)); !slices.Equal(got, want) {
					t.Fatalf("after run %d, the target has\n%v\nwant\n%v", run, got, want)
				}
			}
		})
	}
}

func TestScheduledReplayReportsAGapAndNamesItsWindow(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u -c retention.ms=-1", 0)
	noon := time.Date(2021, 3, 1, 12, 0, 0, 0, time.UTC)
	write := func(value string, at time.Duration) {
		s.write(&kgo.Record{Value: []byte(value), Timestamp: noon.Add(at)})
	}
	write("a", -time.Minute)
	_, err := s.jobAt(noon, "--to u --since -1h").run("t")
	s.must(err)
	write("b", time.Minute)
	write("c", 150*time.Minute)
	const window = "--since 2021-03-01T12:00:00Z --until 2021-03-01T13:54:00Z"
	result, err := s.jobAt(noon.Add(3*time.Hour), "--to u --since -1h").run("t")
	if cli.ExitStatus(err) != cli.ExitPartial || !strings.HasSuffix(err.Error(), window) || result.Records != 1 {
		t.Fatalf("the run after a pause: %+v, %v", result, err)
	}
	s.firn("replay t --to u "+window, 0, "replayed 1 record")
	_, err = s.jobAt(noon.Add(4*time.Hour), "--to u --since -1h").run("t")
	if got := s.values("u"); err != nil || !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the target has %q: %v", got, err)
	}
}

func TestScheduledReplayOfOffsetsCopiesNewRecords(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u", 0)
	for _, value := range []string{"a", "b"} {
		s.write(&kgo.Record{Value: []byte(value)})
		s.firn("replay t --to u -o @-1h", 0, "replayed 1 record")
	}
	p := plan{Spans: []span{{0, 9, 9, 12, 0}}}
	s.must(p.exclude(&plan{Spans: []span{{0, 0, 4, 4, 0}}}))
	if !strings.Contains(p.Gap, "gap of 5 offsets") {
		t.Errorf("the gap is %q", p.Gap)
	}
}

func TestScheduledReplayCopiesRecordsThatATransactionHasHeldBack(t *testing.T) {
	for _, flags := range []string{"--to u --since -5m", "--to u --since -6m --until -1m"} {
		s := newSite(t)
		s.firn("topic create t u -c retention.ms=-1", 0)
		noon := time.Date(2021, 3, 1, 12, 0, 0, 0, time.UTC)
		open := s.client(kgo.TransactionalID("open"))
		s.must(open.BeginTransaction())
		s.must(open.ProduceSync(t.Context(),
			&kgo.Record{Topic: "t", Value: []byte("a"), Timestamp: noon.Add(-3 * time.Minute)}).FirstErr())
		s.write(&kgo.Record{Value: []byte("b"), Timestamp: noon.Add(-2 * time.Minute)})
		_, err := s.jobAt(noon, flags).run("t")
		s.must(err)
		s.must(open.EndTransaction(t.Context(), kgo.TryCommit))
		s.must(open.BeginTransaction()) // its first write waits for the marker of the last one
		s.must(open.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: noon}).FirstErr())
		_, err = s.jobAt(noon.Add(5*time.Minute), flags).run("t")
		if got := s.values("u"); err != nil || !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("with %s, the target has %q: %v", flags, got, err)
		}
	}
}

func TestScheduledReplayReportsRecordsThatTheSourceDeletedBetweenRuns(t *testing.T) {
	s := newSite(t)
	const line = "replay t --to u --since -1h"
	s.firn("topic create t u", 0)
	s.firn(line, 0, "replayed 0 records")
	s.write(numbered(10, 1)...)
	var before kadm.Offsets
	before.AddOffset("t", 0, 4, -1)
	deleted, err := kadm.NewClient(s.client()).DeleteRecords(t.Context(), before)
	s.must(cmp.Or(err, deleted.Error()))
	s.firn(line, cli.ExitPartial, "replayed 6 records", "lacks 4 offsets")
	s.firn(line, 0, "replayed 0 records")
}

// The first run finds no record. It only seems to be earlier, because -o is resolved with the real clock.
func TestScheduledReplayOfOffsetsJoinsALateRunAndReportsAGap(t *testing.T) {
	for pause, want := range map[time.Duration]int{61 * time.Minute: 0, 2 * time.Hour: cli.ExitPartial} {
		s := newSite(t)
		s.firn("topic create t u", 0)
		_, err := s.jobAt(time.Now().Add(-pause), "--to u -o @-1h").run("t")
		s.must(err)
		s.write(&kgo.Record{Value: []byte("a"), Timestamp: time.Now().Add(time.Second - pause)},
			&kgo.Record{Value: []byte("b")})
		says := map[int]string{0: "replayed 2 records", cli.ExitPartial: "gap of 1 offset"}
		s.firn("replay t --to u -o @-1h", want, says[want])
	}
}

func TestScheduledReplayCopiesOffsetsThatTheSourceHasReused(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t u", 0)
	s.write(numbered(10, 1)...)
	s.firn("replay t --to u --since -1h", 0, "replayed 10 records")
	j := s.jobAt(time.Now(), "--to u --since -1h")
	defer j.closeSources()
	s.must(j.openSources([]string{"t"}))
	r := j.routes[0]
	r.source.Lineage = truncated{r.source.Log, r.source.Lineage, 4}
	last := plan{Spans: []span{{0, 0, 10, 10, 0}}}
	next := plan{Spans: []span{{0, 0, 0, 12, 1}}}
	s.must(r.dropLostEnds(last.Spans))
	s.must(next.exclude(&last))
	if next.Spans[0].next != 4 {
		t.Errorf("the next window has the spans %v", next.Spans)
	}
}

func TestScheduledReplayContinuesAPlanWithoutItsTime(t *testing.T) {
	noon := time.Date(2021, 3, 1, 12, 0, 0, 0, time.UTC)
	last := records.Window{Since: noon.Add(-time.Hour)}
	for after, wantsGap := range map[time.Duration]bool{time.Hour: false, 2 * time.Hour: true} {
		now := noon.Add(after)
		if _, gap := nextWindow(last, time.Time{}, records.Window{Since: now.Add(-time.Hour)}, now); (gap != "") != wantsGap {
			t.Errorf("after %s, the gap is %q", after, gap)
		}
	}
}

func TestReplayOfALargeRecordNamesTheLimitThatHelps(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t", 0)
	large := &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("lorem ipsum ", 250_000))}
	s.must(s.client(kgo.ProducerBatchMaxBytes(4<<20), kgo.ProducerBatchCompression(kgo.ZstdCompression())).
		ProduceSync(t.Context(), large).FirstErr())
	const advice = "topic alter u -c max.message.bytes=3145728"
	s.firn("replay t --to u --create -z zstd --batch-size 10MB", 1, advice)
	s.firn(advice, 0)
	s.firn("replay t --to u --batch-size 1MB", 1, "increase --batch-size")
	s.firn("replay t --to u -z zstd", 0, "replayed 1 record")
}
