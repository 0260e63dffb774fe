//go:build integration

package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// What one broker has answered to be there every other one knows, however long the metadata takes to it.
//
// A pitfall for brokers: a topic created through one broker is unknown to the next. Correct behaviour: A broker fetches
// the latest metadata before it reports an unknown topic or that it is not the leader. Without a controller, it
// responds from its own metadata within two seconds.
func TestMetadataHasNewTopicOnEveryBroker(t *testing.T) {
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
func TestMetadataIsServedWithoutController(t *testing.T) {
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

// expectComparison runs a verification. It takes the compared, missing and differing nodes, and the kinds.
func expectComparison(c *testbed.Cluster, id int, want string) {
	c.Helper()
	if status, body := c.HTTP(id, http.MethodPost, view.PathVerify+"?depth=listing", ""); status/100 != 2 {
		c.Fatalf("the verification does not start: %d %s", status, body)
	}
	c.Sleep(20 * time.Second)
	m := testbed.GetJSON[view.Verification](c, id, view.PathVerify).Metadata
	if m == nil || fmt.Sprint(m.Compared, m.Missing, m.Differing, m.Kinds) != want {
		c.Fatalf("node %d finds %+v, want %s", id, m, want)
	}
}

// giveOtherMetadata stores empty configs of a group on a node that is down.
func giveOtherMetadata(c *testbed.Cluster, id int) {
	db := testbed.Try(state.Open(state.Options{
		FS: c.Members[id].Disks.Pebble, Dir: path.Join(machine.DataDir, "metadata", "state"), Logger: slog.New(slog.DiscardHandler),
	})).OrFail(c.T)
	c.Must(db.Space(state.SpaceMetadata).Set([]byte("ogroup"), command.AppendConfigs([]byte{1}, nil)))
	c.Must(db.Flush())
	c.Must(db.Close())
}

func TestMetadataComparisonReportsDivergedNodeUntilReplaced(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.scrub.interval.ms=120000"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateReplicated("t", 1)
		c.CreateOn([]int{3}, "single", map[string]string{"remote.storage.enable": "false"})
		sent := c.ProduceBatches("single", 0, 0, 100)
		expectComparison(c, 2, "[1 2 3] [] [] []")
		c.Stop(3)
		giveOtherMetadata(c, 3)
		c.Begin(3)
		c.Sleep(4 * time.Minute)
		if said := c.ExpectHealth(1, "metadata_differs", "topics_untiered", "single_replicas"); !strings.Contains(said, "node 3 differs") {
			t.Errorf("health does not name the node: %s", said)
		}
		expectComparison(c, 1, "[1 2 3] [] [3] [group configs]")

		c.Stop(3)
		testbed.Must(t, c.Members[3].Disks.Pebble.RemoveAll(path.Join(machine.DataDir, "metadata")))
		testbed.Must(t, c.Members[3].Disks.Files.RemoveAll(path.Join(machine.DataDir, "metadata")))
		c.Begin(3)
		c.AwaitVoters(1, 2, 3)
		c.AwaitInSync("t")
		expectComparison(c, 2, "[1 2 3] [] [] []")
		c.ExpectHealth(1, "topics_untiered", "single_replicas")
		testbed.ExpectSame(t, c.Read("single", 0, 0), sent)
	})
}

func TestMetadataIsEqualAfterRecoveryAndRestore(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 200)
		c.Sleep(3 * time.Minute)
		c.Stop(1, 2, 3)
		c.Wipe(2, 3)
		testbed.Try(c.Recover(1, firn.RecoverOptions{Execute: true, Lost: []kafka.BrokerID{2, 3}})).OrFail(t)
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		expectComparison(c, 1, "[1 2 3] [] [] []")

		c.Sleep(3 * time.Minute)
		c.Stop(1, 2, 3)
		c.Wipe(1, 2, 3)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1, 2, 3)
		c.AwaitVoters(1, 2, 3)
		expectComparison(c, 1, "[1 2 3] [] [] []")
	})
}

func TestMetadataDifferenceStaysReportedWhileNodeIsDown(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.Stop(3)
		giveOtherMetadata(c, 3)
		c.Begin(3)
		expectComparison(c, 1, "[1 2 3] [] [3] [group configs]")
		c.Stop(3)
		for range 2 {
			expectComparison(c, 1, "[1 2] [3] [] []")
		}
		c.Restart(1)
		c.Begin(3)
		c.Sleep(time.Minute)
		if said := c.ExpectHealth(2, "metadata_differs"); !strings.Contains(said, "node 3 differs") {
			t.Errorf("health does not name the node: %s", said)
		}
	})
}

// atEachNode has an operator at each node do something again and again, until stop is called.
func atEachNode(c *testbed.Cluster, pause time.Duration, do func(o *testbed.Operator)) (stop func()) {
	var working sync.WaitGroup
	var stopped atomic.Bool
	for _, id := range c.Running() {
		o := c.Operator(id)
		working.Go(func() {
			for ; !stopped.Load(); time.Sleep(pause) {
				do(o)
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		working.Wait()
	}
	c.Cleanup(stop)
	return stop
}

// Whenever a node answers during a rolling restart, it lists all partitions, also those without a leader.
func TestMetadataListsAllPartitionsDuringRollingRestart(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.CreateReplicated("three", 6)
		c.CreateTopic("one", 6, nil)
		var leaderless atomic.Int64
		stop := atEachNode(c, 20*time.Millisecond, func(o *testbed.Operator) {
			for _, name := range []string{"one", "three"} {
				answer, err := testbed.Ask[*kmsg.MetadataResponse](o, testbed.MetadataByName(name, [16]byte{}, 0))
				if err != nil {
					return // it does not run
				}
				if topic := answer.Topics[0]; topic.ErrorCode != 0 || len(topic.Partitions) != 6 {
					t.Errorf("node %d tells of %s: %+v", o.Number, name, topic)
				}
				for _, p := range answer.Topics[0].Partitions {
					if name == "one" && p.Leader < 0 && p.ErrorCode == kerr.LeaderNotAvailable.Code {
						leaderless.Add(1)
					} else if p.Leader < 0 || p.ErrorCode != 0 {
						t.Errorf("node %d tells of %s: %+v", o.Number, name, p)
					}
				}
			}
		})
		for _, id := range c.Running() {
			c.Stop(id)
			c.Sleep(time.Second)
			c.Begin(id)
			c.AwaitInSync("three")
		}
		stop()
		if leaderless.Load() == 0 {
			t.Error("no partition was seen without a leader")
		}
	})
}

// TestMetadataAlwaysListsAllPartitions polls through restarts and crashes of the broker.
func TestMetadataAlwaysListsAllPartitions(t *testing.T) {
	testbed.InScenario(t, 10, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 3, nil)
		ctx, stop := context.WithCancel(s.T.Context())
		done, answers := make(chan struct{}), 0
		client := s.Client(kgo.RequestRetries(0), kgo.RetryTimeout(time.Second))
		go func() {
			defer close(done)
			req := kmsg.NewPtrMetadataRequest()
			topic := kmsg.NewMetadataRequestTopic()
			topic.Topic = kmsg.StringPtr("events")
			req.Topics = append(req.Topics, topic)
			for ctx.Err() == nil {
				if resp, err := req.RequestWith(ctx, client); err == nil {
					answers++
					if topic := resp.Topics[0]; topic.ErrorCode != 0 || len(topic.Partitions) != 3 {
						t.Errorf("answer %d: %+v", answers, topic)
					}
				}
				time.Sleep(20 * time.Millisecond)
			}
		}()
		for i := range 6 {
			s.Sleep(2 * time.Second)
			if i%2 == 0 {
				s.Restart()
			} else {
				s.Crash(testbed.LoseAnything)
			}
		}
		s.Sleep(2 * time.Second)
		stop()
		<-done
		if answers < 100 {
			t.Errorf("only %d answers", answers)
		}
	})
}
