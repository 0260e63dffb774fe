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
	// takeOverPatience is longer than a cluster with the default broker.session.timeout.ms takes to replace a dead
	// broker; takeOverPause lies between two tries.
	takeOverPatience = 15 * time.Second
	takeOverPause    = 500 * time.Millisecond
)

// listing is the groups of the brokers that have answered.
type listing struct {
	groups   map[string]listedGroup
	answered int   // brokers
	gap      error // why groups may be missing
	lasts    bool  // waiting does not close the gap
}

// listAll lists the groups of all brokers, by name. If some may be missing, the others come with an error that says
// why.
func listAll(client *cli.Session, types, states []string) (*groupList, error) {
	for begun := time.Now(); ; {
		found := listOnce(client, types, states)
		if found.gap != nil && !found.lasts && time.Since(begun) < takeOverPatience {
			select {
			case <-client.Ctx.Done():
				return nil, context.Cause(client.Ctx)
			case <-time.After(takeOverPause):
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

// listOnce asks the brokers side by side. The list is whole if all answer, and each part of the topic that keeps the
// groups has had one leader meanwhile.
func listOnce(client *cli.Session, types, states []string) listing {
	before, err := journals(client)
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
			if found.add(broker.NodeID, response, err); outdated {
				found.gap = cmp.Or(found.gap, fmt.Errorf("broker %d has different metadata about the coordinators; see `firn "+
					"cluster health`", broker.NodeID))
			}
		})
	}
	asking.Wait()
	if found.gap != nil {
		return found
	}
	switch after, err := journals(client); {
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

// journals describes the brokers, and the topic that keeps the groups.
func journals(client *cli.Session) (*kmsg.MetadataResponse, error) {
	response, err := client.AskSeeds(journalsRequest())
	if err != nil {
		return nil, err
	}
	metadata := response.(*kmsg.MetadataResponse)
	return metadata, cli.MissingAnswer(len(metadata.Topics) == 1)
}

func journalsRequest() *kmsg.MetadataRequest {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(kafka.GroupMetadataTopic)}}
	return request
}

// agrees reports whether a broker knows the same coordinators. One that has not learned that it is a coordinator lists
// no groups, without an error.
func agrees(ctx context.Context, broker kmsg.Requestor, known *kmsg.MetadataResponse) bool {
	own, err := journalsRequest().RequestWith(ctx, broker)
	return err == nil && len(own.Topics) == 1 && slices.Equal(leaders(own), leaders(known))
}

// leaders are those of the journals, by partition; −1 is none.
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

// downBroker is what a user can find out who may not see the leaders; nil if no broker is known to be down.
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
