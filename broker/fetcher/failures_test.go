package fetcher

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// logLines keeps the warnings of a fetcher.
type logLines struct {
	mu       sync.Mutex // guards the field below
	warnings []string
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !strings.Contains(string(line), "level=INFO") {
		l.warnings = append(l.warnings, string(line))
	}
	return len(line), nil
}

// expectWarnings checks the warnings since the last call: one for each text.
func (w *world) expectWarnings(texts ...string) {
	w.t.Helper()
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	if !slices.EqualFunc(w.log.warnings, texts, strings.Contains) {
		w.t.Errorf("warnings are %q, want %q", w.log.warnings, texts)
	}
	w.log.warnings = nil
}

func (w *world) opened(leader kafka.BrokerID) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leaders[leader].opened
}

func TestARetriableErrorThatPersistsReconnectsAndIsReported(t *testing.T) {
	inWorld(t, 3, oneThread(), func(w *world) {
		w.change(func() {
			w.leaders[2].errs[0], w.leaders[2].errs[1] = kafka.NotLeaderOrFollower, kafka.NotLeaderOrFollower
		})
		time.Sleep(4 * time.Second)
		if w.opened(2) != 1 {
			t.Errorf("%d connections while metadata may be on its way", w.opened(2))
		}
		w.expectWarnings()
		time.Sleep(3 * time.Second)
		if w.opened(2) != 2 {
			t.Errorf("%d connections after 7 s", w.opened(2))
		}
		time.Sleep(4 * time.Minute)
		w.expectWarnings("partitions=orders-[0-1]")
		failures := w.fetcher.Failures(4 * time.Minute)
		if len(failures) != 2 || failures[1].Partition.String() != "orders-1" ||
			!errors.Is(failures[1].Err, kafka.NotLeaderOrFollower) || w.opened(2) > 10 || w.fetcher.Unreachable(0) != nil {
			t.Errorf("after %d connections: %v", w.opened(2), failures)
		}
		w.change(func() { delete(w.leaders[2].errs, 0) })
		w.lead(w.partitions[1], 3, 2)
		time.Sleep(2 * time.Second)
		if failures := w.fetcher.Failures(0); failures != nil {
			t.Errorf("one has recovered and one has another leader: %v", failures)
		}
	})
}

func TestAFailureOfTheLocalLogIsReportedWithoutAReconnect(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		w.change(func() { w.partitions[1].err = kafka.KafkaStorageError })
		w.produce(2, 1, 1)
		time.Sleep(time.Minute)
		w.expectWarnings("partitions=orders-1")
		if failures := w.fetcher.Failures(time.Minute); len(failures) != 1 || w.opened(2) != 1 {
			t.Errorf("after %d connections: %v", w.opened(2), failures)
		}
	})
}

func TestASilentLeaderIsUnreachableBeforeTheRequestTimesOut(t *testing.T) {
	inWorld(t, 2, oneThread(), func(w *world) {
		time.Sleep(time.Minute)
		if leaders := w.fetcher.Unreachable(0); leaders != nil {
			t.Errorf("an idle leader is unreachable: %v", leaders)
		}
		w.change(func() { w.leaders[2].gone = true })
		time.Sleep(4 * time.Second)
		if leaders := w.fetcher.Unreachable(3 * time.Second); !slices.Equal(leaders, []kafka.BrokerID{2}) {
			t.Errorf("unreachable: %v", leaders)
		}
		time.Sleep(time.Minute)
		w.expectWarnings("partitions=orders-[0-1]")
		if failures := w.fetcher.Failures(time.Minute); len(failures) != 1 || failures[0].Err.Error() != "nobody listens" {
			t.Errorf("failures: %v", failures)
		}
		w.change(func() { w.leaders[2].gone = false })
		time.Sleep(2 * time.Second)
		if failures := w.fetcher.Failures(0); failures != nil {
			t.Errorf("after the leader is back: %v", failures)
		}
	})
}
