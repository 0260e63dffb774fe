package gc

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// view is the cluster's metadata as one node has it.
type view struct {
	begun     time.Time
	image     *image.Image
	garbage   []command.Garbage
	live      map[string]bool // keys that are part of a log, as this node knows
	term      atomic.Uint64   // in which it leads; 0: the others do not confirm that it does
	collected atomic.Int64    // objects that the metadata has forgotten
	read      atomic.Int64    // pieces of garbage
}

func (v *view) Image() *image.Image { return v.image }
func (v *view) ElapsedMs() int64    { return time.Since(v.begun).Milliseconds() }

func (v *view) Propose(_ context.Context, cmd command.Command) (any, error) {
	if v.term.Load() == 0 {
		return nil, kafka.NotController
	}
	if collected, ok := cmd.(command.Collected); ok {
		v.collected.Add(int64(len(collected.Objects)))
	}
	return nil, nil
}

func (v *view) GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return func(yield func(command.Garbage, error) bool) {
		start := 0
		if first != (command.CollectedObject{}) {
			start = slices.IndexFunc(v.garbage, func(piece command.Garbage) bool { return piece.Object() == first })
		}
		for _, piece := range v.garbage[start:] {
			v.read.Add(1)
			if !yield(piece, nil) {
				return
			}
		}
	}
}

func (v *view) DeletedTopics() ([]command.DeletedTopic, error)        { return nil, nil }
func (v *view) Pins() ([]command.Pin, error)                          { return nil, nil }
func (v *view) Checkpoints() ([]command.CheckpointID, error)          { return nil, nil }
func (v *view) reserved(kafka.TopicIDPartition) ([]kafka.UUID, error) { return nil, nil }

func (v *view) has(_ context.Context, key segment.Key) (bool, error) {
	return v.live[key.String()], nil
}

func (v *view) reign() (uint64, error) {
	if term := v.term.Load(); term != 0 {
		return term, nil
	}
	return 0, kafka.NotController
}

func (v *view) collector(id kafka.BrokerID, bucket objectstore.Bucket) *Collector {
	return New(Options{
		Logger: slog.New(slog.DiscardHandler), BrokerID: id, ClusterID: cluster, Bucket: bucket, Metadata: v, Source: v,
		Reserved: v.reserved, Has: v.has, Reign: v.reign, Interval: time.Minute, Grace: grace, Reservation: time.Hour,
	})
}

var cluster = kafka.UUID{0xc1}

const grace = 5 * time.Minute

// knows makes the metadata of a node that takes a broker for the controller. The log of the partition is remote from
// offset 50 on, and what was in [100, 200) was taken out of it.
func knows(controller kafka.BrokerID) *view {
	topic := &image.Topic{ID: first.ID, Name: "events", Partitions: []*image.Partition{{
		Tier: &image.TierState{Start: 50, End: 200},
	}}}
	tree := command.Reference{Level: 1}
	tree.BaseOffset, tree.EndOffset = 100, 200
	return &view{
		begun: time.Now().Add(-time.Hour),
		image: image.Empty().WithTopic(topic).With(func(img *image.Image) { img.Controller = controller }),
		garbage: []command.Garbage{{
			Partition: first, Kind: command.ExpiredTree, UploadID: kafka.UUID{9}, Tree: tree, Whole: true,
			ElapsedMs: time.Hour.Milliseconds(),
		}},
		live: map[string]bool{},
	}
}

func keyAt(base int64, upload byte) string {
	return segment.Key{
		Kind: segment.KindSegment, ClusterID: cluster, Partition: first, BaseOffset: base, EndOffset: base + 10,
		UploadID: kafka.UUID{upload},
	}.String()
}

func stored(t *testing.T, bucket objectstore.Bucket) (keys []string) {
	t.Helper()
	err := bucket.List(t.Context(), "", "", func(object objectstore.ObjectInfo) error {
		keys = append(keys, object.Key)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// A controller is cut off and goes on collecting, by metadata in which the range that it cleans up has
// nothing of the log. Its successor knows that the range was copied anew.
func TestAControllerThatIsCutOffDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objectstore.NewMemory()
		old, live := keyAt(100, 1), keyAt(110, 2)
		for _, key := range []string{old, live} {
			if err := bucket.Put(t.Context(), key, strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		cutOff, successor := knows(1), knows(2)
		cutOff.term.Store(4)
		successor.term.Store(5)
		successor.live[live] = true
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan struct{})
		run := func(c *Collector) {
			go func() {
				c.Run(ctx)
				ended <- struct{}{}
			}()
		}
		run(cutOff.collector(1, bucket))
		time.Sleep(time.Minute)
		cutOff.term.Store(0)
		time.Sleep(2 * grace)
		if diff := cmp.Diff([]string{old, live}, stored(t, bucket)); diff != "" {
			t.Errorf("after the collection of the one that is cut off (-want +got):\n%s", diff)
		}
		run(successor.collector(2, bucket))
		time.Sleep(time.Minute)
		if diff := cmp.Diff([]string{live}, stored(t, bucket)); diff != "" || successor.collected.Load() == 0 {
			t.Errorf("after that of its successor, which forgot %d objects (-want +got):\n%s", successor.collected.Load(), diff)
		}
		stop()
		<-ended
		<-ended
	})
}

// losing is a bucket that takes the lead from a node while that looks at it.
type losing struct {
	objectstore.Bucket
	lose func()
}

func (b *losing) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	defer b.lose()
	return b.Bucket.List(ctx, prefix, after, visit)
}

func TestWhatWasFoundOutBeforeAnotherNodeLedDeletesNothing(t *testing.T) {
	for name, after := range map[string]uint64{"cut off": 0, "leads again": 7} {
		t.Run(name, func(t *testing.T) {
			memory, node := objectstore.NewMemory(), knows(1)
			node.term.Store(5)
			key := keyAt(100, 1)
			if err := memory.Put(t.Context(), key, strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
				t.Fatal(err)
			}
			node.begun = node.begun.Add(-grace)
			c := node.collector(1, &losing{memory, func() { node.term.Store(after) }})
			if _, err := c.round(t.Context()); err == nil || len(stored(t, memory)) != 1 {
				t.Errorf("%v, left are %v", err, stored(t, memory))
			}
			_, err := c.round(t.Context())
			if left := stored(t, memory); (err == nil) != (after > 0) || (len(left) == 0) != (after > 0) {
				t.Errorf("the next round: %v, left are %v", err, left)
			}
		})
	}
}
