package tiering_test

import (
	"errors"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// emptying is an erasure's filter that keeps no record.
type emptying struct{}

func (emptying) StillLost(lost []segment.Lost) []segment.Lost { return lost }

func (emptying) Append(dst []byte, _ record.Batch) ([]byte, error) { return dst, nil }

func (emptying) Command(replace command.ReplaceRange) command.Command {
	return command.ReplaceErased{ID: kafka.UUID{0xe}, Replace: replace}
}

// duringErasure starts a broker with three remote segments, an erasure, and a compaction that has read the first two.
func duringErasure(t *testing.T) (*broker, *rewrite.Sink) {
	b := start(t, newDisks(t), withDefaults(usual()))
	for i := range int64(3) {
		b.produce(50, 1000*i)
		b.seal()
	}
	partition, _ := b.meta.Image().PartitionByID(eventsID)
	b.propose(command.StartErasure{Erasure: image.Erasure{
		ID: kafka.UUID{0xe}, TopicID: eventsID.ID,
		Partitions: []image.ErasedPartition{{End: partition.Tier.End, Epoch: partition.Epoch}},
	}})
	log, entries := get[*rewrite.Log](t)(b.rewriter(nil).Log(eventsID)), b.entries()
	sink := get[*rewrite.Sink](t)(log.Replace(0, entries[1].EndOffset))
	for _, entry := range entries[:2] {
		source := get[*rewrite.Source](t)(log.Open(entry.BaseOffset))
		must(t, sink.Append(get[record.Batch](t)(source.Next())))
		source.Close()
	}
	return b, sink
}

// An erasure looks for unreferenced objects one grace period after it has replaced a segment. A copy that is stored
// later would outlast the receipt.
func TestARewriteStoresNoRecordsThatAnErasureHasRemovedMeanwhile(t *testing.T) {
	for name, erasedFirst := range map[string]bool{"before the upload": true, "during the upload": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b, sink := duringErasure(t)
				defer b.close()
				defer sink.Abort()
				log, entries := get[*rewrite.Log](t)(b.rewriter(nil).Log(eventsID)), b.entries()
				done := make(chan error, 1)
				if !erasedFirst {
					b.bucket.SetRules(objectstoretest.Rule{
						When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Over(objectstoretest.NewLink(1)),
					})
					go func() { done <- sink.Commit() }()
					b.sleep(time.Second + time.Millisecond)
					b.bucket.SetRules()
				}
				must(t, log.Filter(t.Context(), entries[1], emptying{}))
				before := len(b.keys())
				if erasedFirst {
					done <- sink.Commit()
				}
				if err := <-done; !errors.Is(err, storage.ErrSegmentsChanged) {
					t.Errorf("the compaction ended with %v", err)
				}
				if keys := b.keys(); len(keys) != before {
					t.Errorf("a copy of the erased records was stored: %q", keys)
				}
			})
		})
	}
}

func TestASlowRewriteOfSegmentsThatAnErasureHasNotChangedIsCommitted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, sink := duringErasure(t)
		defer b.close()
		defer sink.Abort()
		b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Over(objectstoretest.NewLink(1))})
		begun := time.Now()
		if err := sink.Commit(); err != nil || time.Since(begun) < b.setup.config.UploadDeadline {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
	})
}
