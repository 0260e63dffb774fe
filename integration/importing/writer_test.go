//go:build integration

package importing

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// run writes numbered records of 1,000 bytes.
type run struct {
	count, perCommit int
	before           map[int]func() // what happens once, before the record with that number is produced

	room     int64 // at the start
	attempts int
	notes    []string
	ends     map[kafka.TopicPartition]int64
}

func (s *site) write(r *run) error {
	cmd, options := &cobra.Command{}, importer.TargetOptions{Topic: "t"}
	options.Brokers = cli.AddBrokerFlag(cmd)
	options.Sending.AddTransactionalFlags(cmd.Flags())
	s.Must(cmd.ParseFlags([]string{"--brokers", strings.Join(s.Brokers, ","), "--compression", "none"}))
	client := testbed.Try(options.Brokers.Connect(s.context())).OrFail(s.T)
	target, err := importer.FindTarget(client, options)
	client.Close()
	s.Must(err)
	return importer.Write(s.context(), []importer.Stream{{Target: target, Name: "test"}},
		func(text string) { r.notes = append(r.notes, text) }, r.attempt)
}

func (r *run) attempt(w *importer.Writer) error {
	r.attempts, r.room = r.attempts+1, w.Room()
	next, _ := strconv.Atoi(w.Positions[0].State)
	if err := w.Commit([]string{strconv.Itoa(next)}, false); err != nil {
		return err
	}
	for ; next < r.count; next++ {
		if happen := r.before[next]; happen != nil {
			delete(r.before, next)
			happen()
		}
		record := kgo.Record{Topic: "t", Key: fmt.Append(nil, next), Value: make([]byte, 1000)}
		err := w.Produce([]kgo.Record{record}, func(int) int { return 0 }, func() {})
		if done := next+1 == r.count; err == nil && (done || (next+1)%r.perCommit == 0 || w.Room() <= 0) {
			err = w.Commit([]string{strconv.Itoa(next + 1)}, done)
		}
		if err != nil {
			return err
		}
	}
	r.ends = w.Ends()
	return nil
}

func (s *site) expectWritten(r *run) {
	s.Helper()
	var keys []string
	for n := range r.count {
		keys = append(keys, strconv.Itoa(n))
	}
	records := s.expectNumbers(keys)
	s.Equal("ends", r.ends, map[kafka.TopicPartition]int64{{Topic: "t"}: records[len(records)-1].Offset + 1})
}

func (s *site) expectError(err error, words ...string) {
	s.Helper()
	for _, word := range words {
		if !strings.Contains(fmt.Sprint(err), word) {
			s.Fatalf("got %v, want an error with %q", err, word)
		}
	}
}

// after returns a step that lets the open transaction reach the brokers, and then calls do.
func after(do func()) func() {
	return func() {
		time.Sleep(time.Second)
		do()
	}
}

func TestWriterOutlastsAnOutage(t *testing.T) {
	for name, outage := range outages() {
		t.Run(name, func(t *testing.T) {
			atSite(t, 3, nil, func(s *site) {
				begin, over := make(chan struct{}), make(chan error)
				r := &run{count: 30, perCommit: 10, before: map[int]func(){15: after(func() {
					close(begin)
					time.Sleep(time.Second)
				})}}
				go func() { over <- s.write(r) }()
				<-begin
				outage(s)
				s.Must(<-over)
				s.expectWritten(r)
				s.Equal("notes", len(r.notes), min(r.attempts-1, 1))
			})
		})
	}
}

func TestWriterGivesUpOnAClusterThatStaysDown(t *testing.T) {
	atSite(t, 3, nil, func(s *site) {
		r := &run{count: 30, perCommit: 10, before: map[int]func(){15: func() { s.Crash(machine.LoseNothing, 1, 2, 3) }}}
		s.TakesSeconds(29, 40, func() { s.expectError(s.write(r), "30s", "connection refused") })
	})
}

func TestWriterResumesAfterACommitWhoseResponseIsLost(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		s.at(kmsg.EndTxn, 3, func() { s.refuseUntil.Store(time.Now().Add(23 * time.Second).UnixMilli()) })
		r := &run{count: 30, perCommit: 10}
		s.Must(s.write(r))
		s.expectWritten(r)
		s.Equal("attempts and notes", []int{r.attempts, len(r.notes)}, []int{2, 1})
	})
}

func TestWriterOutlastsItsTransactionAndItsTransactionalID(t *testing.T) {
	expiring := []string{
		"transactional.id.expiration.ms=120000", "transaction.remove.expired.transaction.cleanup.interval.ms=10000",
	}
	for _, old := range []bool{false, true} {
		atSite(t, 1, expiring, func(s *site) {
			wait := func(d time.Duration) func() { return func() { time.Sleep(d) } }
			r := &run{count: 40, perCommit: 10, before: map[int]func(){10: wait(3 * time.Minute), 35: wait(80 * time.Second)}}
			s.old = old
			if old { // it outlasts the expiry only
				s.expectError(s.write(r), "the cluster does not tell which")
				s.Equal("attempts", r.attempts, 2)
				return
			}
			s.Must(s.write(r))
			s.expectWritten(r)
			s.Equal("attempts and notes", []int{r.attempts, len(r.notes)}, []int{3, 2})
		})
	}
}

func TestWriterNeverFencesARunThatHasTakenOver(t *testing.T) {
	for _, at := range []int{10, 15} { // between transactions, and in one
		for _, old := range []bool{false, true} {
			atSite(t, 1, nil, func(s *site) {
				s.old = old
				open, stopped, over := make(chan struct{}), make(chan struct{}), make(chan error)
				second := &run{count: 30, perCommit: 10, before: map[int]func(){18: after(func() {
					close(open)
					<-stopped
				})}}
				first := &run{count: 30, perCommit: 10, before: map[int]func(){at: after(func() {
					go func() { over <- s.write(second) }()
					<-open
				})}}
				s.expectError(s.write(first), "another producer has taken over")
				close(stopped)
				s.Must(<-over)
				s.expectWritten(second)
				s.Equal("attempts", []int{first.attempts, second.attempts}, []int{1, 1})
				s.Equal("notes", len(first.notes), 0)
			})
		}
	}
}

func TestWriterStopsAtOtherErrors(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		r := &run{count: 30, perCommit: 10, before: map[int]func(){10: after(func() {
			s.Configure(1, "t", "max.message.bytes=100")
		})}}
		s.expectError(s.write(r), "MESSAGE_TOO_LARGE")
		s.Equal("attempts", r.attempts, 1)
	})
}

func TestWriterStopsIfItsPositionIsGone(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		r := &run{count: 30, perCommit: 10, before: map[int]func(){15: func() {
			time.Sleep(80 * time.Second)
			deleted, err := s.Admin().DeleteGroup(s.Ctx(), "firn-import-test")
			s.Must(errors.Join(err, deleted.Err))
		}}}
		s.expectError(s.write(r), "has lost the position")
	})
}

func TestWriterKeepsToAQuota(t *testing.T) {
	for _, rate := range []int{10 << 10, 100 << 10} {
		atSite(t, 1, nil, func(s *site) {
			s.setQuota(float64(rate))
			r := &run{count: rate / 10, perCommit: 1 << 30} // 100 s, of which the quota allows 10 at once
			s.TakesSeconds(80, 105, func() { s.Must(s.write(r)) })
			s.expectWritten(r)
			s.Equal("attempts", r.attempts, 1)
		})
	}
}

func TestWriterAdaptsToAQuotaThatIsSetMidway(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		throttle := after(func() { s.setQuota(100 << 10) })
		r := &run{count: 30_000, perCommit: 1 << 30, before: map[int]func(){17_000: throttle}}
		s.Must(s.write(r))
		s.expectWritten(r)
		s.Equal("attempts", r.attempts, 2)
	})
}

func TestWriterStartsSmallOnlyIfTheClusterHasAQuota(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		with, without := &run{count: 1, perCommit: 1}, &run{count: 2, perCommit: 1}
		s.Must(s.write(with))
		s.setQuota(0)
		s.Must(s.write(without))
		s.Equal("limited", []bool{with.room < 1<<20, without.room < 1<<30}, []bool{true, false})
	})
}

func TestWriterNeedsNoMoreCommitsUnlessItIsThrottled(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		r := &run{count: 5000, perCommit: 1 << 30}
		s.Must(s.write(r))
		s.Equal("transactions", len(s.ReadAll("t", 0))-r.count, 1) // each has a marker
	})
}
