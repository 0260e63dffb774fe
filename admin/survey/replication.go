package survey

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/broker/fetcher"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
)

// followers returns an entry for each broker that has stalled or out-of-sync replicas of the partitions that this
// broker leads.
func (w *Watch) followers() (list []health.Follower) {
	followers, stalled := map[kafka.BrokerID]health.Follower{}, map[kafka.BrokerID]troubles{}
	for _, partition := range w.Replicas.Partitions() {
		for _, lag := range partition.FollowerLags() {
			sum := followers[lag.Follower]
			switch {
			case lag.InSync && (lag.Records == 0 || lag.Idle < health.StalledAfter):
				continue
			case lag.InSync:
				if stalled[lag.Follower] == nil {
					stalled[lag.Follower] = troubles{}
				}
				stalled[lag.Follower].add(
					health.Trouble{Name: partition.TopicPartition().Topic, Amount: lag.Records, For: lag.Idle})
			case lag.CaughtUp:
				sum.Waiting++
			default:
				sum.Behind++
				if sum.Behind == 1 || lag.Idle < sum.Idle {
					sum.Idle = lag.Idle
				}
			}
			followers[lag.Follower] = sum
		}
	}
	for _, id := range slices.Sorted(maps.Keys(followers)) {
		follower := followers[id]
		follower.Broker, follower.Stalled = id, stalled[id].list()
		list = append(list, follower)
	}
	return list
}

// fetchFailures returns this broker's persistent fetch failures as a follower, grouped by leader and cause.
func (w *Watch) fetchFailures() (list []health.FetchFailure) {
	type key struct {
		leader kafka.BrokerID
		cause  health.FetchCause
	}
	sums := map[key]troubles{}
	for _, failure := range w.Fetcher.Failures(health.StalledAfter) {
		at := key{failure.Leader, fetchCause(failure)}
		if sums[at] == nil {
			sums[at] = troubles{}
		}
		sums[at].add(health.Trouble{Name: failure.Partition.Topic, For: failure.For, Reason: reasonOf(failure.Err)})
	}
	for at, sum := range sums {
		list = append(list, health.FetchFailure{Leader: at.leader, Cause: at.cause, Troubles: sum.list()})
	}
	slices.SortFunc(list, func(a, b health.FetchFailure) int {
		return cmp.Or(cmp.Compare(a.Leader, b.Leader), cmp.Compare(a.Cause, b.Cause))
	})
	return list
}

func fetchCause(failure fetcher.Failure) health.FetchCause {
	switch {
	case errors.Is(failure.Err, rpc.ErrWrongBroker):
		return health.WrongBroker
	case errors.Is(failure.Err, kafka.TopicAuthorizationFailed), errors.Is(failure.Err, kafka.ClusterAuthorizationFailed):
		return health.Unauthorized
	case failure.Partition.Topic == "":
		return health.Unreachable
	}
	return health.PartitionError
}

// reasonOf returns the text of an error. For a file system error it omits the path, which may reveal a topic name.
func reasonOf(err error) string { return cmp.Or(systemReason(err), err.Error()) }
