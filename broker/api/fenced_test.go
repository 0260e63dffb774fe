package api

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// A broker that has fallen silent is registered, and clients do not hear of it.
func TestClientsDoNotHearOfAFencedBroker(t *testing.T) {
	n := newTestNode(t, nil)
	must(n.meta.Propose(t.Context(), command.AdmitBroker{ID: 9, Replaces: -1, Fenced: true}))
	must(n.meta.Propose(t.Context(), command.CreateTopics{Topics: []command.NewTopic{{
		ID: kafka.UUID{5}, Name: "both",
		Partitions: []command.NewPartition{{
			Replicas: []kafka.BrokerID{9, testBroker}, Directories: make([]kafka.UUID, 2),
		}},
	}}}))
	metadata := ask[*kmsg.MetadataResponse](n, kmsg.NewPtrMetadataRequest(), 12)
	if len(metadata.Brokers) != 1 || metadata.Brokers[0].NodeID != int32(testBroker) {
		t.Errorf("brokers %+v", metadata.Brokers)
	}
	partition := metadata.Topics[0].Partitions[0]
	if partition.ErrorCode != int16(kafka.LeaderNotAvailable) || partition.Leader != -1 {
		t.Errorf("a partition that the fenced broker leads: %+v", partition)
	}
	if diff := cmp.Diff([]int32{9}, partition.OfflineReplicas); diff != "" {
		t.Error(diff)
	}
	for _, include := range []bool{false, true} {
		request := kmsg.NewPtrDescribeClusterRequest()
		request.EndpointType, request.IncludeFencedBrokers = endpointBrokers, include
		described := ask[*kmsg.DescribeClusterResponse](n, request, 2)
		if include != (len(described.Brokers) == 2 && described.Brokers[1].IsFenced) || len(described.Brokers) == 0 {
			t.Errorf("with fenced brokers %t: %+v", include, described.Brokers)
		}
	}
	n.createTopic("new", 4)
	for i := range 4 {
		placed, _ := n.meta.Image().Partition(kafka.TopicPartition{Topic: "new", Partition: int32(i)})
		if placed.Leader != testBroker {
			t.Errorf("partition %d is placed on broker %d", i, placed.Leader)
		}
	}
}

func TestOnlyABrokerThatIsAwayIsUnregistered(t *testing.T) {
	n := newTestNode(t, nil)
	must(n.meta.Propose(t.Context(), command.AdmitBroker{ID: 9, Replaces: -1, Fenced: true}))
	for _, test := range []struct {
		id   int32
		want kafka.Errno
	}{{int32(testBroker), kafka.InvalidRequest}, {9, kafka.None}, {9, kafka.BrokerIDNotRegistered}} {
		request := kmsg.NewPtrUnregisterBrokerRequest()
		request.BrokerID = test.id
		if answer := ask[*kmsg.UnregisterBrokerResponse](n, request, 0); answer.ErrorCode != int16(test.want) {
			t.Errorf("broker %d: %v", test.id, kafka.Errno(answer.ErrorCode))
		}
	}
}

// The settings ask for three replicas of the coordinators' topics, as Kafka's do, and there are two brokers.
func TestTheTopicsOfCoordinatorsBeginWithAReplicaOnEachOfTooFewBrokers(t *testing.T) {
	n := newTestNode(t, nil)
	must(n.meta.Propose(t.Context(), command.AdmitBroker{ID: 9, Replaces: -1}))
	topic, err := n.handlers.ensureInternalTopic(t.Context(), kafka.GroupMetadataTopic)
	if err != nil {
		t.Fatal(err)
	}
	for i := range topic.Partitions {
		if replicas := topic.Partitions[i].Replicas; len(replicas) != 2 {
			t.Errorf("partition %d has the replicas %v", i, replicas)
		}
	}
}
