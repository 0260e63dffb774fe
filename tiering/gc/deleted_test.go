package gc

import (
	"context"
	"log/slog"
	"strings"
	"testing"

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
