package storage

import (
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// waitingLife is how long an entry stays in waitingCopies. A pending repair retries sooner, which renews its entry.
const waitingLife = time.Minute

// waitingCopies tracks the logs that could not be copied into a log directory for lack of space.
type waitingCopies struct {
	mu    sync.Mutex // guards the field below; no other lock is taken under it
	byLog map[kafka.TopicPartition]waitingCopy
}

type waitingCopy struct {
	bytes int64
	at    time.Time
}

// roomForCopy checks that there is space for a copy of a log. It remembers a failure, so that eviction can make room.
func (d *directory) roomForCopy(l *Log) error {
	size, s := l.Size(), &d.waiting
	err := d.room(size)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.byLog, l.topicPartition)
		return nil
	}
	if s.byLog == nil {
		s.byLog = map[kafka.TopicPartition]waitingCopy{}
	}
	s.byLog[l.topicPartition] = waitingCopy{size, time.Now()}
	return err
}

// WaitingCopies returns the sizes of the logs that recently could not be copied into a log directory, for a repair or a
// move, because it lacked space.
func (m *Manager) WaitingCopies(dir string) (sizes []int64) {
	s := &m.directoryAt(dir).waiting
	s.mu.Lock()
	defer s.mu.Unlock()
	for tp, one := range s.byLog {
		if time.Since(one.at) > waitingLife {
			delete(s.byLog, tp)
		} else {
			sizes = append(sizes, one.bytes)
		}
	}
	return sizes
}
