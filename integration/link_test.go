package integration

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// An application rebuilds its state up to the latest offset, so that must not be the end of an incomplete copy.
func TestLinkWithholdsTheLatestOffsetOfACompactedTopicWithoutItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := testbed.NewWorld(t)
		source, target := w.NewHost("source", objectstore.NewMemory()), w.NewHost("target", objectstore.NewMemory())
		testbed.OnAll(w.Hosts, (*testbed.Host).Start)
		source.Create("state", 1, "cleanup.policy=compact")
		source.Write("state", 0, "a b c")
		target.Post(view.PathLinks+"/old", `{"from":["source:9092"],"topics":"state"}`)
		client := target.Client()
		latest := func() any {
			request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
				Topic: "state", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}},
			}}}
			partition := testbed.Try(request.RequestWith(w.Ctx(), client.SeedBrokers()[0])).OrFail(t).Topics[0].Partitions[0]
			if partition.ErrorCode != 0 {
				return kafka.Errno(partition.ErrorCode).Name()
			}
			return partition.Offset
		}
		w.Eventually("the latest offset", latest, 3)
		source.Stop()
		w.Equal("the latest offset without the source", latest(), "OFFSET_NOT_AVAILABLE")
	})
}
