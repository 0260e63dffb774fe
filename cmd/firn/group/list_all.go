package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// failoverTimeout is how long an incomplete listing of groups is retried, every failoverBackoff. It is longer than a
	// failover takes with the default broker.session.timeout.ms.
	failoverTimeout = 15 * time.Second
	failoverBackoff = 500 * time.Millisecond
)

// listing holds the groups of the brokers that responded.
type listing struct {
	groups   map[string]listedGroup
	answered int   // number of brokers that responded
	gap      error // why groups may be missing
	lasts    bool  // true if retrying would not make the listing complete
}

// listAll lists the groups of all brokers, sorted by name. It retries an incomplete listing for up to failoverTimeout,
// unless retrying cannot help. If the listing stays incomplete, it returns an error, together with the groups of any
// brokers that responded.
func listAll(client *cli.Session, types, states []string) (*groupList, error) {
	for begun := time.Now(); ; {
		found := listOnce(client, types, states)
		if found.gap != nil && !found.lasts && time.Since(begun) < failoverTimeout {
			select {
			case <-client.Ctx.Done():
				return nil, context.Cause(client.Ctx)
			case <-time.After(failoverBackoff):
				continue
			}
		}
		if found.answered == 0 && found.gap != nil {
			return nil, fmt.Errorf("list groups: %w", found.gap)
		}
		list := &groupList{Groups: []listedGroup{}, Notes: []string{}}
		for _, name := range cli.SortedKeys(found.groups) {
			list.Groups = append(list.Groups, found.groups[name])
		}
		if found.gap != nil {
			err := fmt.Errorf("groups may be missing: %w", found.gap)
			list.Notes = append(list.Notes, err.Error())
			return list, cli.Partial(err)
		}
		return list, nil
	}
}

// listOnce sends ListGroups to all brokers in parallel. The list is complete if all brokers respond and agree on the
// coordinators, and every partition of __consumer_offsets keeps its leader throughout.
func listOnce(client *cli.Session, types, states []string) listing {
	before, err := offsetsTopicMetadata(client)
	if err != nil {
		return listing{gap: err, lasts: true}
	}
	found := listing{groups: map[string]listedGroup{}}
	var asking sync.WaitGroup
	var mu sync.Mutex // guards found
	for _, broker := range before.Brokers {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(client.Ctx, cli.BrokerTimeout)
			defer cancel()
			request := kmsg.NewPtrListGroupsRequest()
			request.TypesFilter, request.StatesFilter = types, states
			response, err := request.RequestWith(ctx, client.Broker(int(broker.NodeID)))
			outdated := err == nil && len(before.Brokers) > 1 && !agrees(ctx, client.Broker(int(broker.NodeID)), before)
			mu.Lock()
			defer mu.Unlock()
			found.add(broker.NodeID, response, err)
			if outdated {
				found.gap = cmp.Or(found.gap, fmt.Errorf("broker %d has different metadata about the coordinators; see `firn "+
					"cluster health`", broker.NodeID))
			}
		})
	}
	asking.Wait()
	if found.gap != nil {
		return found
	}
	switch after, err := offsetsTopicMetadata(client); {
	case err != nil:
		found.gap = err
	case !slices.Equal(leaders(before), leaders(after)):
		found.gap = errors.New("the coordinators keep changing; try again")
	case slices.Contains(leaders(after), -1):
		found.lasts, found.gap = true, fmt.Errorf("a partition of %s has no leader; see `firn cluster health`",
			kafka.GroupMetadataTopic)
	case after.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code:
		found.lasts, found.gap = true, downBroker(client)
	}
	return found
}

func (l *listing) add(broker int32, response *kmsg.ListGroupsResponse, err error) {
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
		l.lasts = l.lasts || err != nil && !kerr.IsRetriable(err)
	}
	if err != nil {
		l.gap = cmp.Or(l.gap, fmt.Errorf("broker %d failed to list its groups: %w", broker, err))
		return
	}
	l.answered++
	for _, group := range response.Groups {
		l.groups[group.Group] = listedGroup{
			Group: group.Group, Type: group.GroupType, Protocol: group.ProtocolType, State: group.GroupState,
			Coordinator: broker,
		}
	}
}

// offsetsTopicMetadata returns the metadata of the brokers and of __consumer_offsets.
func offsetsTopicMetadata(client *cli.Session) (*kmsg.MetadataResponse, error) {
	response, err := client.AskSeeds(offsetsTopicRequest())
	if err != nil {
		return nil, err
	}
	metadata := response.(*kmsg.MetadataResponse)
	return metadata, cli.RequireInResponse(len(metadata.Topics) == 1)
}

func offsetsTopicRequest() *kmsg.MetadataRequest {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(kafka.GroupMetadataTopic)}}
	return request
}

// agrees reports whether a broker's metadata has the same group coordinators as known. A broker that has not yet
// learned that it is a coordinator omits those groups without an error.
func agrees(ctx context.Context, broker kmsg.Requestor, known *kmsg.MetadataResponse) bool {
	own, err := offsetsTopicRequest().RequestWith(ctx, broker)
	return err == nil && len(own.Topics) == 1 && slices.Equal(leaders(own), leaders(known))
}

// leaders returns the leader of each partition of __consumer_offsets, or −1 where there is none.
func leaders(metadata *kmsg.MetadataResponse) (ids []int32) {
	partitions := slices.Clone(metadata.Topics[0].Partitions)
	slices.SortFunc(partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	for i := range partitions {
		ids = append(ids, partitions[i].Leader)
	}
	return ids
}

// downBroker returns an error if DescribeCluster reports a fenced broker, because its groups may be missing from a
// listing. It is the fallback for users who are not authorized to describe __consumer_offsets.
func downBroker(client *cli.Session) error {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	if response, err := client.AskSeeds(request); err == nil {
		for _, broker := range response.(*kmsg.DescribeClusterResponse).Brokers {
			if broker.IsFenced {
				return fmt.Errorf("broker %d is down, and checking whether others have taken over requires Describe on the "+
					"topic %s", broker.NodeID, kafka.GroupMetadataTopic)
			}
		}
	}
	return nil
}
