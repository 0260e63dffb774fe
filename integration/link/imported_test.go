//go:build integration

package link

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
)

// importAged ends a transaction of an import with one record in topic t, whose key is its word.
func (c *cluster) importAged(days int, word string, end kgo.TransactionEndTry) {
	c.Helper()
	client := c.Client(explicitJoin(), kgo.TransactionalID(kafka.ImportPrefix+"test"))
	defer client.Close()
	r := &kgo.Record{Topic: "t", Key: []byte(word), Value: []byte(word), Timestamp: time.Now().AddDate(0, 0, -days)}
	c.Must(client.BeginTransaction(), client.ProduceSync(c.Ctx(), r).FirstErr(), client.EndTransaction(c.Ctx(), end))
	time.Sleep(time.Second)
}

func TestImportedMarkersAreCopiedAndExpireWithTheirRecords(t *testing.T) {
	checks := []string{"log.retention.check.interval.ms=1000"}
	runWith(t, layout{source: checks, target: checks}, func(w *world) {
		days := func(n int64) string { return fmt.Sprint(n * (24 * time.Hour).Milliseconds()) }
		w.source.Create("t", 1, "retention.ms=-1")
		w.link()
		w.source.importAged(900, "a", kgo.TryCommit)
		w.source.importAged(800, "b", kgo.TryAbort)
		w.source.importAged(700, "c", kgo.TryCommit)
		w.awaitCopied("t")
		w.Must(w.source.Alter("t", "retention.ms", days(850)))
		w.Eventually("the copy", func() any { return w.target.Read("t", readCommitted) }, "4:c")

		w.promote()
		w.target.importAged(10, "d", kgo.TryCommit)
		w.Must(w.target.Alter("t", "retention.ms", days(365)))
		w.Eventually("the promoted topic", func() any { return w.target.Read("t", readCommitted) }, "6:d")
	})
}

// After a restart, the copy ends with a marker that is far older than delete.retention.ms.
func TestImportedMarkersDoNotStopTheCopyOfACompactedTopic(t *testing.T) {
	run(t, func(w *world) {
		w.createCompacted()
		w.link()
		w.source.importAged(900, "a", kgo.TryCommit)
		w.awaitCopied("t")
		time.Sleep(70 * time.Second)
		w.target.Stop()
		w.source.importAged(800, "b", kgo.TryCommit)
		w.source.importAged(700, "b", kgo.TryCommit)
		w.source.importAged(600, "c", kgo.TryAbort)
		w.source.importAged(500, "d", kgo.TryCommit)
		w.Eventually("the source", func() any { return w.source.Read("t", readCommitted) }, "0:a 4:b 8:d")
		w.target.Start()
		w.Eventually("the copy", func() any { return w.target.Read("t", readCommitted) }, "0:a 4:b 8:d")
	})
}
