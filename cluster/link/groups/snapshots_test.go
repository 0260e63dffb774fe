package groups

import (
	"testing"
	"time"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
)

func TestAFullQueueKeepsItsOldestSnapshotAndSpreadsTheOthers(t *testing.T) {
	const polls = 1000
	tp := kafka.TopicPartition{Topic: "t"}
	queue := []*snapshot{{at: time.Unix(0, 0), ends: link.Ends{tp: link.UnknownEnd}}}
	for i := int64(1); i <= polls; i++ {
		queue = withSnapshot(queue, &snapshot{at: time.Unix(i, 0), ends: link.Ends{tp: i}})
	}
	if len(queue) != maxSnapshots || queue[0].at.Unix() != 0 || queue[0].ends[tp] != 1 || queue[len(queue)-1].ends[tp] != polls {
		t.Fatalf("%d snapshots from %+v to %+v", len(queue), queue[0], queue[len(queue)-1])
	}
	for i, s := range queue[1:] {
		if gap := s.at.Unix() - queue[i].at.Unix(); gap > 3*polls/maxSnapshots {
			t.Errorf("%d polls between two snapshots", gap)
		}
	}
}
