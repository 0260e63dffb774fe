//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Only broker 2 has the listener, as during the rolling restart that adds it.
func TestBrokersWithoutTheClientsListenerAreLeftOut(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.member(2).settings = []string{
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT",
			"listeners=PLAINTEXT://n2:9092,NEW://n2:9094", "advertised.listeners=PLAINTEXT://n2:9092,NEW://n2:9094",
		}
		c.begin(1, 2, 3)
		c.createOn([]int{3, 2}, "t", nil)
		o := &operator{c: c, number: 2, client: c.client(kgo.SeedBrokers("n2:9094"))}
		defer o.client.Close()

		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: new("t")}}
		metadata := try(ask[*kmsg.MetadataResponse](o, request)).orFail(t)
		if b := metadata.Brokers; len(b) != 1 || b[0].NodeID != 2 || b[0].Port != 9094 || metadata.ControllerID != 2 {
			t.Errorf("Metadata has the brokers %+v and controller %d", b, metadata.ControllerID)
		}
		if p := metadata.Topics[0].Partitions[0]; p.Leader != -1 || p.ErrorCode != int16(kafka.ListenerNotFound) ||
			fmt.Sprint(p.OfflineReplicas) != "[3]" {
			t.Errorf("Metadata has the partition %+v", p)
		}
		described := try(ask[*kmsg.DescribeClusterResponse](o, kmsg.NewPtrDescribeClusterRequest())).orFail(t)
		if b := described.Brokers; len(b) != 1 || b[0].NodeID != 2 || described.ControllerID != 2 {
			t.Errorf("DescribeCluster has the brokers %+v and controller %d", b, described.ControllerID)
		}

		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys = []string{"a", "b"} // in both partitions, which have different leaders
		unavailable := 0
		for _, found := range try(ask[*kmsg.FindCoordinatorResponse](o, find)).orFail(t).Coordinators {
			if found.ErrorCode == int16(kafka.CoordinatorNotAvailable) {
				unavailable++
			} else if found.NodeID != 2 {
				t.Errorf("coordinator %d is said to be at %s:%d", found.NodeID, found.Host, found.Port)
			}
		}
		if unavailable == 0 {
			t.Error("no coordinator is unavailable")
		}

		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(time.Now().UnixMilli(), nil, []byte("misdirected"))
		produce := kmsg.NewPtrProduceRequest()
		produce.Acks, produce.TimeoutMillis = 1, 1000
		produce.Topics = []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: metadata.Topics[0].TopicID,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
		}}
		produced := try(ask[*kmsg.ProduceResponse](o, produce)).orFail(t)
		code := produced.Topics[0].Partitions[0].ErrorCode
		if code != int16(kafka.NotLeaderOrFollower) || len(produced.Brokers) > 0 {
			t.Errorf("Produce returns %v and the endpoints %+v", kafka.Errno(code), produced.Brokers)
		}
	})
}

// The free space of the controller says nothing about the brokers that get the partitions.
func TestAControllerWithAFullDiskCreatesTopicsOnOtherBrokers(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		c.member(1).disks.Files.SetFreeBytes(1 << 10)
		c.createOn([]int{2, 3}, "t", nil)
		c.batches("t", 0, 0, 1)
	})
}
