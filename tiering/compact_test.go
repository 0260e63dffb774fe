package tiering_test

import (
	"errors"
	"io"
	"log/slog"
	"testing"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// rewriter makes one on a broker's disks. step is as in setup.
func (b *broker) rewriter(step func(name string) error) *rewrite.Rewriter {
	b.t.Helper()
	steps, prepared := &setup{step: step}, false
	files := vfs.NewFaulty(b.disks.files, func(op vfs.Op) error {
		if step == nil || !prepared || !op.Kind.Changes() {
			return nil
		}
		return step("file")
	})
	r := rewrite.New(rewrite.Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: testBroker, ClusterID: testCluster,
		Bucket:   &steppedBucket{b.bucket, steps.perform},
		Metadata: &steppedMetadata{b.meta, steps.perform}, Manifests: b.tier.Manifests(), FS: files, Dir: "compaction",
		Deadline: b.setup.config.UploadDeadline, Reservation: b.setup.config.Reservation, Packer: b.packer,
	})
	must(b.t, r.Prepare())
	prepared = true
	return r
}

// rewrite writes the segments anew that begin in [first, end), every batch of them, as one.
func (b *broker) rewrite(first, end int64, step func(name string) error) error {
	log := get[*rewrite.Log](b.t)(b.rewriter(step).Log(eventsID))
	entries, err := log.Segments()
	if err != nil {
		return err
	}
	sink, err := log.Replace(first, end)
	if err != nil {
		return err
	}
	defer sink.Abort()
	for _, entry := range entries {
		if entry.BaseOffset < first || entry.EndOffset > end {
			continue
		}
		source, err := log.Open(entry.BaseOffset)
		if err != nil {
			return err
		}
		defer source.Close()
		for {
			batch, err := source.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err == nil {
				err = sink.Append(batch)
			}
			if err != nil {
				return err
			}
		}
	}
	return sink.Commit()
}

// sunk starts a broker with segments of five records, all in the bucket, and most of them in leaves and nodes.
func sunk(t *testing.T, segments int) (b *broker, whole []byte) {
	s := usual()
	s.config.Shape = manifest.Shape{Head: 4, Leaf: 2, Node: 2}
	b = start(t, newDisks(t), s)
	for i := range segments {
		b.produce(5, int64(1000+10*i))
		b.seal()
		if i == segments/2 { // of an epoch of its own is what comes behind
			b.settle()
			b.propose(bump)
		}
	}
	b.settle()
	whole = b.readAll(0)
	b.dropLocal()
	return b, whole
}

// tailAt is the tail of the segment that answers for an offset.
func (b *broker) tailAt(offset int64) *segment.Tail {
	b.t.Helper()
	tree := b.tree()
	entry, found, err := tree.Find(b.t.Context(), offset)
	if err != nil || !found {
		b.t.Fatalf("no segment for offset %d: %v", offset, err)
	}
	return get[*segment.Tail](b.t)(segment.ReadTail(b.t.Context(), b.bucket, tree.Key(entry).String(), entry.ObjectBytes,
		entry.TailBytes))
}

// lookUps are the answers to look-ups by time all over the log.
func (b *broker) lookUps() map[int64]int64 {
	b.t.Helper()
	answers := map[int64]int64{}
	for timestamp := int64(995); timestamp < 1260; timestamp += 3 {
		found, ok, err := b.tier.OffsetForTimestamp(b.t.Context(), eventsID, timestamp)
		must(b.t, err)
		answers[timestamp] = -1
		if ok {
			answers[timestamp] = found.Offset
		}
	}
	return answers
}

var errInjected = errors.New("injected")

func TestARewriteThatWasOvertaken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := sunk(t, 12)
		log := get[*rewrite.Log](t)(b.rewriter(nil).Log(eventsID))
		sink := get[*rewrite.Sink](t)(log.Replace(5, 20))
		defer sink.Abort()
		must(t, b.tier.AdvanceStart(t.Context(), eventsID, 40))
		if err := sink.Commit(); !errors.Is(err, storage.ErrSegmentsChanged) {
			t.Errorf("error %v", err)
		}
		if _, err := log.Replace(41, 50); !errors.Is(err, storage.ErrSegmentsChanged) {
			t.Errorf("a run that begins inside a segment: %v", err)
		}
		b.close()
	})
}

func TestRewriteRecordsHowFarTheCompactionMayHaveRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := sunk(t, 12)
		must(t, b.rewrite(5, 20, nil))
		if got, end := b.tailAt(5).CompactedEnd, b.tree().End; got != end {
			t.Errorf("the compacted end is %d, and the remote segments end at %d", got, end)
		}
		b.close()
	})
}

func TestRewriteKeepsTheHighestCompactedEnd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := startQuiet(t)
		last := b.tailAt(1)
		must(t, b.rewrite(0, 2, nil))
		if got := b.tailAt(1); last.CompactedEnd != 0 || got.CompactedEnd != 100 {
			t.Errorf("the compacted end was %d, and is %d", last.CompactedEnd, got.CompactedEnd)
		}
		b.close()
	})
}
