package tiering_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

// withCorruptBatch seals five segments of three batches of two records. One of the first segment is corrupt.
func withCorruptBatch(t *testing.T, corrupt int) (b *broker, batches [][]byte) {
	s := withDefaults(usual())
	s.config.Shape = manifest.Shape{Head: 3, Leaf: 2, Node: 2}
	b = start(t, newDisks(t), s)
	b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
	for i := range 15 {
		b.produce(2, 0)
		if i%3 == 2 {
			b.seal()
		}
	}
	all := b.readAll(0)
	batches = slices.Collect(slices.Chunk(all, len(all)/15))
	b.close()
	const name = "log/events-0/00000000000000000000.log"
	data := get[[]byte](t)(vfs.ReadFile(b.disks.files, name))
	data[corrupt*len(batches[0])+record.HeaderSize] ^= 1
	must(t, vfs.WriteFileAtomic(b.disks.files, name, data))
	b = start(t, b.disks, s)
	b.sleep(time.Minute)
	return b, batches
}

// expectLoss checks what consumers, bulk reads, a verification and health get with one lost batch.
func (b *broker) expectLoss(batches [][]byte, corrupt int) {
	b.t.Helper()
	lost := segment.Lost{BaseOffset: int64(2 * corrupt), EndOffset: int64(2*corrupt + 2)}
	before, after := slices.Concat(batches[:corrupt]...), slices.Concat(batches[corrupt+1:]...)
	for offset := range lost.EndOffset {
		got, _, err := b.fetch(b.t.Context(), storage.RemoteReadRequest{Offset: offset, MaxBytes: 1 << 20, UpTo: 30})
		if err == nil {
			got.Release()
		}
		if offset < lost.BaseOffset && (err != nil || got.NextOffset != lost.BaseOffset) ||
			offset >= lost.BaseOffset && kafka.CodeOf(err) != kafka.InvalidRecord {
			b.t.Errorf("a fetch from offset %d ends at %d: %v", offset, got.NextOffset, err)
		}
	}
	if !bytes.Equal(b.readAll(lost.EndOffset), after) {
		b.t.Error("the batches after the corrupt one have changed")
	}
	var read []byte
	reader := bulk.NewReader(bulk.Options{Bucket: b.bucket, Snapshot: b.pinned(0, 30)})
	collect := func(batch record.Batch) error { read = append(read, batch...); return nil }
	var damaged *bulk.DamagedError
	if err := reader.Batches(b.t.Context(), bulk.Range{To: 30}, collect); !errors.As(err, &damaged) ||
		damaged.Next != lost.BaseOffset || !bytes.Equal(read, before) {
		b.t.Errorf("a bulk read returns %d bytes and %v", len(read), err)
	}
	must(b.t, reader.Batches(b.t.Context(), bulk.Range{From: lost.EndOffset, To: 30}, collect))
	if found := b.verified(verify.Listing).Findings; len(found) != 1 || found[0].Kind != verify.Lost ||
		found[0].BaseOffset != lost.BaseOffset || found[0].EndOffset != lost.EndOffset {
		b.t.Errorf("the verification finds %+v", found)
	}
	if losses := b.tier.Losses(b.t.Context()); len(losses) != 1 || !slices.Equal(losses[0].Ranges, []segment.Lost{lost}) {
		b.t.Errorf("the losses are %+v", losses)
	}
}

func TestOnlyTheCorruptBatchIsLostAndEveryReaderHearsOfIt(t *testing.T) {
	for corrupt := range 3 {
		inBubble(t, func(t *testing.T) {
			b, batches := withCorruptBatch(t, corrupt)
			if got := b.tierState(); got.End != 30 {
				t.Fatalf("%+v, %q", got, b.failures())
			}
			b.expectLoss(batches, corrupt)
			must(t, b.rewrite(0, 18, nil))
			b.close()
			b = start(t, b.disks, b.setup)
			b.expectLoss(batches, corrupt)
			must(t, b.tier.AdvanceStart(t.Context(), eventsID, 6))
			if losses := b.tier.Losses(t.Context()); len(losses) > 0 {
				t.Errorf("after the deletion of the records, the losses are %+v", losses)
			}
			b.close()
		})
	}
}
