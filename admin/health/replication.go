package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// StalledAfter is how long a follower may fail or make no progress before it is reported. It is longer than a failover
// takes.
const StalledAfter = 10 * time.Second

// Follower is a leader's report on one broker that replicates from it.
type Follower struct {
	Broker kafka.BrokerID
	// Stalled lists the follower's in-sync replicas that are behind and have fetched nothing for StalledAfter.
	Stalled []Trouble `json:",omitempty"`
	// Behind counts the follower's replicas that lag too much to be in the ISR. Idle is the time since any of them last
	// made progress. It is not tracked per replica, because replicas take turns catching up.
	Behind int           `json:",omitempty"`
	Idle   time.Duration `json:",omitempty"`
	// Waiting counts the follower's replicas that have caught up but are not in the ISR yet.
	Waiting int `json:",omitempty"`
}

// staleMetadata reports the nodes that have lost contact with the controller, provided that the quorum has a leader.
func (j *judge) staleMetadata() {
	if _, led := j.Quorum.Node(j.Quorum.Leader); !led {
		return
	}
	if s, first := j.nodesWith(func(r *Report) bool { return r.MetadataAge > 0 }); first != nil {
		j.find("metadata_stale", view.Warning, s,
			ids("node", s.brokers)+" {has|have} not heard from the controller for "+span(first.MetadataAge)+
				": the leaders and ISRs that {it reports|they report} may be out of date.",
			"Check that the controller can connect to the controller listener there. In the meantime, query another node.")
	}
}

// ownMetadataAge returns the age of this node's metadata as a suffix such as ", 5 minutes ago", or "" if it is current.
func (j *judge) ownMetadataAge() string {
	for i := range j.Reports {
		if report := &j.Reports[i]; report.Node == j.Node && report.MetadataAge > 0 {
			return ", " + span(report.MetadataAge) + " ago"
		}
	}
	return ""
}

func (j *judge) stalledReplication() {
	s := j.topicsWith(func(r *Report) (stalled []Trouble) {
		for _, follower := range r.Followers {
			stalled = append(stalled, follower.Stalled...)
		}
		return stalled
	})
	leaders := s.brokers
	s.brokers = nil
	j.eachFollower(func(follower *Follower) {
		if len(follower.Stalled) > 0 {
			s.addBroker(follower.Broker)
		}
	})
	advice := "The leader removes them from the ISR after `replica.lag.time.max.ms`, if it reaches the controller. " +
		"Check the network between " + ids("broker", leaders) + " and " + ids("broker", s.brokers) + ", and their disks."
	j.find("replication_stalled", view.Critical, s,
		fmt.Sprintf("%s on %s {has|have} fetched nothing from %s for %s, and {is|are} %s behind: writes with acks=all are "+
			"blocked, and consumers get no new records.",
			s.of("in-sync replica"), ids("broker", s.brokers), ids("leader", leaders),
			span(s.longest), human.Count(int(s.amount), "record")), advice)
}

func (j *judge) eachFollower(visit func(*Follower)) {
	for i := range j.Reports {
		for k := range j.Reports[i].Followers {
			visit(&j.Reports[i].Followers[k])
		}
	}
}

// catchUpAdvice returns the advice for out-of-sync replicas on running brokers. It advises waiting only if their
// leaders see progress.
func (j *judge) catchUpAdvice(s *subject) string {
	lag := "`firn topic describe " + s.topics.first("TOPIC") + "` shows their lag"
	if cause := j.replicationBlocker(s.brokers); cause != "" {
		return "They cannot catch up until the finding `" + cause + "` is fixed."
	}
	var idle, advancing subject
	waiting := 0
	j.eachFollower(func(follower *Follower) {
		switch {
		case !slices.Contains(s.brokers, follower.Broker):
		case follower.Behind > 0 && follower.Idle >= StalledAfter:
			idle.addBroker(follower.Broker)
			idle.longest = max(idle.longest, follower.Idle)
		case follower.Behind > 0:
			advancing.addBroker(follower.Broker)
		default:
			waiting += follower.Waiting
		}
	})
	switch {
	case len(idle.brokers) > 0:
		return "Replication to " + ids("broker", idle.brokers) + " has made no progress for " + span(idle.longest) +
			": check the log, the disk and the replication throttles there. " + lag + "."
	case len(advancing.brokers) == len(s.brokers) && len(s.brokers) > 0:
		return "Wait while they catch up: " + lag + ". If it grows, raise `num.replica.fetchers` or the throttle."
	case waiting > 0:
		return "They have caught up, but the controller has not added them to the ISR yet. If this persists, check the log " +
			"of " +
			ids("broker", s.brokers) + " and of the leaders."
	}
	return lag + ". If it does not shrink, check the log of " + ids("broker", s.brokers) + "."
}
