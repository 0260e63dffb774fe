//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
)

// Only broker 2 has the listener, as during the rolling restart that adds it.
func TestBrokersWithoutTheClientsListenerAreLeftOut(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Member(2).Settings = []string{
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT",
			"listeners=PLAINTEXT://n2:9092,NEW://n2:9094", "advertised.listeners=PLAINTEXT://n2:9092,NEW://n2:9094",
		}
		c.Begin(1, 2, 3)
		c.CreateOn([]int{3, 2}, "t", nil)
		o := &testbed.Operator{C: c, Number: 2, Client: c.Client(kgo.SeedBrokers("n2:9094"))}
		defer o.Client.Close()

		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: new("t")}}
		metadata := testbed.Try(testbed.Ask[*kmsg.MetadataResponse](o, request)).OrFail(t)
		if b := metadata.Brokers; len(b) != 1 || b[0].NodeID != 2 || b[0].Port != 9094 || metadata.ControllerID != 2 {
			t.Errorf("Metadata has the brokers %+v and controller %d", b, metadata.ControllerID)
		}
		if p := metadata.Topics[0].Partitions[0]; p.Leader != -1 || p.ErrorCode != int16(kafka.ListenerNotFound) ||
			fmt.Sprint(p.OfflineReplicas) != "[3]" {
			t.Errorf("Metadata has the partition %+v", p)
		}
		described := testbed.Try(testbed.Ask[*kmsg.DescribeClusterResponse](o, kmsg.NewPtrDescribeClusterRequest())).OrFail(t)
		if b := described.Brokers; len(b) != 1 || b[0].NodeID != 2 || described.ControllerID != 2 {
			t.Errorf("DescribeCluster has the brokers %+v and controller %d", b, described.ControllerID)
		}

		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys = []string{"a", "b"} // in both partitions, which have different leaders
		unavailable := 0
		for _, found := range testbed.Try(testbed.Ask[*kmsg.FindCoordinatorResponse](o, find)).OrFail(t).Coordinators {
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
		produced := testbed.Try(testbed.Ask[*kmsg.ProduceResponse](o, produce)).OrFail(t)
		code := produced.Topics[0].Partitions[0].ErrorCode
		if code != int16(kafka.NotLeaderOrFollower) || len(produced.Brokers) > 0 {
			t.Errorf("Produce returns %v and the endpoints %+v", kafka.Errno(code), produced.Brokers)
		}
	})
}

// The free space of the controller says nothing about the brokers that get the partitions.
func TestAControllerWithAFullDiskCreatesTopicsOnOtherBrokers(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Member(1).Disks.Files.SetFreeBytes(1 << 10)
		c.CreateOn([]int{2, 3}, "t", nil)
		c.ProduceBatches("t", 0, 0, 1)
	})
}
