//go:build integration

package erasure

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// The erasure empties a committed and an aborted transaction. Their markers must decide no other records.
//
// Erasure with transactions and compaction: transactions that lose some or all of their records change no other
// outcome, also after a restore.
func TestErasureAndCompactionKeepTheOutcomesOfTransactions(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		producer := e.Client(kgo.TransactionalID("p"))
		transact := func(end kgo.TransactionEndTry, words string) {
			testbed.Must(t, producer.BeginTransaction())
			for word := range strings.FieldsSeq(words) {
				e.Produce(producer, testbed.Keyed(word))
			}
			testbed.Must(t, producer.EndTransaction(e.Ctx(), end))
		}
		transact(kgo.TryAbort, testbed.ErasedKey+"=1")
		transact(kgo.TryCommit, "a=first a=committed")
		transact(kgo.TryCommit, testbed.ErasedKey+"=2")
		transact(kgo.TryAbort, "a=aborted "+testbed.ErasedKey+"=3 b=aborted")
		transact(kgo.TryCommit, "c=committed")
		e.Configure(4, "t", "firn.undo.ms=0", "cleanup.policy=compact", "min.cleanable.dirty.ratio=0",
			"delete.retention.ms=1000", "segment.ms=1000")
		e.order()
		e.expectErased()
		e.Await(5*time.Minute, 20*time.Second, "the topic is compacted", func() bool {
			return !strings.Contains(e.CommittedWords(), "a=first")
		})
		for _, restore := range []bool{false, true} {
			if restore {
				e.Sleep(3 * time.Minute)
				e.loseAndRestore(firn.RestoreOptions{})
			}
			if got := e.CommittedWords(); !strings.HasSuffix(got, " a=committed c=committed") {
				t.Errorf("the committed records end with %q", got[max(0, len(got)-80):])
			}
		}
	})
}

// Erasure by offset and compaction: it is refused if it would make a key's older value current again.
func TestErasureByOffsetNeverMakesAnOlderValueCurrent(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.Configure(4, "t", "cleanup.policy=compact", "min.compaction.lag.ms=9000000000000")
		plain, producer := e.Client(), e.Client(kgo.TransactionalID("p"))
		at := map[string]int64{"remote": 25}
		write := func(client *kgo.Client, words string) {
			for word := range strings.FieldsSeq(words) {
				record := testbed.Keyed(word)
				if strings.HasSuffix(word, "=null") {
					record.Value = nil
				}
				e.Produce(client, record)
				at[word] = record.Offset
			}
		}
		transact := func(end kgo.TransactionEndTry, words string) {
			testbed.Must(t, producer.BeginTransaction())
			write(producer, words)
			testbed.Must(t, producer.EndTransaction(e.Ctx(), end))
			e.Sleep(time.Second)
		}
		write(plain, "a=yes a=no b=yes b=null c=1 c=2 c=3 d=1 d=2 e=1 e=2 f=1 f=2 g=1 g=2 g=null h=null h=1")
		transact(kgo.TryAbort, "d=aborted")
		transact(kgo.TryCommit, "e=committed")
		testbed.Must(t, producer.BeginTransaction())
		write(producer, "f=open")
		file := func(words string) (lines string) {
			for word := range strings.SplitSeq(words, ",") {
				lines += fmt.Sprintf("0:%d\n", at[word])
			}
			return lines
		}
		for words, revived := range map[string]string{
			"a=no": "a=yes", "b=null": "b=yes", "c=2,c=3": "c=1", "c=1,c=3": "c=2", "d=2": "d=1", "f=2": "f=1",
			"a=yes": "", "a=yes,a=no": "", "c=2": "", "e=2": "", "g=2": "", "h=1": "", "remote": "",
		} {
			obstacles := fmt.Sprint(e.dryRun(keylist.Offsets, file(words)).Obstacles)
			if revived == "" {
				testbed.ExpectEqual(t, "the obstacles of "+words, obstacles, "[]")
				continue
			}
			want := fmt.Sprintf("such as 0:%d instead of", at[revived])
			status, body := e.HTTP(4, http.MethodPost, view.PathErase+"/t?format=offsets", file(words))
			if status != http.StatusConflict || !strings.Contains(body, want) || !strings.Contains(obstacles, want) {
				t.Errorf("%s: %d %s, and the dry run finds %s", words, status, body, obstacles)
			}
		}
		testbed.ExpectWords(t, fmt.Sprint(e.tryOrder(e.request(keylist.Offsets, "0:385"))), "0:345 instead of 0:385")
		testbed.ExpectEqual(t, "erasures", len(e.Inspect(4).Image().Erasures), 0)
		testbed.Must(t, producer.EndTransaction(e.Ctx(), kgo.TryAbort))
		e.Must(e.tryOrder(e.request(keylist.Offsets, file("a=yes,a=no,c=2"))))
		testbed.ExpectEqual(t, "erased records", e.awaitStage(image.ErasureDone).Receipt.Records, 3)
	})
}

// Erasure by offset and log.cleanup.policy: the policy that a topic inherits decides, whatever firn.undo.ms is.
func TestErasureByOffsetFollowsTheInheritedCleanupPolicy(t *testing.T) {
	for policy, refused := range map[string]bool{"delete": false, "compact": true} {
		whileErasing(t, map[string]string{"firn.undo.ms": "0", "min.compaction.lag.ms": "9000000000000"}, func(e *erasing) {
			e.Sleep(time.Minute)
			err := e.tryOrder(e.request(keylist.Offsets, "0:385"))
			if (err != nil) != refused || refused && !strings.Contains(err.Error(), "0:345 instead of 0:385") {
				t.Errorf("with log.cleanup.policy=%s: %v", policy, err)
			}
		}, "log.cleanup.policy="+policy)
	}
}
