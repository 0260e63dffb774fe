package txn

import (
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
		_, err := b.InitProducerID(t.Context(), "new", 1000, NoProducer)
		wantError(t, err, kafka.CoordinatorNotAvailable)
		wantError(t, b.commit(long, producer).Err, kafka.None)
		time.Sleep(2 * idleTime)
		b.begin("new")
	})
}
