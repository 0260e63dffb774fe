package cluster

import (
	"bytes"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type replicaState = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// threeNodes is a quorum of which node 2 has not started yet.
func threeNodes() *kmsg.DescribeQuorumResponse {
	listening := func(id int32, host string) kmsg.DescribeQuorumResponseNode {
		return kmsg.DescribeQuorumResponseNode{NodeID: id, Listeners: []kmsg.DescribeQuorumResponseNodeListener{
			{Name: "CONTROLLER", Host: host, Port: 9093},
		}}
	}
	return &kmsg.DescribeQuorumResponse{
		Topics: []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{
			LeaderID: 1, LeaderEpoch: 4, HighWatermark: 100,
			CurrentVoters: []replicaState{
				{ReplicaID: 1, ReplicaDirectoryID: [16]byte{1}, LogEndOffset: 100, LastFetchTimestamp: 60_000,
					LastCaughtUpTimestamp: 60_000},
				{ReplicaID: 3, ReplicaDirectoryID: [16]byte{3}, LogEndOffset: 90, LastFetchTimestamp: 59_000,
					LastCaughtUpTimestamp: 30_000},
			},
			Observers: []replicaState{
				{ReplicaID: 2, LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1},
				{ReplicaID: 7, ReplicaDirectoryID: [16]byte{7}, LogEndOffset: 100, LastFetchTimestamp: 60_500,
					LastCaughtUpTimestamp: 60_000},
			},
		}}}},
		Nodes: []kmsg.DescribeQuorumResponseNode{listening(1, "n1"), listening(2, "n2"), listening(3, "n3")},
	}
}

func TestStatusShowsEachNode(t *testing.T) {
	quorum := threeNodes()
	for _, test := range []struct {
		leader int32
		want   string
	}{
		{1, `Cluster abc: leader is node 1, epoch 4

NODE  ROLE      LAG  LAST FETCH  CAUGHT UP  ADDRESS  DIRECTORY
1     leader    0    0s ago      0s ago     n1:9093  AQAAAAAAAAAAAAAAAAAAAA
3     voter     10   1s ago      30s ago    n3:9093  AwAAAAAAAAAAAAAAAAAAAA
2     joining   -    -           -          n2:9093  -
7     observer  0    0s ago      0s ago     -        BwAAAAAAAAAAAAAAAAAAAA
`},
		{-1, `Cluster abc: no leader, epoch 4

NODE  ROLE      LAG  LAST FETCH  CAUGHT UP  ADDRESS  DIRECTORY
1     voter     -    0s ago      0s ago     n1:9093  AQAAAAAAAAAAAAAAAAAAAA
3     voter     -    1s ago      30s ago    n3:9093  AwAAAAAAAAAAAAAAAAAAAA
2     joining   -    -           -          n2:9093  -
7     observer  -    0s ago      0s ago     -        BwAAAAAAAAAAAAAAAAAAAA
`},
	} {
		quorum.Topics[0].Partitions[0].LeaderID = test.leader
		var out bytes.Buffer
		if err := newStatus("abc", quorum, time.UnixMilli(60_000)).WriteText(&out); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(test.want, out.String()); diff != "" {
			t.Errorf("with the leader %d (-want +got):\n%s", test.leader, diff)
		}
	}
}

func TestVotersAreNamedByIDAndAddress(t *testing.T) {
	request, err := parseVoter("4@[::1]:9093")
	if err != nil || request.VoterID != 4 || request.AckWhenCommitted || request.Listeners[0].Host != "::1" ||
		request.Listeners[0].Port != 9093 {
		t.Errorf("%+v, %v", request, err)
	}
	for _, text := range []string{"", "4", "4@n4", "4@:9093", "4@n4:0", "4@n4:99999", "-1@n4:9093", "x@n4:9093", "n4:9093"} {
		if _, err := parseVoter(text); err == nil {
			t.Errorf("%q names a voter", text)
		}
	}
}
