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
	return routes
}

// controllerRoutes returns the handlers of the APIs that change the cluster's metadata on the active controller. Other
// brokers forward such requests there (see atController).
func (h *Handlers) controllerRoutes() map[int16]route {
	return map[int16]route{
		wire.KeyCreateTopics:              decoded(h.createTopics),
		wire.KeyDeleteTopics:              decodedNamed(h, h.deleteTopics),
		wire.KeyCreateACLs:                decoded(h.createACLs),
		wire.KeyDeleteACLs:                decoded(h.deleteACLs),
		wire.KeyIncrementalAlterConfigs:   decodedNamed(h, h.incrementalAlterConfigs),
		wire.KeyCreatePartitions:          decodedNamed(h, h.createPartitions),
		wire.KeyAlterConfigs:              decodedNamed(h, h.alterConfigs),
		wire.KeyAlterClientQuotas:         decoded(h.alterClientQuotas),
		wire.KeyElectLeaders:              decoded(h.electLeaders),
		wire.KeyAlterPartitionAssignments: decoded(h.alterPartitionAssignments),
		wire.KeyUnregisterBroker:          decoded(h.unregisterBroker),
		wire.KeyUpdateFeatures:            decoded(h.updateFeatures),
		wire.KeyAddRaftVoter:              decoded(h.addRaftVoter),
		wire.KeyRemoveRaftVoter:           decoded(h.removeRaftVoter),
		wire.KeyUnregisterController:      decoded(h.unregisterController),
	}
}

func (h *Handlers) brokerRoutes() map[int16]route {
	return map[int16]route{
		wire.KeyProduce:                    h.produce,
		wire.KeyFetch:                      h.fetch,
		wire.KeyShareFetch:                 decoded(h.shareFetch),
		wire.KeyShareAcknowledge:           decoded(h.shareAcknowledge),
		wire.KeyListOffsets:                decodedNamed(h, h.listOffsets),
		wire.KeyMetadata:                   decodedNamed(h, h.metadata),
		wire.KeyFindCoordinator:            decoded(h.findCoordinator),
		wire.KeyApiVersions:                h.apiVersions,
		wire.KeyDeleteRecords:              decodedNamed(h, h.deleteRecords),
		wire.KeyAddPartitionsToTxn:         decodedNamed(h, h.addPartitionsToTxn),
		wire.KeyAddOffsetsToTxn:            decoded(h.addOffsetsToTxn),
		wire.KeyEndTxn:                     decoded(h.endTxn),
		wire.KeyTxnOffsetCommit:            decodedNamed(h, h.txnOffsetCommit),
		wire.KeyDescribeTransactions:       decoded(h.describeTransactions),
		wire.KeyListTransactions:           decoded(h.listTransactions),
		wire.KeyInitProducerID:             decoded(h.initProducerID),
		wire.KeyOffsetForLeaderEpoch:       decodedNamed(h, h.offsetForLeaderEpoch),
		wire.KeyDescribeConfigs:            decodedNamed(h, h.describeConfigs),
		wire.KeyDescribeCluster:            decoded(h.describeCluster),
		wire.KeySASLHandshake:              decoded(h.saslHandshake),
		wire.KeyAlterReplicaLogDirs:        decoded(h.alterReplicaLogDirs),
		wire.KeyDescribeLogDirs:            decoded(h.describeLogDirs),
		wire.KeyListPartitionReassignments: decoded(h.listPartitionReassignments),
		wire.KeyDescribeQuorum:             decoded(h.describeQuorum),
		wire.KeyDescribeProducers:          decodedNamed(h, h.describeProducers),
		wire.KeyWriteTxnMarkers:            decodedNamed(h, h.writeTxnMarkers),
		wire.KeyListConfigResources:        decoded(h.listConfigResources),
		wire.KeyDescribeTopicPartitions:    decodedNamed(h, h.describeTopicPartitions),
		wire.KeyOffsetCommit:               decodedNamed(h, h.offsetCommit),
		wire.KeyOffsetFetch:                decoded(h.offsetFetch),
		wire.KeyStreamsGroupHeartbeat:      decoded(h.streamsGroupHeartbeat),
		wire.KeyStreamsGroupDescribe:       decoded(h.streamsGroupDescribe),
		wire.KeyUpdateTopologyDescription:  decoded(h.updateTopologyDescription),
		wire.KeyJoinGroup:                  decoded(h.joinGroup),
		wire.KeyHeartbeat:                  decoded(h.heartbeat),
		wire.KeyLeaveGroup:                 decoded(h.leaveGroup),
		wire.KeySyncGroup:                  decoded(h.syncGroup),
		wire.KeyDescribeGroups:             decoded(h.describeGroups),
		wire.KeyListGroups:                 decoded(h.listGroups),
		wire.KeyDeleteGroups:               decoded(h.deleteGroups),
		wire.KeyOffsetDelete:               decodedNamed(h, h.offsetDelete),
		wire.KeyConsumerGroupHeartbeat:     decoded(h.consumerGroupHeartbeat),
		wire.KeyConsumerGroupDescribe:      decoded(h.consumerGroupDescribe),

		wire.KeyShareGroupHeartbeat:        decoded(h.shareGroupHeartbeat),
		wire.KeyShareGroupDescribe:         decoded(h.shareGroupDescribe),
		wire.KeyInitializeShareGroupState:  h.unusedShareGroupState,
		wire.KeyReadShareGroupState:        decoded(h.readShareGroupState),
		wire.KeyWriteShareGroupState:       decoded(h.writeShareGroupState),
		wire.KeyDeleteShareGroupState:      h.unusedShareGroupState,
		wire.KeyReadShareGroupStateSummary: h.unusedShareGroupState,
		wire.KeyDescribeShareGroupOffsets:  decoded(h.describeShareGroupOffsets),
		wire.KeyAlterShareGroupOffsets:     decoded(h.alterShareGroupOffsets),
		wire.KeyDeleteShareGroupOffsets:    decoded(h.deleteShareGroupOffsets),

		wire.KeyDescribeACLs:                 decoded(h.describeACLs),
		wire.KeySASLAuthenticate:             decoded(h.saslAuthenticate),
		wire.KeyCreateDelegationToken:        decoded(h.createDelegationToken),
		wire.KeyRenewDelegationToken:         decoded(h.renewDelegationToken),
		wire.KeyExpireDelegationToken:        decoded(h.expireDelegationToken),
		wire.KeyDescribeDelegationToken:      decoded(h.describeDelegationToken),
		wire.KeyDescribeClientQuotas:         decoded(h.describeClientQuotas),
		wire.KeyDescribeUserSCRAMCredentials: decoded(h.describeUserSCRAMCredentials),
		wire.KeyAlterUserSCRAMCredentials:    decoded(h.alterUserSCRAMCredentials),
	}
}
