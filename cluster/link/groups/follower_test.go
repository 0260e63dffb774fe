package groups

import (
	"context"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

type fixedMetadata struct{ image *image.Image }

func (m fixedMetadata) Image() *image.Image         { return m.image }
func (fixedMetadata) CatchUp(context.Context) error { return nil }

// Coordinators move the offsets of a resumed topic back to its cut, and store them. A resume can fail after its seal.
func TestAPromotedTopicIsNotLinkedUntilItsResumeIsDecided(t *testing.T) {
	for before, want := range map[image.LinkState]bool{image.LinkOpen: false, image.LinkCopying: true} {
		img := image.Empty().WithLink(&image.Link{Name: "old"}).WithTopic(&image.Topic{
			ID: kafka.UUID{1}, Name: "orders", Partitions: []*image.Partition{{}},
			Link: &image.TopicLink{
				Name: "old", State: image.LinkSealed, Before: before, PromotedAt: 1, Cuts: []image.LinkCut{{Offset: 6}},
			},
		})
		f := Follower{options: Options{Metadata: fixedMetadata{img}}}
		if got := f.Partition(kafka.TopicPartition{Topic: "orders"}); got.Linked != want || got.CutOffset != 6 {
			t.Errorf("sealed from state %d: got %+v, want Linked %t", before, got, want)
		}
	}
}
