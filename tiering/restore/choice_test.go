package restore_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/segment"
)

// history is a cluster whose topic has the segments [0, 10), [10, 20) and [20, 30) in its first checkpoint.
type history struct {
	*cluster
	events *image.Topic
	tp     kafka.TopicIDPartition
	keys   []string
	first  time.Time
}

func withHistory(t *testing.T, body func(t *testing.T, h *history)) {
	synctest.Test(t, func(t *testing.T) {
		h := &history{cluster: newCluster(t), first: time.Now()}
		h.events = h.topic("events", 1, true)
		h.tp = kafka.TopicIDPartition{ID: h.events.ID}
		for range 3 {
			h.add()
		}
		h.checkpoint()
		body(t, h)
	})
}

func (h *history) add() string {
	base := int64(10 * len(h.keys))
	entry, key := h.upload(h.events, 0, base, base+10, nil)
	h.commit(h.events, 0, entry)
	h.keys = append(h.keys, key)
	return key
}

// merge replaces the first two segments with one.
func (h *history) merge() string {
	entry, key := h.upload(h.events, 0, 0, 20, nil)
	h.items[h.tp] = append([]command.Item{entry}, h.items[h.tp][2:]...)
	return key
}

func (h *history) checkpointAfter(wait time.Duration) {
	time.Sleep(wait)
	h.image = h.image.With(func(next *image.Image) { next.Index++ })
	h.checkpoint()
}

func (h *history) lose(keys ...string) { must(h.t, h.bucket.Delete(h.t.Context(), keys...)) }

func (h *history) try(options restore.Options) (*restore.Plan, error) {
	options.Check = restore.NewChecker(nil)
	if options.Bucket == nil {
		options.Bucket = h.bucket
	}
	return restore.MakePlan(h.t.Context(), options)
}

// expect plans a restore, and compares the time of its checkpoint, and the offsets of the topic events.
func (h *history) expect(options restore.Options, want string) *restore.Plan {
	h.t.Helper()
	plan, err := h.try(options)
	must(h.t, err)
	p := plan.Topics[0].Partitions[0]
	got := fmt.Sprintf("%v: [%d, %d), unreadable %v, passed %d", time.UnixMilli(plan.Checkpoint.WrittenAt).Sub(h.first),
		p.Start, p.End, p.Unreadable, len(plan.Passed))
	if got != want || p.Incomplete != (len(p.Unreadable) > 0) {
		h.t.Errorf("got %s, want %s; incomplete: %t, damaged: %q", got, want, p.Incomplete, p.Damaged)
	}
	return plan
}

// Only the newest segment says that the log starts within the manifest object.
func TestChoiceGoesBackBeforeALateManifestObjectThatHasTheLogStart(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		reference := h.seal(h.events, 0, h.items[h.tp][:2]...)
		h.items[h.tp] = append([]command.Item{reference}, h.items[h.tp][2:]...)
		h.checkpointAfter(time.Second)
		h.upload(h.events, 0, 30, 40, func(tail *segment.Tail) { tail.LogStartOffset = 10 })
		h.lose(segment.KeyOfItem(old, h.tp, reference).String())
		h.expect(restore.Options{}, "0s: [10, 40), unreadable [], passed 1")
	})
}

func TestChoiceGoesBackBeforeALateObject(t *testing.T) {
	for kind, change := range map[string]func(h *history) (late string){
		"uploaded": (*history).add,
		"merged":   (*history).merge,
		"manifest": func(h *history) string {
			reference := h.seal(h.events, 0, h.items[h.tp][:2]...)
			h.items[h.tp] = append([]command.Item{reference}, h.items[h.tp][2:]...)
			return segment.KeyOfItem(old, h.tp, reference).String()
		},
	} {
		t.Run(kind, func(t *testing.T) {
			withHistory(t, func(t *testing.T, h *history) {
				late := change(h)
				h.checkpointAfter(time.Second)
				h.checkpointAfter(time.Second)
				h.lose(late)
				plan := h.expect(restore.Options{}, "0s: [0, 30), unreadable [], passed 2")
				if !strings.Contains(plan.Passed[0], late) || plan.Stale() {
					t.Errorf("passed %q, %d ms behind", plan.Passed, plan.BehindMs)
				}
			})
		})
	}
}

func TestChoiceIsNotMovedByAnOldDefect(t *testing.T) {
	withHistory(t, func(_ *testing.T, h *history) {
		h.add()
		h.checkpointAfter(time.Second)
		h.lose(h.keys[2])
		h.expect(restore.Options{}, "1s: [0, 40), unreadable [{20 30}], passed 0")
		late := h.merge()
		h.checkpointAfter(time.Second)
		h.lose(late)
		h.expect(restore.Options{}, "1s: [0, 40), unreadable [{20 30}], passed 1")
	})
}

func TestChoiceRejectsAnOlderCheckpointWhoseObjectsWereDeleted(t *testing.T) {
	withHistory(t, func(_ *testing.T, h *history) {
		late := h.merge()
		h.checkpointAfter(time.Second)
		h.lose(late, h.keys[0])
		h.expect(restore.Options{}, "1s: [0, 30), unreadable [{0 20}], passed 0")
	})
}

func TestChoiceDoesNotGiveUpAnHourOfReadableRecords(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		lost := h.add()
		h.add()
		h.checkpointAfter(time.Hour)
		h.lose(lost)
		plan := h.expect(restore.Options{}, "1h0m0s: [0, 50), unreadable [{30 40}], passed 0")
		older := h.expect(restore.Options{At: time.UnixMilli(plan.WholeAt)}, "0s: [0, 30), unreadable [], passed 0")
		if offsets, _ := older.Loss(plan); offsets != 20 || !older.Stale() {
			t.Errorf("going back loses %d offsets, and is %d ms behind", offsets, older.BehindMs)
		}
	})
}

func TestGoingBackSelectsOnlyRecordsAndCommittedOffsets(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		commit := func(offset int64) {
			h.groups = []checkpoint.Group{{Name: "g", Offsets: []checkpoint.Offset{{Topic: "events", Offset: offset}}}}
		}
		commit(15)
		h.checkpointAfter(time.Second)
		late := h.add()
		commit(40)
		h.topic("new", 1, true)
		h.events.Configs["firn.hold"] = "true"
		partition, _ := h.image.PartitionByID(h.tp)
		partition.Epoch, partition.Tier.Start = 7, 10
		h.image = h.image.With(func(next *image.Image) { next.NextProducerID = 1 << 30 })
		h.checkpointAfter(time.Second)
		h.lose(late, h.keys[0]) // the first segment has expired
		plan := h.expect(restore.Options{}, "1s: [10, 30), unreadable [], passed 1")
		p := plan.Topics[0].Partitions[0]
		got := fmt.Sprint(plan.Groups[0].Offsets[0].Offset, plan.Lacks, len(plan.Topics), plan.Topics[0].Configs["firn.hold"])
		if got != "15 [new] 2true" || plan.NextProducerID <= 1<<30 || p.Seen != 40 || p.Segments != 2 {
			t.Errorf("got %s, producer id %d, partition %+v", got, plan.NextProducerID, p)
		}
		if newest := h.plan(restore.Options{}).Topics[0].Partitions[0]; p.LeaderEpoch != newest.LeaderEpoch {
			t.Errorf("the leader epoch is %d, but %d with the newest checkpoint", p.LeaderEpoch, newest.LeaderEpoch)
		}
	})
}

// A copy of the bucket has a much later segment, but not the segments and checkpoints in between.
func TestOffsetsOfASegmentBeyondAGapAreNotReused(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		const end = 5 * checkpoint.MinMargin
		h.checkpointAfter(time.Second)
		h.upload(h.events, 0, end-10, end, nil)
		plan := h.expect(restore.Options{}, "1s: [0, 30), unreadable [], passed 0")
		plan.SetCeilings()
		if plan.Topics[0].Partitions[0].Ceiling < end {
			t.Errorf("new records start at %d, below the segment's end", plan.Topics[0].Partitions[0].Ceiling)
		}
	})
}

func TestGoingBackStopsAtAFinishedErasure(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		erasure := image.Erasure{ID: newID(), TopicID: h.events.ID, Topic: "events", Stage: image.ErasureConfirming}
		late := h.merge()
		h.image = h.image.WithErasure(new(erasure))
		h.checkpointAfter(time.Second)
		h.lose(late)
		if plan := h.expect(restore.Options{}, "0s: [0, 30), unreadable [], passed 1"); len(plan.Erasures) != 1 {
			t.Error("the unfinished erasure is not restored")
		}
		erasure.Stage = image.ErasureDone
		h.image = h.image.WithErasure(&erasure)
		h.checkpointAfter(time.Second)
		plan := h.expect(restore.Options{}, "2s: [0, 30), unreadable [{0 20}], passed 0")
		if _, err := h.try(restore.Options{At: h.first}); err == nil || !strings.Contains(err.Error(), "precedes erasure") {
			t.Errorf("--at before the erasure: %v", err)
		}
		if times, err := plan.Times(t.Context(), h.bucket); err != nil || len(times) != 2 {
			t.Errorf("times %v: %v", times, err)
		}
	})
}

func TestChoiceIsKept(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		first := h.expect(restore.Options{}, "0s: [0, 30), unreadable [], passed 0").Choice
		h.add()
		h.checkpointAfter(time.Second)
		h.expect(restore.Options{Keep: &first}, "0s: [0, 40), unreadable [], passed 1")
		h.lose(first.Checkpoint)
		h.expect(restore.Options{Keep: &first}, "1s: [0, 40), unreadable [], passed 0")
		if _, err := h.try(restore.Options{At: h.first}); err == nil || !strings.Contains(err.Error(), "--dry-run") {
			t.Errorf("--at before every checkpoint: %v", err)
		}
	})
}

// glacier lists some objects in an archive class, and fails their reads unless they are thawed.
type glacier struct {
	objectstore.Bucket
	keys   []string
	thawed bool
	reads  *atomic.Int64 // of one byte
}

func (g glacier) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return g.Bucket.List(ctx, prefix, after, func(info objectstore.ObjectInfo) error {
		if slices.Contains(g.keys, info.Key) {
			info.Class = "GLACIER"
		}
		return visit(info)
	})
}

func (g glacier) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if len(dst) == 1 {
		g.reads.Add(1)
	}
	if slices.Contains(g.keys, key) && !g.thawed {
		return 0, fmt.Errorf("%s: %w", key, objectstore.ErrArchived)
	}
	return g.Bucket.Get(ctx, key, offset, dst)
}

func TestArchivedSegmentStaysInTheManifest(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		newest := h.add()
		h.checkpointAfter(time.Second)
		bucket := glacier{Bucket: h.bucket, keys: []string{h.keys[0], newest}, reads: new(atomic.Int64)}
		h.expect(restore.Options{Bucket: bucket}, "1s: [0, 40), unreadable [{0 10} {30 40}], passed 0")
		bucket.thawed = true
		h.expect(restore.Options{Bucket: bucket}, "1s: [0, 40), unreadable [], passed 0")
		if reads := bucket.reads.Load(); reads != 4 {
			t.Errorf("%d reads of one byte in two checks of two objects", reads)
		}
	})
}

func TestSalvageContinuesPastAnArchivedCheckpoint(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		h.checkpointAfter(time.Second)
		bucket := glacier{Bucket: h.bucket, keys: []string{h.plan(restore.Options{}).NewestKey}}
		plan := h.expect(restore.Options{Bucket: bucket, Salvage: true}, "0s: [0, 30), unreadable [], passed 0")
		if len(plan.Damaged) != 1 {
			t.Errorf("damaged checkpoints: %q", plan.Damaged)
		}
	})
}

// failingStat fails every Stat of a segment.
type failingStat struct{ objectstore.Bucket }

func (b failingStat) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	if strings.HasSuffix(key, ".seg") {
		return objectstore.ObjectInfo{}, errors.New("access denied")
	}
	return b.Bucket.Stat(ctx, key)
}

func TestFailedCheckIsReported(t *testing.T) {
	withHistory(t, func(t *testing.T, h *history) {
		h.lose(h.keys[0])
		plan := h.expect(restore.Options{Bucket: failingStat{h.bucket}}, "0s: [0, 30), unreadable [], passed 0")
		if got := plan.Topics[0].Partitions[0].Unchecked; got != "access denied" {
			t.Errorf("unchecked: %q", got)
		}
	})
}
