package api

import (
	"github.com/firnlog/firn/broker/wire"
)

// table maps each API key to its handler. A test checks that its keys match wire's table of versions.
func (h *Handlers) table() map[int16]route {
	routes := h.guarded(h.brokerRoutes())
	for key, handle := range h.guarded(h.controllerRoutes()) {
		routes[key] = h.atController(handle)
	}
	return h.gated(routes)
}

// controllerRoutes returns the handlers of the APIs that change the cluster's metadata on the active controller. Other
// brokers forward such requests there (see atController).
func (h *Handlers) controllerRoutes() map[int16]route {
	return map[int16]route{
		wire.KeyCreateTopics:              h.createTopics,
		wire.KeyDeleteTopics:              h.deleteTopics,
		wire.KeyCreateACLs:                h.createACLs,
		wire.KeyDeleteACLs:                h.deleteACLs,
		wire.KeyIncrementalAlterConfigs:   h.incrementalAlterConfigs,
		wire.KeyCreatePartitions:          h.createPartitions,
		wire.KeyAlterConfigs:              h.alterConfigs,
		wire.KeyAlterClientQuotas:         h.alterClientQuotas,
		wire.KeyElectLeaders:              h.electLeaders,
		wire.KeyAlterPartitionAssignments: h.alterPartitionAssignments,
		wire.KeyUnregisterBroker:          h.unregisterBroker,
		wire.KeyUpdateFeatures:            h.updateFeatures,
		wire.KeyAddRaftVoter:              h.addRaftVoter,
		wire.KeyRemoveRaftVoter:           h.removeRaftVoter,
		wire.KeyUnregisterController:      h.unregisterController,
	}
}

func (h *Handlers) brokerRoutes() map[int16]route {
	return map[int16]route{
		wire.KeyProduce:                    h.produce,
		wire.KeyFetch:                      h.fetch,
		wire.KeyShareFetch:                 h.shareFetch,
		wire.KeyShareAcknowledge:           h.shareAcknowledge,
		wire.KeyListOffsets:                h.listOffsets,
		wire.KeyMetadata:                   h.metadata,
		wire.KeyFindCoordinator:            h.findCoordinator,
		wire.KeyApiVersions:                h.apiVersions,
		wire.KeyDeleteRecords:              h.deleteRecords,
		wire.KeyAddPartitionsToTxn:         h.addPartitionsToTxn,
		wire.KeyAddOffsetsToTxn:            h.addOffsetsToTxn,
		wire.KeyEndTxn:                     h.endTxn,
		wire.KeyTxnOffsetCommit:            h.txnOffsetCommit,
		wire.KeyDescribeTransactions:       h.describeTransactions,
		wire.KeyListTransactions:           h.listTransactions,
		wire.KeyInitProducerID:             h.initProducerID,
		wire.KeyOffsetForLeaderEpoch:       h.offsetForLeaderEpoch,
		wire.KeyDescribeConfigs:            h.describeConfigs,
		wire.KeyDescribeCluster:            h.describeCluster,
		wire.KeySASLHandshake:              h.saslHandshake,
		wire.KeyAlterReplicaLogDirs:        h.alterReplicaLogDirs,
		wire.KeyDescribeLogDirs:            h.describeLogDirs,
		wire.KeyListPartitionReassignments: h.listPartitionReassignments,
		wire.KeyDescribeQuorum:             h.describeQuorum,
		wire.KeyDescribeProducers:          h.describeProducers,
		wire.KeyWriteTxnMarkers:            h.writeTxnMarkers,
		wire.KeyListConfigResources:        h.listConfigResources,
		wire.KeyDescribeTopicPartitions:    h.describeTopicPartitions,
		wire.KeyOffsetCommit:               h.offsetCommit,
		wire.KeyOffsetFetch:                h.offsetFetch,
		wire.KeyStreamsGroupHeartbeat:      h.streamsGroupHeartbeat,
		wire.KeyStreamsGroupDescribe:       h.streamsGroupDescribe,
		wire.KeyUpdateTopologyDescription:  h.updateTopologyDescription,
		wire.KeyJoinGroup:                  h.joinGroup,
		wire.KeyHeartbeat:                  h.heartbeat,
		wire.KeyLeaveGroup:                 h.leaveGroup,
		wire.KeySyncGroup:                  h.syncGroup,
		wire.KeyDescribeGroups:             h.describeGroups,
		wire.KeyListGroups:                 h.listGroups,
		wire.KeyDeleteGroups:               h.deleteGroups,
		wire.KeyOffsetDelete:               h.offsetDelete,
		wire.KeyConsumerGroupHeartbeat:     h.consumerGroupHeartbeat,
		wire.KeyConsumerGroupDescribe:      h.consumerGroupDescribe,

		wire.KeyShareGroupHeartbeat:        h.shareGroupHeartbeat,
		wire.KeyShareGroupDescribe:         h.shareGroupDescribe,
		wire.KeyInitializeShareGroupState:  h.unusedShareGroupState,
		wire.KeyReadShareGroupState:        h.readShareGroupState,
		wire.KeyWriteShareGroupState:       h.writeShareGroupState,
		wire.KeyDeleteShareGroupState:      h.unusedShareGroupState,
		wire.KeyReadShareGroupStateSummary: h.unusedShareGroupState,
		wire.KeyDescribeShareGroupOffsets:  h.describeShareGroupOffsets,
		wire.KeyAlterShareGroupOffsets:     h.alterShareGroupOffsets,
		wire.KeyDeleteShareGroupOffsets:    h.deleteShareGroupOffsets,

		wire.KeyDescribeACLs:                 h.describeACLs,
		wire.KeySASLAuthenticate:             h.saslAuthenticate,
		wire.KeyCreateDelegationToken:        h.createDelegationToken,
		wire.KeyRenewDelegationToken:         h.renewDelegationToken,
		wire.KeyExpireDelegationToken:        h.expireDelegationToken,
		wire.KeyDescribeDelegationToken:      h.describeDelegationToken,
		wire.KeyDescribeClientQuotas:         h.describeClientQuotas,
		wire.KeyDescribeUserSCRAMCredentials: h.describeUserSCRAMCredentials,
		wire.KeyAlterUserSCRAMCredentials:    h.alterUserSCRAMCredentials,
	}
}
