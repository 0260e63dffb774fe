package coordination

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// flakyStore has one saved offset, which it reads unless err is set.
type flakyStore struct {
	err    error
	latest *image.Image
}

func (*flakyStore) Image() *image.Image { return image.Empty() }

func (s *flakyStore) Latest() *image.Image { return s.latest }

func (*flakyStore) Propose(context.Context, command.Command) (any, error) {
	return nil, errors.ErrUnsupported
}

func (s *flakyStore) SavedOffsets(kafka.TopicID) ([]command.SavedGroup, error) {
	if s.err != nil {
		return nil, s.err
	}
	return []command.SavedGroup{{Name: "g", Offsets: []command.SavedOffset{{Offset: 5}}}}, nil
}

func (*flakyStore) UndoEnds(kafka.TopicID) (int64, []int64, error) { return 1, []int64{9}, nil }

func TestAFailedReadOfSavedOffsetsIsRepeated(t *testing.T) {
	store := &flakyStore{err: errors.New("I/O error")}
	u := newUndo(store, nil)
	topic := &image.Topic{ID: kafka.TopicID{1}, Name: "t", FirstEpoch: 4, Partitions: image.NewPartitions(1)}
	img := image.Empty().WithTopic(topic)
	if !u.apply(img, image.Delta{DeletedChanged: []kafka.TopicID{topic.ID}}) {
		t.Error("no sweep is requested")
	}
	u.readAgain()
	if !errors.Is(u.Returned().Unread["t"], store.err) {
		t.Errorf("while reads fail: %+v", u.Returned())
	}
	store.err = nil
	u.readAgain()
	if len(u.Returned().Unread) > 0 || len(u.Returned().ByGroup["g"]) != 1 ||
		len(u.Returned().Ends["t"].Offsets) != 1 {
		t.Errorf("once reads succeed: %+v", u.Returned())
	}

	store.err = errors.New("I/O error")
	u.apply(img, image.Delta{Reset: true})
	u.apply(image.Empty(), image.Delta{TopicsDeleted: []*image.Topic{topic}})
	if len(u.Returned().Unread) > 0 {
		t.Errorf("after another deletion: %+v", u.Returned())
	}
}

func TestATopicIsReturningUntilItsUndoIsApplied(t *testing.T) {
	topic := &image.Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: image.NewPartitions(1)}
	delta := image.Delta{DeletedChanged: []kafka.TopicID{topic.ID}}
	deleted := image.Empty().WithDeleted(&image.DeletedTopic{Topic: topic})
	store := &flakyStore{latest: deleted.With(func(next *image.Image) { next.Index++ })}
	u := newUndo(store, nil)
	u.apply(deleted, delta)
	if len(u.Returning()) > 0 {
		t.Errorf("before the undo: %v", u.Returning())
	}
	store.latest = store.latest.WithoutDeleted(topic.ID).WithTopic(&image.Topic{
		ID: topic.ID, Name: "other", FirstEpoch: 4, Partitions: image.NewPartitions(1),
	})
	if !slices.Equal(u.Returning(), []string{"other"}) {
		t.Errorf("before the undo is applied: %v", u.Returning())
	}
	u.apply(store.latest, delta)
	if len(u.Returning()) > 0 || len(u.Returned().ByGroup["g"]) != 1 {
		t.Errorf("after it is applied: %v and %+v", u.Returning(), u.Returned())
	}
}
