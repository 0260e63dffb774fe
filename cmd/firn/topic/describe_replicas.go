package topic

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

const (
	// extraPatience is how long a description waits for what it can do without.
	extraPatience = 3 * time.Second
	// debuggingReplica is the replica id by which a tool asks a replica about its own log, whether it leads or not.
	debuggingReplica = -2
	latestTimestamp  = -1
)

// followerDescription is a replica that does not lead. A null means that a broker did not say.
type followerDescription struct {
	Broker int32  `json:"broker"`
	InSync bool   `json:"in_sync"`
	End    *int64 `json:"log_end_offset"`
	Lag    *int64 `json:"lag"` // offsets below the end of the partition that it lacks
}

type replicaKey struct {
	topic             string
	partition, broker int32
}

// replicaFacts are what followers and the controller know of some topics.
type replicaFacts struct {
	ends  map[replicaKey]int64
	moves kadm.ListPartitionReassignmentsResponses // none for a user without Describe on the cluster
}

// askReplicas asks all followers side by side. It comes after the ends of the partitions were listed, so that records
// which arrive meanwhile do not count as lag.
func askReplicas(client *cli.Session, topics kadm.TopicDetails) replicaFacts {
	ctx, cancel := context.WithTimeout(client.Ctx, extraPatience)
	defer cancel()
	followed := map[int32]kadm.TopicsSet{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		for _, broker := range p.Replicas {
			if set := followed[broker]; broker != p.Leader && !slices.Contains(p.OfflineReplicas, broker) {
				set.Add(p.Topic, p.Partition)
				followed[broker] = set
			}
		}
	})
	facts := replicaFacts{ends: map[replicaKey]int64{}}
	if len(followed) == 0 { // a partition that moves has several replicas
		return facts
	}
	var asking sync.WaitGroup
	var mu sync.Mutex // guards facts.ends
	asking.Go(func() { facts.moves, _ = client.Admin.ListPartitionReassignments(ctx, topics.TopicsSet()) })
	for broker, partitions := range followed {
		asking.Go(func() {
			response, err := ownEndsRequest(partitions).RequestWith(ctx, client.Broker(int(broker)))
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

func ownEndsRequest(partitions kadm.TopicsSet) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = debuggingReplica
	for name, numbers := range partitions {
		topic := kmsg.NewListOffsetsRequestTopic()
		topic.Topic = name
		for number := range numbers {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = number, latestTimestamp
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

// complete adds followers and moves to a topic.
func (f replicaFacts) complete(topic *topicDescription) {
	moving := 0
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		move := f.moves[topic.Topic][p.Partition]
		p.Adding, p.Removing = emptyNotNull(move.AddingReplicas), emptyNotNull(move.RemovingReplicas)
		if len(p.Adding)+len(p.Removing) > 0 {
			moving++
		}
		p.Followers = []followerDescription{}
		for _, broker := range p.Replicas {
			if broker == p.Leader {
				continue
			}
			follower := followerDescription{Broker: broker, InSync: slices.Contains(p.ISR, broker)}
			if end, told := f.ends[replicaKey{topic.Topic, p.Partition, broker}]; told {
				follower.End = &end
				if p.End != nil {
					follower.Lag = new(max(*p.End-end, 0))
				}
			}
			p.Followers = append(p.Followers, follower)
		}
	}
	if moving > 0 {
		topic.Replicas = len(topic.Partitions[0].Replicas) - len(topic.Partitions[0].Removing)
		topic.Notes = append(topic.Notes, cli.Counted(moving, "partition")+" on the move: `firn reassign status` shows "+
			"how far")
	}
}

// lagText has the lag of each follower, as BROKER:OFFSETS.
func (p *partitionDescription) lagText() string {
	texts := make([]string, len(p.Followers))
	for i, follower := range p.Followers {
		lag := "?"
		if follower.Lag != nil {
			lag = cli.Decimal(*follower.Lag)
		}
		texts[i] = fmt.Sprintf("%d:%s", follower.Broker, lag)
	}
	return strings.Join(texts, ",")
}

// moveText names the brokers that come and those that go.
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
