package topic

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/tagged"
)

// brokerStates records which brokers respond to `topic describe`, and which have stale metadata. Brokers must be
// probed, because a broker that is down stays in the metadata until the controller fences it, or indefinitely if there
// is no controller.
type brokerStates struct {
	client     *cli.Session
	responding []int32                 // ids of the brokers that answered the probe, sorted
	silent     []int32                 // listed in the metadata, and not responding
	stale      map[int32]time.Duration // metadata age of brokers that have lost the controller

	sources map[string]*view.TopicSource // the source of each attached topic
	links   map[string]string            // the link name of each linked topic
}

// probeBrokers contacts all brokers in parallel to find out which respond and which have stale metadata.
func probeBrokers(client *cli.Session, brokers []kmsg.MetadataResponseBroker) *brokerStates {
	ctx, cancel := context.WithTimeout(client.Ctx, cli.BrokerTimeout)
	defer cancel()
	states := &brokerStates{client: client, stale: map[int32]time.Duration{}}
	var probing sync.WaitGroup
	var mu sync.Mutex // guards states
	for _, broker := range brokers {
		probing.Go(func() {
			age, err := probeBroker(ctx, client.Broker(int(broker.NodeID)))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				states.silent = append(states.silent, broker.NodeID)
				return
			}
			states.responding = append(states.responding, broker.NodeID)
			if age > 0 {
				states.stale[broker.NodeID] = age
			}
		})
	}
	probing.Wait()
	slices.Sort(states.responding)
	slices.Sort(states.silent)
	return states
}

// probeBroker checks that a broker responds, and returns the age of its metadata. The age is 0 if the metadata is
// current or the broker does not report an age.
func probeBroker(ctx context.Context, broker kmsg.Requestor) (time.Duration, error) {
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = []kmsg.MetadataRequestTopic{}
	if _, err := broker.Request(ctx, metadata); err != nil {
		return 0, err
	}
	request := kmsg.NewPtrDescribeClusterRequest()
	tagged.Ask(&request.UnknownTags)
	var status tagged.Status
	if response, err := request.RequestWith(ctx, broker); err == nil { // older Kafka brokers lack this API
		status, _ = tagged.StatusIn(response)
	}
	return status.MetadataAge, nil
}

// request sends a request that is served from a broker's metadata. It uses the bootstrap brokers or, if some brokers
// have lost contact with the controller, a broker whose metadata is current.
func (b *brokerStates) request(request kmsg.Request) (kmsg.Response, error) {
	current := slices.IndexFunc(b.responding, func(id int32) bool { return b.stale[id] == 0 })
	if len(b.stale) == 0 || current < 0 {
		return b.client.AskSeeds(request)
	}
	return b.client.Broker(int(b.responding[current])).RetriableRequest(b.client.Ctx, request)
}

// notes returns a note for each unresponsive broker that hosts a replica of the topic, and for each broker with stale
// metadata.
func (b *brokerStates) notes(topic *topicDescription) (notes []string) {
	for _, id := range b.silent {
		led, followed := 0, 0
		for i := range topic.Partitions {
			if p := &topic.Partitions[i]; p.Leader == id {
				led++
			} else if slices.Contains(p.Replicas, id) {
				followed++
			}
		}
		if led > 0 {
			notes = append(notes, fmt.Sprintf("broker %d is not responding: the offsets and lag of %s that it leads are "+
				"missing", id, human.Count(led, "partition")))
		} else if followed > 0 {
			notes = append(notes, fmt.Sprintf("broker %d is not responding: it is a follower of %s", id,
				human.Count(followed, "partition")))
		}
	}
	for _, id := range b.responding {
		if age := b.stale[id]; age > 0 {
			consequence := "its clients may get stale leaders"
			if len(b.stale) == len(b.responding) {
				consequence = "the leaders and ISRs shown may be out of date"
			}
			notes = append(notes, fmt.Sprintf("broker %d has had no contact with the controller for %v: %s; see `firn "+
				"cluster health`", id, age.Round(time.Second), consequence))
		}
	}
	return notes
}

// topicMetadata probes the brokers, and returns their states and the metadata of the named topics. It prefers a broker
// whose metadata is not stale.
func topicMetadata(client *cli.Session, names []string) (kadm.TopicDetails, *brokerStates, error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	tagged.Ask(&request.UnknownTags)
	response, err := client.AskSeeds(request)
	if err != nil {
		return nil, nil, err
	}
	states := probeBrokers(client, response.(*kmsg.MetadataResponse).Brokers)
	if len(states.stale) > 0 {
		if response, err = states.request(request); err != nil {
			return nil, nil, err
		}
	}
	topics := kadm.TopicDetails{}
	states.sources, states.links = map[string]*view.TopicSource{}, map[string]string{}
	for _, topic := range response.(*kmsg.MetadataResponse).Topics {
		if topic.Topic == nil {
			continue
		}
		detail := kadm.TopicDetail{
			Topic: *topic.Topic, ID: topic.TopicID, IsInternal: topic.IsInternal, Partitions: kadm.PartitionDetails{},
			Err: kerr.ErrorForCode(topic.ErrorCode),
		}
		for _, p := range topic.Partitions {
			detail.Partitions[p.Partition] = kadm.PartitionDetail{
				Topic: detail.Topic, Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas,
				ISR: p.ISR, OfflineReplicas: p.OfflineReplicas, Err: kerr.ErrorForCode(p.ErrorCode),
			}
		}
		topics[detail.Topic] = detail
		states.links[detail.Topic] = tagged.LinkIn(&topic)
		if source, found := tagged.SourceIn(&topic); found {
			states.sources[detail.Topic] = &view.TopicSource{Cluster: source.Cluster.Hex(), Topic: source.Topic}
		}
	}
	return topics, states, nil
}

// topicConfigs returns the settings of topics. A topic's own failure is in the Err field of its result.
func (b *brokerStates) topicConfigs(names []string) (kadm.ResourceConfigs, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	response, err := b.request(request)
	if err != nil {
		return nil, err
	}
	var all kadm.ResourceConfigs
	for _, resource := range response.(*kmsg.DescribeConfigsResponse).Resources {
		one := kadm.ResourceConfig{Name: resource.ResourceName, Err: kerr.ErrorForCode(resource.ErrorCode)}
		for _, config := range resource.Configs {
			one.Configs = append(one.Configs,
				kadm.Config{Key: config.Name, Value: config.Value, Sensitive: config.IsSensitive, Source: config.Source})
		}
		all = append(all, one)
	}
	return all, nil
}
