//go:build integration

package readreplica

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Packing and transactions, read replica, share groups, tables: packed objects give each of them only the committed
// records.
func TestPackedObjectsGiveNoAbortedRecordsToConsumersShareGroupsOrTables(t *testing.T) {
	run(t, func(w *world) {
		w.orders()
		producer, word := w.source.Client(kgo.TransactionalID("p")), strings.Repeat("a", 50_000)
		for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			w.Must(producer.BeginTransaction(), w.Send(producer, "orders", 0, word), producer.EndTransaction(w.Ctx(), end))
		}
		settle()
		r := w.replica()
		topic, _ := r.Image().TopicInfo("orders")
		_, items, err := r.Inspect().Items(kafka.TopicIDPartition{ID: topic.ID})
		w.Must(err)
		packed := func(item command.Item) bool { return item.Summary().Flags&command.Packed != 0 }
		w.Equal("an object is packed", slices.ContainsFunc(items, packed), true)
		short := func(text string) string { return strings.ReplaceAll(text, word, "word") }
		w.Equal("records", short(r.Read("orders", kgo.FetchIsolationLevel(kgo.ReadCommitted()))), "2:word")
		w.Equal("shared records", short(r.worker(earliest, "share.isolation.level=read_committed").drain()), "2:word")
		r.expectExport(objectstore.NewMemory(), 1)
	})
}
