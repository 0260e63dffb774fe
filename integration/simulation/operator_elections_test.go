//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// preferredElection asks for the preferred leader of every partition.
func preferredElection(e *episode) { e.requestElection(kadm.ElectPreferredReplica, e.placements()) }

// uncleanElection is an impatient operator, who forces an election as soon as partitions have no leader.
func uncleanElection(e *episode) {
	e.soon(func() bool { return e.electUnclean(func(p placement) bool { return !p.topic.Internal }) })
}

// electUnclean requests an unclean election for the wanted partitions that have no leader. It reports whether there
// are any.
func (e *episode) electUnclean(wanted func(placement) bool) bool {
	offline := slices.DeleteFunc(e.placements(), func(p placement) bool {
		return p.Leader != kafka.NoBroker || !wanted(p)
	})
	for _, p := range offline {
		e.allowUnclean(p.name.Topic, p.name.Partition, time.Minute)
	}
	if e.requestElection(kadm.ElectLiveReplica, offline) {
		for _, p := range offline { // the command may wait in the metadata log until the quorum is back
			e.allowUnclean(p.name.Topic, p.name.Partition, faultsTimeout)
		}
	}
	return len(offline) > 0
}

// requestElection reports whether the outcome is unknown.
func (e *episode) requestElection(how kadm.ElectLeadersHow, partitions []placement) (unknown bool) {
	if len(partitions) == 0 {
		return false
	}
	request := kmsg.NewPtrElectLeadersRequest()
	request.ElectionType, request.TimeoutMillis = int8(how), e.operatorTimeoutMs()
	for _, p := range partitions {
		if last := len(request.Topics) - 1; last < 0 || request.Topics[last].Topic != p.name.Topic {
			request.Topics = append(request.Topics, kmsg.ElectLeadersRequestTopic{Topic: p.name.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, p.name.Partition)
	}
	response, err := operate[*kmsg.ElectLeadersResponse](e.actor, request)
	e.tracef("election of type %d for %d partitions: %v", how, len(partitions), err)
	if err != nil {
		return true
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			unknown = unknown || kafka.Errno(p.ErrorCode) == kafka.RequestTimedOut
		}
	}
	return unknown || kafka.Errno(response.ErrorCode) == kafka.RequestTimedOut
}
