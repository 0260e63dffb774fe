package simulation

import (
	"slices"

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
		e.allowUnclean(p.name.Topic, p.name.Partition)
	}
	e.requestElection(kadm.ElectLiveReplica, offline)
	return len(offline) > 0
}

func (e *episode) requestElection(how kadm.ElectLeadersHow, partitions []placement) {
	if len(partitions) == 0 {
		return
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
	_, err := operate[*kmsg.ElectLeadersResponse](e.actor, request)
	e.tracef("election of type %d for %d partitions: %v", how, len(partitions), err)
}
