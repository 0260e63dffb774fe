package restore_test

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/restore"
)

func TestGroupsMoveBackInASealedTopicThatIsRestoredWritable(t *testing.T) {
	for before, want := range map[image.LinkState]int64{image.LinkNone: 10, image.LinkOpen: 10, image.LinkCopying: 30} {
		c := newCluster(t)
		topic := c.topic("events", 1, true)
		first, _ := c.upload(topic, 0, 0, 10, nil)
		c.commit(topic, 0, first)
		topic, _ = c.image.Topic("events")
		sealed := *topic
		sealed.Link = &image.TopicLink{Name: "old", State: image.LinkSealed, Before: before}
		c.image = c.image.WithTopic(&sealed)
		c.groups = []checkpoint.Group{{Name: "g", Offsets: []checkpoint.Offset{{Topic: "events", Offset: 30}}}}
		c.checkpoint()
		if got := c.plan(restore.Options{}).Groups[0].Offsets[0].Offset; got != want {
			t.Errorf("sealed in state %d: the group is at offset %d, want %d", before, got, want)
		}
	}
}

func TestARecoveryFindsTheProducerIDRangeOfANewerCheckpoint(t *testing.T) {
	c := newCluster(t)
	c.topic("events", 1, true)
	older := c.image
	c.image = c.image.With(func(next *image.Image) { next.Index, next.NextProducerID = older.Index+10, 7<<32 })
	c.checkpoint()
	c.image = older
	found, err := restore.Continue(t.Context(), c.bucket, withoutDeletions{c}, 1, nil, nil)
	must(t, err)
	if found.NextProducerID != 7<<32 {
		t.Errorf("the next producer id is %d", found.NextProducerID)
	}
}

type withoutDeletions struct{ manifest.Source }

func (withoutDeletions) DeleteTopic(kafka.TopicID, bool) error { return errors.ErrUnsupported }
