package main

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// failingOver returns a broker that first names a dead one as the coordinator of the group or transactional id "x".
func failingOver(t *testing.T) *fakeBroker {
	t.Helper()
	var listen net.ListenConfig
	dead, err := listen.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer dead.Close()
	b, port := &fakeBroker{endOffset: 7, offsetErrors: make(chan int16, 2)}, int32(dead.Addr().(*net.TCPAddr).Port)
	var lookups atomic.Int32
	var listed atomic.Bool
	b.intercept = func(response kmsg.Response) bool {
		switch r := response.(type) {
		case *kmsg.ApiVersionsResponse:
			for key, version := range map[int16]int16{2: 6, 3: 9, 9: 7, 10: 3, 15: 5, 18: 3, 42: 2, 65: 0, 66: 0} {
				r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
			}
		case *kmsg.MetadataResponse:
			b.metadata(r)
			if !listed.Load() {
				r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: 1, Host: "127.0.0.1", Port: port})
			}
		case *kmsg.FindCoordinatorResponse:
			if lookups.Add(1) == 1 {
				r.NodeID = 1
			}
		case *kmsg.ListTransactionsResponse:
			listed.Store(true)
		case *kmsg.DescribeTransactionsResponse:
			r.TransactionStates = []kmsg.DescribeTransactionsResponseTransactionState{{TransactionalID: "x", State: "Empty"}}
		case *kmsg.ConsumerGroupDescribeResponse: // it is a classic group
		case *kmsg.DescribeGroupsResponse:
			r.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "x", State: "Empty"}}
		case *kmsg.DeleteGroupsResponse:
			r.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: "x"}}
		case *kmsg.OffsetFetchResponse:
			r.Topics = []kmsg.OffsetFetchResponseTopic{
				{Topic: "t", Partitions: []kmsg.OffsetFetchResponseTopicPartition{{Offset: 2}}},
			}
		default:
			return false
		}
		return true
	}
	b.start(t)
	return b
}

func TestTheLagOfAGroupWaitsForTheEndOffsetOfANewLeader(t *testing.T) {
	b := failingOver(t)
	firn(t, "", "txn", "describe", "x", "-b", b.listener.Addr().String()) // ends the failover
	b.offsetErrors <- 0                                                   // for the start offset
	b.offsetErrors <- kerr.OffsetNotAvailable.Code
	if got := firn(t, "", "group", "describe", "x", "-b", b.listener.Addr().String()); !strings.Contains(got.out, "lag 5") {
		t.Errorf("printed %q, error %q", got.out, got.err)
	}
}

func TestTopicDescribeShowsAReassignmentToAnOfflineBroker(t *testing.T) {
	b := &fakeBroker{}
	b.intercept = func(response kmsg.Response) bool {
		switch r := response.(type) {
		case *kmsg.ApiVersionsResponse:
			for _, key := range []kmsg.Key{kmsg.ListPartitionReassignments, kmsg.DescribeConfigs} {
				r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16()})
			}
			return false
		case *kmsg.MetadataResponse:
			b.metadata(r)
			p := &r.Topics[0].Partitions[0]
			p.Replicas, p.ISR, p.OfflineReplicas = []int32{1, 0}, []int32{0}, []int32{1}
		case *kmsg.DescribeConfigsResponse:
			r.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "t"}}
		case *kmsg.DescribeClusterResponse:
			r.ErrorCode = kerr.UnsupportedVersion.Code
		case *kmsg.ListPartitionReassignmentsResponse:
			r.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{{
				Topic: "t", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{
					{Replicas: []int32{1, 0}, AddingReplicas: []int32{1}, RemovingReplicas: []int32{0}},
				},
			}}
		default:
			return false
		}
		return true
	}
	if got := firn(t, "", "topic", "describe", "t", "-b", b.start(t)); !strings.Contains(got.out, "+1,-0") {
		t.Errorf("printed %q, error %q", got.out, got.err)
	}
}
