package topic

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/tagged"
)

const (
	consumerReplica = -1
	// ListOffsets is retried, because a broker that has just become the leader briefly rejects requests.
	leaderRetries, leaderBackoff = 5, 200 * time.Millisecond
)

// leaderFacts holds the offsets and follower lag that leaders report for their partitions.
type leaderFacts struct {
	offsets   cli.TopicOffsets
	logEnds   cli.ListedOffsets // including uncommitted records
	followers map[replicaKey]tagged.Follower
}

// askLeaders lists the offsets of all partitions whose leader is responding. It queries each leader separately and in
// parallel, so that one failed broker does not affect the results of the rest.
func askLeaders(brokers *brokerStates, topics kadm.TopicDetails) *leaderFacts {
	ctx, cancel := context.WithTimeout(brokers.client.Ctx, 2*cli.BrokerTimeout)
	defer cancel()
	led := map[int32]kadm.TopicsSet{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if set := led[p.Leader]; p.Leader >= 0 && !slices.Contains(brokers.silent, p.Leader) {
			set.Add(p.Topic, p.Partition)
			led[p.Leader] = set
		}
	})
	f := &leaderFacts{followers: map[replicaKey]tagged.Follower{}}
	var asking sync.WaitGroup
	var mu sync.Mutex // guards f
	for leader, partitions := range led {
		asking.Go(func() {
			version := int16(0)
			for _, query := range []struct {
				into      *cli.ListedOffsets
				replica   int32
				timestamp int64
				since     int16 // minimum ListOffsets version for this special timestamp
			}{
				{&f.offsets.Start, consumerReplica, -2, 0},
				{&f.offsets.End, consumerReplica, latestTimestamp, 0},
				{&f.offsets.LocalStart, consumerReplica, -4, cli.LocalStartSinceVersion},
				{&f.offsets.LastTiered, consumerReplica, -5, cli.LastTieredSinceVersion},
				{&f.logEnds, debuggingReplica, latestTimestamp, 0},
			} {
				if version < query.since {
					continue
				}
				request := offsetsRequest(partitions, query.replica, query.timestamp)
				if query.replica == debuggingReplica {
					tagged.Ask(&request.UnknownTags)
				}
				response, err := listOffsets(ctx, brokers.client.Broker(int(leader)), request, query.into == &f.offsets.Start)
				if err != nil {
					return
				}
				version = response.Version
				mu.Lock()
				f.add(query.into, response)
				mu.Unlock()
			}
		})
	}
	asking.Wait()
	return f
}

// listOffsets sends request to leader. If retry is set, it retries up to leaderRetries times while any partition has a
// retriable error.
func listOffsets(ctx context.Context, leader kmsg.Requestor, request *kmsg.ListOffsetsRequest, retry bool) (
	*kmsg.ListOffsetsResponse, error,
) {
	for attempt := 0; ; attempt++ {
		response, err := request.RequestWith(ctx, leader)
		if err != nil || !retry || attempt == leaderRetries || !hasRetriableError(response) {
			return response, err
		}
		select {
		case <-ctx.Done():
			return response, nil
		case <-time.After(leaderBackoff):
		}
	}
}

func hasRetriableError(response *kmsg.ListOffsetsResponse) bool {
	return slices.ContainsFunc(response.Topics, func(topic kmsg.ListOffsetsResponseTopic) bool {
		return slices.ContainsFunc(topic.Partitions, func(p kmsg.ListOffsetsResponseTopicPartition) bool {
			return kerr.IsRetriable(kerr.ErrorForCode(p.ErrorCode))
		})
	})
}

func (f *leaderFacts) add(into *cli.ListedOffsets, response *kmsg.ListOffsetsResponse) {
	if *into == nil {
		*into = cli.ListedOffsets{}
	}
	for _, topic := range response.Topics {
		if (*into)[topic.Topic] == nil {
			(*into)[topic.Topic] = map[int32]kadm.ListedOffset{}
		}
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			(*into)[topic.Topic][p.Partition] = kadm.ListedOffset{Offset: p.Offset, Err: kerr.ErrorForCode(p.ErrorCode)}
			for _, follower := range tagged.FollowersIn(p) {
				f.followers[replicaKey{topic.Topic, p.Partition, follower.Broker}] = follower
			}
		}
	}
}
