package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// listPatience is how long one broker that says nothing holds up the groups of the others.
	listPatience = 10 * time.Second
	// listTries is how often groups are listed while their coordinators change.
	listTries = 3
)

// listAll lists the groups of all brokers. If some may be missing, the others come with an error that says why.
func listAll(client *cli.Session, types, states []string) (listed kadm.ListedGroups, err error) {
	var before, after coordinators
	for try := 0; try == 0 || try < listTries && err == nil && !slices.Equal(before.leaders, after.leaders); try++ {
		err = client.PastFailOver(func() (err error) {
			before = findCoordinators(client)
			ctx, cancel := context.WithTimeout(client.Ctx, listPatience)
			defer cancel()
			listed, err = client.Admin.ListGroupsByType(ctx, types, states...)
			return err
		})
		after = findCoordinators(client)
	}
	var some *kadm.ShardErrors
	switch {
	case errors.As(err, &some) && !some.AllFailed:
		return listed, incomplete("broker %d does not list its own: %w", some.Errs[0].Broker.NodeID, some.Errs[0].Err)
	case err != nil:
		return nil, fmt.Errorf("list groups: %w", cli.BrokerFailure(err))
	case slices.Contains(after.leaders, -1):
		return listed, incomplete("a part of %s, where they are kept, has no leader; `firn cluster health` says why",
			kafka.GroupMetadataTopic)
	case !slices.Equal(before.leaders, after.leaders):
		return listed, incomplete("their coordinators keep changing; try again")
	case len(after.down) > 0:
		return listed, incomplete("broker %d is down, and whether another has taken over needs Describe on the topic %s",
			after.down[0], kafka.GroupMetadataTopic)
	}
	return listed, nil
}

func incomplete(why string, args ...any) error {
	return cli.Partial(fmt.Errorf("groups may be missing: "+why, args...))
}

// coordinators say whether each group has one.
type coordinators struct {
	leaders []int32 // of the partitions that keep groups; −1 is none
	down    []int32 // fenced brokers, for a user who may not see the leaders
}

func findCoordinators(client *cli.Session) (found coordinators) {
	request := kmsg.NewPtrMetadataRequest() // kadm would answer from what it has kept
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(kafka.GroupMetadataTopic)}}
	response, err := request.RequestWith(client.Ctx, client)
	if err != nil || len(response.Topics) != 1 {
		return found
	}
	topic := &response.Topics[0]
	slices.SortFunc(topic.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
		return int(a.Partition - b.Partition)
	})
	for i := range topic.Partitions {
		found.leaders = append(found.leaders, topic.Partitions[i].Leader)
	}
	if topic.ErrorCode != kerr.TopicAuthorizationFailed.Code {
		return found
	}
	describe := kmsg.NewPtrDescribeClusterRequest()
	describe.IncludeFencedBrokers = true
	if cluster, err := describe.RequestWith(client.Ctx, client); err == nil {
		for _, broker := range cluster.Brokers {
			if broker.IsFenced {
				found.down = append(found.down, broker.NodeID)
			}
		}
	}
	return found
}
