//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
)

// The erasure empties a committed and an aborted transaction. Their markers must decide no other records.
func TestErasureAndCompactionKeepTheOutcomesOfTransactions(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		producer := e.client(kgo.TransactionalID("p"))
		transact := func(end kgo.TransactionEndTry, words string) {
			must(t, producer.BeginTransaction())
			for word := range strings.FieldsSeq(words) {
				e.produce(producer, keyed(word))
			}
			must(t, producer.EndTransaction(e.context(), end))
		}
		transact(kgo.TryAbort, erasedKey+"=1")
		transact(kgo.TryCommit, "a=first a=committed")
		transact(kgo.TryCommit, erasedKey+"=2")
		transact(kgo.TryAbort, "a=aborted "+erasedKey+"=3 b=aborted")
		transact(kgo.TryCommit, "c=committed")
		e.configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0",
			"delete.retention.ms=1000", "segment.ms=1000")
		e.order()
		e.expectErased()
		e.poll(5*time.Minute, 20*time.Second, "the topic is compacted", func() bool {
			return !strings.Contains(e.committedWords(), "a=first")
		})
		for _, restore := range []bool{false, true} {
			if restore {
				e.sleep(3 * time.Minute)
				e.loseAndRestore(firn.RestoreOptions{})
			}
			if got := e.committedWords(); !strings.HasSuffix(got, " a=committed c=committed") {
				t.Errorf("the committed records end with %q", got[max(0, len(got)-80):])
			}
		}
	})
}
