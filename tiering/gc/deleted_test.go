package gc

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// changingMetadata has a topic that is deleted after a round has listed its garbage.
type changingMetadata struct {
	image    *image.Image
	proposed []command.Command
}

func (*changingMetadata) ElapsedMs() int64 { return 0 }

func (m *changingMetadata) Image() *image.Image { return m.image }

func (m *changingMetadata) Propose(_ context.Context, cmd command.Command) (any, error) {
	m.proposed = append(m.proposed, cmd)
	return struct{}{}, nil
}

func withDeletedTopic() *image.Image {
	return image.Empty().WithDeleted(&image.DeletedTopic{Topic: &image.Topic{ID: first.ID, Name: "t"}})
}

func expiredTree() command.Garbage {
	piece := command.Garbage{Partition: first, Kind: command.ExpiredTree, Whole: true}
	piece.Tree.EndOffset = 10
	return piece
}

// If the topic is brought back, nothing else deletes those objects.
func TestGarbageOfATopicThatCanComeBackIsNotReportedAsCollected(t *testing.T) {
	metadata := &changingMetadata{image: withDeletedTopic()}
	c := New(Options{Logger: slog.New(slog.DiscardHandler), Metadata: metadata, Bucket: objectstore.NewMemory()})
	if err := c.deleteRemoved(t.Context(), []command.Garbage{removed(first, 1, 0)}); err != nil {
		t.Fatal(err)
	}
	if err := c.deleteExpired(t.Context(), expiredTree()); err != nil {
		t.Fatal(err)
	}
	if len(metadata.proposed) > 0 {
		t.Errorf("the collector proposed %+v", metadata.proposed)
	}
}

func TestDeletedTopicsCountByWhatDelaysTheirDeletion(t *testing.T) {
	recent := time.Hour.Milliseconds() // the view's elapsed time
	for name, test := range map[string]struct {
		topic    command.DeletedTopic
		deadline time.Duration
		want     Waits
	}{
		"kept":                 {command.DeletedTopic{Kept: true}, 0, Waits{}},
		"in its grace period":  {command.DeletedTopic{ElapsedMs: recent, Index: 1}, 0, Waits{Grace: 1}},
		"in no checkpoint":     {command.DeletedTopic{Index: 1}, 0, Waits{Checkpoints: 1}},
		"pinned":               {command.DeletedTopic{ID: first.ID}, 0, Waits{Pins: 1}},
		"with a late upload":   {command.DeletedTopic{}, 2 * time.Hour, Waits{Grace: 1}},
		"waiting for no cause": {command.DeletedTopic{}, 0, Waits{Due: 1}},
	} {
		node := withRemoved(0, nil)
		c := node.collector(1, objectstore.NewMemory())
		c.options.Source = withPin{withDeleted{node, []command.DeletedTopic{test.topic}}}
		c.options.CheckpointsNeeded, c.options.UploadDeadline = 2, test.deadline
		if _, err := c.round(t.Context()); err != nil || c.Status().Waits != test.want {
			t.Errorf("%s: the round counts %+v, want %+v: %v", name, c.Status().Waits, test.want, err)
		}
	}
}

type withPin struct{ withDeleted }

func (withPin) Pins() ([]command.Pin, error) { return []command.Pin{{TopicID: first.ID}}, nil }

// After tiered storage was disabled and enabled again, the log has segments in the range of an expired tree.
func TestSegmentsOfATopicThatIsDeletedDuringAListingStay(t *testing.T) {
	live := func(epoch kafka.LeaderEpoch) *image.Image {
		return image.Empty().WithTopic(&image.Topic{ID: first.ID, Name: "t", FirstEpoch: epoch})
	}
	for name, after := range map[string]*image.Image{"deleted": withDeletedTopic(), "deleted and brought back": live(5)} {
		metadata, bucket, asked := &changingMetadata{image: live(0)}, objectstore.NewMemory(), false
		key := segment.Key{
			Kind: segment.KindSegment, ClusterID: kafka.UUID{7}, Partition: first, EndOffset: 10, UploadID: kafka.UUID{1},
		}
		if err := bucket.Put(t.Context(), key.String(), strings.NewReader("x"), 1, objectstore.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		c := New(Options{
			Logger: slog.New(slog.DiscardHandler), Metadata: metadata, Bucket: bucket, ClusterID: key.ClusterID,
			Reserved: func(kafka.TopicIDPartition) ([]kafka.UUID, error) { return nil, nil },
			Has: func(context.Context, segment.Key) (bool, error) {
				metadata.image, asked = after, true
				return false, nil
			},
			ObjectDeleted: func(key string) { t.Errorf("%s: %s was deleted", name, key) },
		})
		if err := c.deleteExpired(t.Context(), expiredTree()); err != nil || !asked || len(metadata.proposed) > 0 {
			t.Errorf("%s: error %v, manifest read: %t, proposed %+v", name, err, asked, metadata.proposed)
		}
	}
}
