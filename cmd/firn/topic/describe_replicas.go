package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

const (
	// optionalTimeout is the timeout for requests whose results a command can do without, such as follower offsets and
	// topic sizes.
	optionalTimeout = 3 * time.Second
	// debuggingReplica is the replica id that makes ListOffsets return a replica's own offsets, even on a follower.
	debuggingReplica = -2
	latestTimestamp  = -1
	// stalledAfter is how long an in-sync follower must lag before `topic describe` prints a note.
	stalledAfter = 5 * time.Second
)

// followerDescription describes a follower replica. A nil field was not reported.
type followerDescription struct {
	Broker int32  `json:"broker"`
	InSync bool   `json:"in_sync"`
	End    *int64 `json:"log_end_offset"`
	Lag    *int64 `json:"lag"` // offsets behind the leader
	// LagMs is the time since the follower was last caught up.
	LagMs *int64 `json:"lag_ms"`
}

type replicaKey struct {
	topic             string
	partition, broker int32
}

// replicaFacts holds the replication state of some topics: the leaders' reports, the followers' log end offsets, and
// the running reassignments.
type replicaFacts struct {
	leaders leaderFacts
	ends    map[replicaKey]int64
	// Running reassignments; empty if they could not be listed, as without the Describe permission on the cluster.
	moves kadm.ListPartitionReassignmentsResponses
}

// askReplicas fetches the followers' log end offsets and the running reassignments in parallel. Call it after listing
// the leaders' end offsets, so that records arriving in between do not count as lag.
func askReplicas(brokers *brokerStates, topics kadm.TopicDetails, leaders *leaderFacts) replicaFacts {
	client := brokers.client
	ctx, cancel := context.WithTimeout(client.Ctx, optionalTimeout)
	defer cancel()
	followed, replicated := map[int32]kadm.TopicsSet{}, false
	topics.EachPartition(func(p kadm.PartitionDetail) {
		replicated = replicated || len(p.Replicas) > 1
		for _, broker := range p.Replicas {
			if set := followed[broker]; broker != p.Leader && !slices.Contains(p.OfflineReplicas, broker) {
				set.Add(p.Topic, p.Partition)
				followed[broker] = set
			}
		}
	})
	facts := replicaFacts{leaders: *leaders, ends: map[replicaKey]int64{}}
	// A partition with a single replica has no follower, and is not being reassigned.
	if !replicated && len(followed) == 0 {
		return facts
	}
	var asking sync.WaitGroup
	var mu sync.Mutex // guards facts.ends
	asking.Go(func() { facts.moves, _ = client.Admin.ListPartitionReassignments(ctx, topics.TopicsSet()) })
	for broker, partitions := range followed {
		if slices.Contains(brokers.silent, broker) {
			continue
		}
		asking.Go(func() {
			request := offsetsRequest(partitions, debuggingReplica, latestTimestamp)
			response, err := request.RequestWith(ctx, client.Broker(int(broker)))
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, topic := range response.Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode == 0 && p.Offset >= 0 {
						facts.ends[replicaKey{topic.Topic, p.Partition, broker}] = p.Offset
					}
				}
			}
		})
	}
	asking.Wait()
	return facts
}

func offsetsRequest(partitions kadm.TopicsSet, replica int32, timestamp int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = replica
	for name, numbers := range partitions {
		topic := kmsg.NewListOffsetsRequestTopic()
		topic.Topic = name
		for number := range numbers {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = number, timestamp
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

// complete adds the followers, log end offsets and running reassignments to a topic's description, with notes about
// them.
func (f replicaFacts) complete(topic *topicDescription) {
	moving := 0
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		move := f.moves[topic.Topic][p.Partition]
		p.Adding, p.Removing = emptyNotNull(move.AddingReplicas), emptyNotNull(move.RemovingReplicas)
		if len(p.Adding)+len(p.Removing) > 0 {
			moving++
		}
		p.Followers, p.LogEnd = []followerDescription{}, f.leaders.logEnds.Of(topic.Topic, p.Partition)
		for _, broker := range p.Replicas {
			if broker != p.Leader {
				p.Followers = append(p.Followers, f.follower(topic.Topic, p, broker))
			}
		}
	}
	if note := topic.stalledNote(); note != "" {
		topic.Notes = append(topic.Notes, note)
	}
	if moving > 0 {
		topic.Replicas = len(topic.Partitions[0].Replicas) - len(topic.Partitions[0].Removing)
		topic.Notes = append(topic.Notes, human.Count(moving, "partition")+" being reassigned: `firn reassign status` "+
			"shows the progress")
	}
}

// follower describes one follower. It uses the lag that the leader reports if there is one, and otherwise the
// difference between the leader's and the follower's log end offsets.
func (f replicaFacts) follower(topic string, p *partitionDescription, broker int32) followerDescription {
	follower := followerDescription{Broker: broker, InSync: slices.Contains(p.ISR, broker)}
	key := replicaKey{topic, p.Partition, broker}
	if end, told := f.ends[key]; told {
		follower.End = &end
		if leaderEnd := cmp.Or(p.LogEnd, p.End); leaderEnd != nil {
			follower.Lag = new(max(*leaderEnd-end, 0))
		}
	}
	measured, told := f.leaders.followers[key]
	if told && measured.EndOffset >= 0 {
		follower.End, follower.Lag = cmp.Or(follower.End, &measured.EndOffset), &measured.Records
	}
	if told && measured.Millis >= 0 {
		follower.LagMs = &measured.Millis
	}
	return follower
}

func (f *followerDescription) lagTime() time.Duration {
	if f.LagMs == nil {
		return 0
	}
	return time.Duration(*f.LagMs) * time.Millisecond
}

// stalledNote returns a note that counts the partitions whose high watermark is held back by an in-sync follower
// lagging for at least stalledAfter, or "" if there are none.
func (t *topicDescription) stalledNote() string {
	stalled := 0
	for i := range t.Partitions {
		if slices.ContainsFunc(t.Partitions[i].Followers, func(f followerDescription) bool {
			return f.InSync && f.lagTime() >= stalledAfter
		}) {
			stalled++
		}
	}
	if stalled == 0 {
		return ""
	}
	return human.Count(stalled, "partition") + " with in-sync replicas that lag behind the leader: acks=all and " +
		"consumers wait for them; see `firn cluster health`"
}

// lagText formats each follower's lag as BROKER:OFFSETS, or as BROKER:OFFSETS/TIME if the follower has been behind for
// a second or more.
func (p *partitionDescription) lagText() string {
	texts := make([]string, len(p.Followers))
	for i, follower := range p.Followers {
		lag := "?"
		if follower.Lag != nil {
			lag = cli.Decimal(*follower.Lag)
		}
		if lasted := follower.lagTime(); lasted >= time.Second {
			lag += "/" + lasted.Round(time.Second).String()
		}
		texts[i] = fmt.Sprintf("%d:%s", follower.Broker, lag)
	}
	return strings.Join(texts, ",")
}

// moveText lists the replicas being added (+) and removed (-).
func (p *partitionDescription) moveText() string {
	var texts []string
	for _, broker := range p.Adding {
		texts = append(texts, fmt.Sprint("+", broker))
	}
	for _, broker := range p.Removing {
		texts = append(texts, fmt.Sprint("-", broker))
	}
	return strings.Join(texts, ",")
}
