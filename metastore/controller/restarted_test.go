package controller

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// A controller of 49a8531e elects a restarted replica and copies the witnesses, and with them the marks.
func TestALeaderThatAnOlderControllerLeftMarkedAsRestartedStays(t *testing.T) {
	type ids = []kafka.BrokerID
	img := withSickBrokers(nil, 1).WithBroker(&image.Broker{ID: 3, Fenced: true})
	for _, restarted := range []ids{{1}, {1, 2}} {
		img = img.WithTopic(&image.Topic{ID: kafka.TopicID{1}, Name: "t", Partitions: []*image.Partition{{
			Replicas: ids{1, 2, 3}, Leader: 1, ISR: ids{1, 3}, Witnesses: ids{1, 2, 3}, Restarted: restarted, Unheard: 1,
		}}})
		changes := Follow(img, nil)
		if len(changes) != 1 || changes[0].Leader != 1 || slices.Contains(changes[0].Restarted, 1) {
			t.Errorf("restarted are %v, and a follower is fenced: %+v", restarted, changes)
		}
	}
}
