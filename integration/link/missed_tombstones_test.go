//go:build integration

package link

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link"
)

// expectNoKeyA checks that the copy was replaced or has stopped.
func (w *world) expectNoKeyA() {
	w.Helper()
	time.Sleep(time.Minute)
	if topic := w.status().Topics[0]; topic.Stop == "" {
		w.Equal("the records of a copy that is "+string(topic.State), w.target.Read("t"), "1:b 3:c")
	}
}

func TestTheWayBackNoticesTombstonesThatWereRemovedSinceThePromotion(t *testing.T) {
	run(t, func(w *world) {
		w.createCompacted()
		w.source.Write("t", 0, "a b")
		w.link()
		w.promote()
		w.source, w.target = w.target, w.source
		w.purgeKeyA()
		w.link()
		w.expectNoKeyA()
	})
}

func TestMissedTombstonesAreJudgedByASettingThatWasLoweredDuringAPause(t *testing.T) {
	run(t, func(w *world) {
		w.source.Create("t", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1000")
		w.source.Write("t", 0, "a b")
		w.link()
		w.awaitWords("0:a 1:b")
		w.pauseLink()
		w.Must(w.source.Alter("t", "delete.retention.ms", "60000"))
		w.purgeKeyA()
		time.Sleep(time.Minute)
		rewrite(w, func(*kmsg.DescribeConfigsRequest, *kmsg.DescribeConfigsResponse) { time.Sleep(time.Second) })
		w.Must(w.resumeLink(link.Change{}))
		w.expectNoKeyA()
	})
}
