//go:build integration

package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
)

func TestPromoteNowKeepsTheCommitOfAnUploadedTransactionAfterARestore(t *testing.T) {
	l := layout{target: []string{withBucket, "firn.tier.roll.ms=120000"}}
	runWith(t, l, func(w *world) {
		w.copyWords("a")
		producer := w.source.begin("one", "t", "b")
		time.Sleep(3 * time.Minute)
		w.Must(producer.EndTransaction(w.Ctx(), kgo.TryCommit))
		w.Eventually("uploads", w.target.uploadedEnd, 2)
		id := w.target.Image().ClusterID
		w.target.Stop()
		w.target = w.newCluster("restored", 1, w.target.bucket, l.target...)
		w.target.Restore(id)
		time.Sleep(time.Minute)
		w.Equal("offsets before the promotion", w.target.offsetRange(), "0-2")
		defer w.cut()()
		result := w.forcePromotion()
		w.Equal("transactions that the promotion decided", len(result.Transactions), 0)
		w.Equal("warning", strings.Contains(fmt.Sprint(result.Warnings), "keeps the outcome"), true)
		w.Eventually("offsets", w.target.offsetRange, "0-3")
		batches, err := w.target.batches("t", 0)
		w.Must(err)
		end, err := batches[len(batches)-1].ControlType()
		w.Must(err)
		w.Equal("marker", end, record.Commit)
	})
}
