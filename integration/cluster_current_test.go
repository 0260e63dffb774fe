//go:build integration

package integration

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// What one broker has answered to be there every other one knows, however long the metadata takes to it.
func TestATopicIsKnownToEveryBrokerOnceItIsCreated(t *testing.T) {
	testbed.InCluster(t, 31, 3, []string{"auto.create.topics.enable=false"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		for _, pair := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
			c.Network.Delay(testbed.HostName(pair[0]), testbed.HostName(pair[1]), 20*time.Millisecond)
		}
		operators := map[int]*testbed.Operator{}
		for _, id := range c.Running() {
			operators[id] = c.Operator(id)
		}
		for number, about := range aboutTopics {
			for creator, o := range operators {
				topic := fmt.Sprintf("t%d-%d", number, creator)
				outcome := o.Change(testbed.TopicChange{Kind: testbed.CreateTopic, Topic: topic, Partitions: 3, Value: "1000000"})
				if outcome != (testbed.TopicOutcome{}) {
					t.Fatalf("node %d creates %s: %v", creator, topic, outcome)
				}
				if number == 0 {
					for id, other := range operators {
						if all := testbed.Try(other.Metadata()).OrFail(t); !strings.Contains(all, "topic "+topic+" ") {
							t.Errorf("node %d does not list %s, created by way of node %d", id, topic, creator)
						}
					}
				}
				made := o.Describe(topic)
				for partition := range made.Partitions {
					asked := int(made.Partitions[partition].Leader)
					request := about(topic, made.TopicID, int32(partition))
					answer := testbed.Try(testbed.Ask[kmsg.Response](operators[asked], request)).OrFail(t)
					if text := fmt.Sprintf("%+v", answer); saysUnknown.MatchString(text) {
						t.Errorf("node %d is asked about %s-%d, created by way of node %d: %T%s",
							asked, topic, partition, creator, answer, text)
					}
				}
			}
		}
	})
}

// A broker that has lost the controller goes on telling clients what it knows, and says why it changes nothing.
func TestABrokerWithoutAControllerAnswersFromWhatItKnows(t *testing.T) {
	testbed.InCluster(t, 32, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Create(3, "known")
		c.Crash(machine.LoseNothing, 1, 2)
		o := c.Operator(3)
		took := func(request kmsg.Request) (text string, took time.Duration) {
			start := time.Now()
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			answer := testbed.Try(o.Client.SeedBrokers()[0].Request(ctx, request)).OrFail(t)
			return fmt.Sprintf("%+v", answer), time.Since(start)
		}
		for _, limit := range []time.Duration{3 * time.Second, time.Second, time.Second} { // the first waits for an election
			known, missing := "known", "missing"
			text, took := took(&kmsg.MetadataRequest{
				Topics: []kmsg.MetadataRequestTopic{{Topic: &known}, {Topic: &missing}}, AllowAutoTopicCreation: true,
			})
			if took > limit || !strings.Contains(text, "ErrorCode:3 ") || !strings.Contains(text, "ErrorCode:0 ") {
				t.Errorf("metadata after %v: %s", took, text)
			}
		}
		deleted := "missing"
		text, waited := took(&kmsg.DeleteTopicsRequest{
			Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &deleted}}, TimeoutMillis: 20_000,
		})
		if waited > 20*time.Second || !strings.Contains(text, "ErrorCode:41 ") {
			t.Errorf("a topic is deleted after %v: %s", waited, text)
		}
	})
}

// saysUnknown finds UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER and UNKNOWN_TOPIC_ID in an answer.
var saysUnknown = regexp.MustCompile(`ErrorCode:(3|6|100)\b`)

// aboutTopics are requests for the leader of a partition that fail where it does not know the topic.
var aboutTopics = []func(topic string, id [16]byte, partition int32) kmsg.Request{
	testbed.MetadataByName, // behind a look at all topics
	testbed.MetadataByName,
	func(_ string, id [16]byte, _ int32) kmsg.Request {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
	},
	func(topic string, _ [16]byte, _ int32) kmsg.Request {
		return &kmsg.DescribeTopicPartitionsRequest{
			Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}}, ResponsePartitionLimit: 10,
		}
	},
	func(topic string, _ [16]byte, _ int32) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic},
		}}
	},
	func(topic string, id [16]byte, partition int32) kmsg.Request {
		return &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition}}},
		}}
	},
	func(topic string, id [16]byte, partition int32) kmsg.Request { // with a session
		return &kmsg.FetchRequest{MaxBytes: 1000, Topics: []kmsg.FetchRequestTopic{{
			Topic: topic, TopicID: id,
			Partitions: []kmsg.FetchRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1}},
		}}}
	},
	func(topic string, id [16]byte, partition int32) kmsg.Request { // without one
		return &kmsg.FetchRequest{MaxBytes: 1000, SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{{
			Topic: topic, TopicID: id,
			Partitions: []kmsg.FetchRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1}},
		}}}
	},
	func(topic string, _ [16]byte, partition int32) kmsg.Request {
		return &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
				{Partition: partition, Timestamp: -1, CurrentLeaderEpoch: -1},
			},
		}}}
	},
	func(topic string, _ [16]byte, partition int32) kmsg.Request {
		return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{
				{Partition: partition, CurrentLeaderEpoch: -1},
			},
		}}}
	},
	func(topic string, _ [16]byte, partition int32) kmsg.Request {
		return &kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: partition}}},
		}}
	},
	func(topic string, _ [16]byte, partition int32) kmsg.Request {
		return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: topic, Partitions: []int32{partition}},
		}}
	},
	func(topic string, _ [16]byte, partition int32) kmsg.Request {
		return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: 1, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{partition}}},
		}}}
	},
	func(topic string, id [16]byte, partition int32) kmsg.Request {
		return &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: topic, TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition}}},
		}}
	},
	func(topic string, id [16]byte, partition int32) kmsg.Request {
		return &kmsg.TxnOffsetCommitRequest{TransactionalID: "x", Group: "g", Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: topic, TopicID: id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: partition}}},
			}}
	},
	func(topic string, _ [16]byte, partition int32) kmsg.Request {
		return &kmsg.AddPartitionsToTxnRequest{Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: "x", VerifyOnly: true, Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{
				{Topic: topic, Partitions: []int32{partition}},
			},
		}}}
	},
}
