package txn

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

func TestStoredTransactionsLoadAndEndBeyondTheMemoryLimit(t *testing.T) {
	inBubble(t, func(t *testing.T, b *broker) {
		long := strings.Repeat("x", 2000)
		producer := b.begin(long)
		wantError(t, b.join(long, producer), kafka.None)
		b.ledger = memory.NewLedger(1000)
		b.restart()
		b.restart()
		_, err := b.InitProducerID(t.Context(), "alice", "new", 1000, NoProducer)
		wantError(t, err, kafka.CoordinatorNotAvailable)
		wantError(t, b.commit(long, producer).Err, kafka.None)
		time.Sleep(2 * idleTime)
		b.begin("new")
	})
}

func TestOneUserCannotBlockTheNewIDsOfAnother(t *testing.T) {
	inBubble(t, func(t *testing.T, b *broker) {
		const limit = 2 << 20
		b.ledger = memory.NewLedger(limit)
		b.restart()
		long, producers := strings.Repeat("x", 30_000), map[string]Producer{}
		for i := range 100 {
			id := long + strconv.Itoa(i)
			if producer, err := b.InitProducerID(t.Context(), "alice", id, 1000, NoProducer); err == nil {
				producers[id] = producer
			}
		}
		if used := b.ledger.Used(); used > limit/4*3 {
			t.Errorf("the new ids of one user hold %d bytes", used)
		}
		for id, producer := range producers {
			await(t.Context(), b.Add(id, producer, []kafka.TopicPartition{{Topic: long}}, versionEpochBump))
		}
		if used := b.ledger.Used(); used <= limit {
			t.Errorf("established ids grew to only %d bytes", used)
		}
		_, err := b.InitProducerID(t.Context(), "alice", "new", 1000, NoProducer)
		wantError(t, err, kafka.CoordinatorNotAvailable)
		_, err = b.InitProducerID(t.Context(), "bob", "new", 1000, NoProducer)
		wantError(t, err, kafka.None)
	})
}
