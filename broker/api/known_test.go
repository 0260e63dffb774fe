package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestOffsetFetchCatchesUpIfADeletedTopicMayHaveComeBack(t *testing.T) {
	plain := image.Empty().WithTopic(&image.Topic{ID: kafka.TopicID{1}, Name: "here", Partitions: image.NewPartitions(1)})
	undoable := plain.WithDeleted(&image.DeletedTopic{Topic: &image.Topic{ID: kafka.TopicID{2}, Name: "deleted"}})
	for _, c := range []struct {
		image *image.Image
		topic string
		want  bool
	}{
		{plain, "other", false},
		{undoable, "here", false},
		{undoable, "deleted", true},
		{undoable, "other", true},
	} {
		one := &kmsg.OffsetFetchRequest{Version: fetchGroupsFrom - 1}
		many := &kmsg.OffsetFetchRequest{Version: fetchGroupsFrom, Groups: make([]kmsg.OffsetFetchRequestGroup, 1)}
		if c.topic != "" {
			one.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: c.topic}}
			many.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: c.topic}}
		}
		for _, request := range []*kmsg.OffsetFetchRequest{one, many} {
			asked := named{image: c.image}
			if asked.look(request); asked.missing != c.want {
				t.Errorf("v%d, topic %q, with a deleted topic %t: catches up %t, want %t", request.Version, c.topic,
					c.image == undoable, asked.missing, c.want)
			}
		}
	}
}
