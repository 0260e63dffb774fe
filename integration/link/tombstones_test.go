//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
)

// purgeKeyA deletes the key a at the source, appends c, and waits until compaction has removed the tombstone.
func (w *world) purgeKeyA() {
	w.Helper()
	w.Must(w.source.Client().ProduceSync(w.Ctx(), &kgo.Record{Topic: "t", Key: []byte("a")}).FirstErr())
	time.Sleep(2 * time.Second)
	w.source.Write("t", 0, "c")
	time.Sleep(70 * time.Second)
	w.Equal("the source", w.source.Read("t"), "1:b 3:c")
}

func TestAFirstCopyThatOutlastsATombstoneIsRepeated(t *testing.T) {
	run(t, func(w *world) {
		w.createCompacted()
		w.source.Write("t", 0, "a b")
		speedUp := w.editFetched(func(p *kmsg.FetchResponseTopicPartition) { // only the first batch gets through
			time.Sleep(500 * time.Millisecond)
			if first, _, err := record.Next(p.RecordBatches); err == nil && first.BaseOffset() == 0 {
				p.RecordBatches = first
			} else {
				p.RecordBatches = []byte{}
			}
		})
		w.link()
		w.awaitWords("0:a")
		w.purgeKeyA()
		speedUp()
		w.awaitWords("1:b 3:c")
	})
}
