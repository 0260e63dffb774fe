package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
)

// right is the permission that a caller needs before an API's handler runs.
type right struct {
	// onCluster lists ACL operations on the cluster, any one of which suffices. A denial reports the last operation in the
	// list.
	onCluster []access.Operation
	// open is true if the handler runs without a prior check. It then does any authorization itself.
	open bool
}

// rights returns the required permission for each API key. Callers that are subject to ACLs are denied any API without
// an entry.
func rights() map[int16]right {
	table := map[int16]right{}
	set := func(needed right, keys ...int16) {
		for _, key := range keys {
			table[key] = needed
		}
	}
	cluster := func(anyOf ...access.Operation) right { return right{onCluster: anyOf} }

	// These APIs need no permission. Delegation token requests are always rejected.
	set(right{open: true}, wire.KeyApiVersions, wire.KeySASLHandshake, wire.KeySASLAuthenticate,
		wire.KeyCreateDelegationToken, wire.KeyRenewDelegationToken, wire.KeyExpireDelegationToken,
		wire.KeyDescribeDelegationToken)
	// These handlers authorize each topic, group or transactional id themselves.
	set(right{open: true}, wire.KeyProduce, wire.KeyFetch, wire.KeyListOffsets, wire.KeyOffsetForLeaderEpoch,
		wire.KeyShareFetch, wire.KeyShareAcknowledge,
		wire.KeyMetadata, wire.KeyDescribeTopicPartitions, wire.KeyDescribeCluster, wire.KeyDescribeProducers,
		wire.KeyCreateTopics, wire.KeyDeleteTopics, wire.KeyCreatePartitions, wire.KeyDeleteRecords,
		wire.KeyDescribeConfigs, wire.KeyAlterConfigs, wire.KeyIncrementalAlterConfigs,
		wire.KeyFindCoordinator, wire.KeyOffsetCommit, wire.KeyOffsetFetch, wire.KeyOffsetDelete,
		wire.KeyStreamsGroupHeartbeat, wire.KeyStreamsGroupDescribe, wire.KeyUpdateTopologyDescription,
		wire.KeyJoinGroup, wire.KeySyncGroup, wire.KeyHeartbeat, wire.KeyLeaveGroup, wire.KeyConsumerGroupHeartbeat,
		wire.KeyDescribeGroups, wire.KeyConsumerGroupDescribe, wire.KeyListGroups, wire.KeyDeleteGroups,
		wire.KeyInitProducerID, wire.KeyAddPartitionsToTxn, wire.KeyAddOffsetsToTxn, wire.KeyTxnOffsetCommit,
		wire.KeyEndTxn, wire.KeyDescribeTransactions, wire.KeyListTransactions)
	set(cluster(access.Describe), wire.KeyDescribeQuorum, wire.KeyListPartitionReassignments, wire.KeyDescribeACLs,
		wire.KeyDescribeUserSCRAMCredentials)
	set(cluster(access.Alter), wire.KeyAlterPartitionAssignments, wire.KeyAlterReplicaLogDirs, wire.KeyElectLeaders,
		wire.KeyUnregisterBroker, wire.KeyUpdateFeatures, wire.KeyAddRaftVoter, wire.KeyRemoveRaftVoter,
		wire.KeyCreateACLs, wire.KeyDeleteACLs, wire.KeyAlterUserSCRAMCredentials, wire.KeyUnregisterController)
	set(right{open: true}, wire.KeyShareGroupHeartbeat, wire.KeyShareGroupDescribe, wire.KeyDescribeShareGroupOffsets,
		wire.KeyAlterShareGroupOffsets, wire.KeyDeleteShareGroupOffsets) // their handlers check groups and topics
	set(cluster(access.ClusterAction), wire.KeyInitializeShareGroupState, wire.KeyReadShareGroupState,
		wire.KeyWriteShareGroupState, wire.KeyDeleteShareGroupState, wire.KeyReadShareGroupStateSummary)
	set(cluster(access.DescribeConfigs), wire.KeyDescribeClientQuotas, wire.KeyListConfigResources)
	set(cluster(access.AlterConfigs), wire.KeyAlterClientQuotas)
	set(cluster(access.Alter, access.ClusterAction), wire.KeyWriteTxnMarkers)
	// ClusterAction lets brokers query each other's replica sizes.
	set(cluster(access.ClusterAction, access.Describe), wire.KeyDescribeLogDirs)
	return table
}

// guarded wraps routes with the permission checks from rights.
func (h *Handlers) guarded(routes map[int16]route) map[int16]route {
	table := rights()
	for key, handle := range routes {
		needed := table[key]
		if needed.open {
			continue
		}
		routes[key] = func(ctx context.Context, req *wire.Request) wire.Reply {
			denied := needed.check(h.caller(req))
			if denied == nil {
				return handle(ctx, req)
			}
			return rejectEntries(denied)(ctx, req)
		}
	}
	return routes
}

func (r right) check(c caller) error {
	if c.unchecked() {
		return nil
	}
	for i, op := range r.onCluster {
		if i == len(r.onCluster)-1 {
			return c.need(op, acl.Cluster())
		}
		if c.may(op, acl.Cluster()) {
			return nil
		}
	}
	return fmt.Errorf("no permission allows this API: %w", kafka.ClusterAuthorizationFailed)
}

// configResource returns the ACL resource that protects a config resource.
func configResource(kind kmsg.ConfigResourceType, name string) access.Resource {
	switch command.ResourceType(kind) {
	case command.ResourceTopic:
		return acl.Topic(name)
	case command.ResourceGroup:
		return acl.Group(name)
	}
	return acl.Cluster()
}

// needOffsetsInTransaction checks the permissions to commit a group's offsets as a part of a transaction.
func (c caller) needOffsetsInTransaction(id, group string) error {
	if err := c.need(access.Write, acl.TransactionalID(id)); err != nil {
		return err
	}
	return c.need(access.Read, acl.Group(group))
}
