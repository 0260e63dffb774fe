package api

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// fakeQuorum is a quorum of several nodes. It notes what it is asked to change.
type fakeQuorum struct {
	state   image.Quorum
	changes []string
	err     error
}

func (q *fakeQuorum) Quorum(context.Context) (image.Quorum, error) { return q.state, nil }

func (q *fakeQuorum) AddVoter(_ context.Context, id kafka.BrokerID, address string, patience time.Duration) error {
	q.changes = append(q.changes, fmt.Sprintf("add %d at %s, wait %v", id, address, patience))
	return q.err
}

func (q *fakeQuorum) RemoveVoter(_ context.Context, id kafka.BrokerID, directory kafka.UUID) error {
	q.changes = append(q.changes, fmt.Sprintf("remove %d with %s", id, directory))
	return q.err
}

func (q *fakeQuorum) CheckLevel(string, int16) error { return q.err }

func TestDescribeQuorumOfSeveralNodes(t *testing.T) {
	n := newTestNode(t, nil)
	quorum := &fakeQuorum{state: image.Quorum{Leader: 1, Term: 4, Index: 99, Nodes: []image.QuorumNode{
		{ID: 1, Directory: kafka.UUID{1}, Address: "n1:9093", Votes: true, Wanted: true, LastIndex: 99, HeardMs: 9, CaughtUpMs: 8},
		{ID: 2, Address: "n2:9093", Wanted: true},
		{ID: 3, Directory: kafka.UUID{3}, LastIndex: 50, HeardMs: 7},
	}}}
	n.handlers.options.Quorum = quorum
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: metadataTopicName, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	resp := ask[*kmsg.DescribeQuorumResponse](n, req, 2)
	got := resp.Topics[0].Partitions[0]
	type replica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	want := kmsg.DescribeQuorumResponseTopicPartition{
		LeaderID: 1, LeaderEpoch: 4, HighWatermark: 100, ErrorMessage: new(string),
		CurrentVoters: []replica{{ReplicaID: 1, ReplicaDirectoryID: [16]byte{1}, LogEndOffset: 100, LastFetchTimestamp: 9,
			LastCaughtUpTimestamp: 8}},
		Observers: []replica{
			{ReplicaID: 2, LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1},
			{ReplicaID: 3, ReplicaDirectoryID: [16]byte{3}, LogEndOffset: 51, LastFetchTimestamp: 7, LastCaughtUpTimestamp: -1},
		},
	}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(kmsg.Tags{})); diff != "" {
		t.Errorf("the quorum (-want +got):\n%s", diff)
	}
	if len(resp.Nodes) != 2 || resp.Nodes[1].NodeID != 2 ||
		resp.Nodes[1].Listeners[0].Name != "CONTROLLER" || resp.Nodes[1].Listeners[0].Host != "n2" {
		t.Errorf("the controllers listen at %+v", resp.Nodes)
	}

	quorum.state.Leader = kafka.NoBroker
	got = ask[*kmsg.DescribeQuorumResponse](n, req, 2).Topics[0].Partitions[0]
	if kafka.Errno(got.ErrorCode) != kafka.LeaderNotAvailable || got.LeaderID != -1 || len(got.CurrentVoters) != 1 {
		t.Errorf("without a leader: %+v", got)
	}
}

func TestAddRaftVoter(t *testing.T) {
	n := newTestNode(t, nil)
	quorum := &fakeQuorum{}
	n.handlers.options.Quorum = quorum
	good := func(change func(r *kmsg.AddRaftVoterRequest)) *kmsg.AddRaftVoterRequest {
		req := kmsg.NewPtrAddRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = 5, [16]byte{7}, 3000
		req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: "n5", Port: 9093}}
		change(req)
		return req
	}
	own, other := n.meta.Image().ClusterID.String(), "other"
	for _, test := range []struct {
		name    string
		change  func(r *kmsg.AddRaftVoterRequest)
		version int16
		err     error
		code    kafka.Errno
		done    string
	}{
		{name: "as Kafka's tool", change: func(*kmsg.AddRaftVoterRequest) {}, done: "add 5 at n5:9093, wait 3s"},
		{name: "of this cluster", version: 1, done: "add 5 at n5:9093, wait 20s", change: func(r *kmsg.AddRaftVoterRequest) {
			r.ClusterID, r.TimeoutMillis = &own, 60_000
		}},
		{name: "without waiting", version: 1, done: "add 5 at n5:9093, wait 0s", change: func(r *kmsg.AddRaftVoterRequest) {
			r.AckWhenCommitted, r.VoterDirectoryID = false, [16]byte{}
		}},
		{name: "a voter twice", err: fmt.Errorf("5: %w", kafka.DuplicateVoter), code: kafka.DuplicateVoter,
			change: func(*kmsg.AddRaftVoterRequest) {}, done: "add 5 at n5:9093, wait 3s"},
		{name: "of another cluster", code: kafka.InconsistentClusterID,
			change: func(r *kmsg.AddRaftVoterRequest) { r.ClusterID = &other }},
		{name: "no directory", code: kafka.InvalidRequest,
			change: func(r *kmsg.AddRaftVoterRequest) { r.VoterDirectoryID = [16]byte{} }},
		{name: "no address", code: kafka.InvalidRequest, change: func(r *kmsg.AddRaftVoterRequest) { r.Listeners = nil }},
		{name: "no node", code: kafka.InvalidRequest, change: func(r *kmsg.AddRaftVoterRequest) { r.VoterID = -1 }},
	} {
		quorum.err, quorum.changes = test.err, nil
		resp := ask[*kmsg.AddRaftVoterResponse](n, good(test.change), test.version)
		if kafka.Errno(resp.ErrorCode) != test.code || strings.Join(quorum.changes, "; ") != test.done {
			t.Errorf("%s: %v, and %q", test.name, kafka.Errno(resp.ErrorCode), quorum.changes)
		}
	}
}

func TestRemoveRaftVoter(t *testing.T) {
	n := newTestNode(t, nil)
	quorum := &fakeQuorum{}
	n.handlers.options.Quorum = quorum
	remove := func(cluster *string) kafka.Errno {
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.ClusterID, req.VoterID, req.VoterDirectoryID = cluster, 5, [16]byte{7}
		return kafka.Errno(ask[*kmsg.RemoveRaftVoterResponse](n, req, 0).ErrorCode)
	}
	other := "other"
	if code := remove(&other); code != kafka.InconsistentClusterID || len(quorum.changes) != 0 {
		t.Errorf("of another cluster: %v, and %q", code, quorum.changes)
	}
	if code := remove(nil); code != 0 || quorum.changes[0] != "remove 5 with "+(kafka.UUID{7}).String() {
		t.Errorf("of this one: %v, and %q", code, quorum.changes)
	}
	quorum.err = fmt.Errorf("5: %w", kafka.VoterNotFound)
	if code := remove(nil); code != kafka.VoterNotFound {
		t.Errorf("a stranger: %v", code)
	}
}

// featureUpdate is one update, as v1 and later send it.
func featureUpdate(name string, level int16, kind int8) kmsg.UpdateFeaturesRequestFeatureUpdate {
	return kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: level, UpgradeType: kind}
}

func (n *testNode) updateFeatures(version int16, validate bool, updates ...kmsg.UpdateFeaturesRequestFeatureUpdate,
) *kmsg.UpdateFeaturesResponse {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates, req.ValidateOnly = updates, validate
	return ask[*kmsg.UpdateFeaturesResponse](n, req, version)
}

func TestUpdateFeaturesRefuses(t *testing.T) {
	n := newTestNode(t, nil)
	for _, test := range []struct {
		update kmsg.UpdateFeaturesRequestFeatureUpdate
		reason string // none: it is fine
	}{
		{featureUpdate("firn.version", 13, featureUpgrade), ""},
		{featureUpdate("firn.version", 12, featureUpgrade), ""},
		{featureUpdate("firn.version", 12, featureSafeDowngrade), ""},
		{featureUpdate("group.version", 1, featureUpgrade), ""},
		{featureUpdate("metadata.version", 33, featureUnsafeDowngrade), ""},
		{featureUpdate("firn.version", 13, featureSafeDowngrade), "this is an upgrade from 12"},
		{featureUpdate("firn.version", 14, featureUpgrade), "release 0.9 supports levels 0 to 13"},
		{featureUpdate("firn.version", -1, featureUpgrade), "release 0.9 supports levels 0 to 13"},
		{featureUpdate("firn.version", 13, 0), "unknown upgrade type 0"},
		{featureUpdate("firn.version", 13, 4), "unknown upgrade type 4"},
		{featureUpdate("group.version", 0, featureUnsafeDowngrade), "is fixed by the release"},
		{featureUpdate("nonsense", 1, featureUpgrade), "unknown feature"},
		{featureUpdate("nonsense", 0, featureSafeDowngrade), "unknown feature"},
	} {
		resp := n.updateFeatures(2, true, test.update)
		want, message := kafka.InvalidUpdateVersion, ""
		if test.reason == "" {
			want = kafka.None
		}
		if resp.ErrorMessage != nil {
			message = *resp.ErrorMessage
		}
		if kafka.Errno(resp.ErrorCode) != want || !strings.Contains(message, test.reason) {
			t.Errorf("%+v: %v: %s", test.update, kafka.Errno(resp.ErrorCode), message)
		}
	}
	if level := n.meta.Image().FeatureLevel("firn.version"); level != 12 {
		t.Errorf("requests that only validate have set level %d", level)
	}
}

func TestUpdateFeaturesRaisesTheLevelOnceAllBrokersKnowIt(t *testing.T) {
	n := newTestNode(t, nil)
	admit := func(id kafka.BrokerID, features ...command.FeatureRange) {
		t.Helper()
		replaces := int64(-1)
		if before, known := n.meta.Image().Broker(id); known {
			replaces = before.Epoch
		}
		must(n.meta.Propose(t.Context(), command.AdmitBroker{ID: id, Features: features, Fenced: true, Replaces: replaces}))
	}
	raise := featureUpdate("firn.version", 13, featureUpgrade)
	finalized := func() (int16, int64) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
		resp := ask[*kmsg.ApiVersionsResponse](n, req, 3)
		for _, feature := range resp.FinalizedFeatures {
			if feature.Name == "firn.version" {
				return feature.MaxVersionLevel, resp.FinalizedFeaturesEpoch
			}
		}
		return 0, resp.FinalizedFeaturesEpoch
	}
	admit(8, command.FeatureRange{Name: "firn.version", Max: 12})
	resp := n.updateFeatures(1, false, featureUpdate("group.version", 1, featureUpgrade), raise)
	if kafka.Errno(resp.ErrorCode) != kafka.InvalidUpdateVersion || !strings.Contains(*resp.ErrorMessage, "broker 8") {
		t.Errorf("broker 8 is too old: %+v", resp)
	}
	level, before := finalized()
	if level != 12 {
		t.Errorf("level %d is finalized in epoch %d", level, before)
	}
	admit(8, command.FeatureRange{Name: "firn.version", Max: 13})
	resp = n.updateFeatures(0, false, featureUpdate("firn.version", 13, 0))
	if resp.ErrorCode != 0 || len(resp.Results) != 1 || resp.Results[0].Feature != "firn.version" {
		t.Errorf("all brokers know level 13: %+v", resp)
	}
	if level, epoch := finalized(); level != 13 || epoch <= before {
		t.Errorf("level %d is finalized in epoch %d", level, epoch)
	}
	resp = n.updateFeatures(2, false, featureUpdate("firn.version", 12, featureUnsafeDowngrade))
	if kafka.Errno(resp.ErrorCode) != kafka.InvalidUpdateVersion || !strings.Contains(*resp.ErrorMessage, "would become unreadable") {
		t.Errorf("a downgrade would lose data: %+v", resp)
	}
}
