package reassign

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// resource returns the config resource type for a topic, or the broker type for "", which means the whole cluster.
func resource(topic string) kmsg.ConfigResourceType {
	if topic == "" {
		return kmsg.ConfigResourceTypeBroker
	}
	return kmsg.ConfigResourceTypeTopic
}

// describe returns the throttled-replica settings of each given topic, omitting topics that do not exist. The name ""
// selects all cluster-wide broker settings instead.
func (c *Client) describe(topics ...string) (map[string]map[string]string, error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, topic := range topics {
		one := kmsg.DescribeConfigsRequestResource{ResourceType: resource(topic), ResourceName: topic}
		if topic != "" {
			one.ConfigNames = []string{throttle.Leaders, throttle.Followers}
		}
		request.Resources = append(request.Resources, one)
	}
	set := map[string]map[string]string{}
	_, err := ask(c, request, func(r *kmsg.DescribeConfigsResponse) error {
		for _, one := range r.Resources {
			if err := cli.ResponseError(one.ErrorCode, one.ErrorMessage); errors.Is(err, kerr.UnknownTopicOrPartition) {
				continue
			} else if err != nil {
				return err
			}
			set[one.ResourceName] = map[string]string{}
			for _, config := range one.Configs {
				if config.Value != nil && config.Source != kmsg.ConfigSourceDefaultConfig {
					set[one.ResourceName][config.Name] = *config.Value
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read settings: %w", err)
	}
	return set, nil
}

// ofCluster returns the cluster-wide broker settings.
func (c *Client) ofCluster() (map[string]string, error) {
	set, err := c.describe("")
	return set[""], err
}

// alter applies edits in order. Consecutive topic edits share one request.
func (c *Client) alter(edits ...throttle.Edit) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for i, edit := range edits {
		one := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: resource(edit.Topic), ResourceName: edit.Topic}
		for _, name := range cli.SortedKeys(edit.Values) {
			config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: edit.Values[name]}
			if config.Value == nil {
				config.Op = kmsg.IncrementalAlterConfigOpDelete
			}
			one.Configs = append(one.Configs, config)
		}
		request.Resources = append(request.Resources, one)
		if edit.Topic != "" && i+1 < len(edits) && edits[i+1].Topic != "" {
			continue
		}
		if _, err := ask(c, request, checkAltered); err != nil {
			return fmt.Errorf("change settings: %w", err)
		}
		request = kmsg.NewPtrIncrementalAlterConfigsRequest()
	}
	return nil
}

func checkAltered(r *kmsg.IncrementalAlterConfigsResponse) error {
	for _, one := range r.Resources {
		err := cli.ResponseError(one.ErrorCode, one.ErrorMessage)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("of %s: %w", cmp.Or(one.ResourceName, "all brokers"), err)
		}
	}
	return nil
}

// throttle replaces the throttle recorded in the cluster's settings with spec.
func (c *Client) throttle(cluster map[string]string, spec throttle.Spec) (err error) {
	now := throttle.Settings{Cluster: cluster}
	topics := slices.AppendSeq(topicsOf(spec.Moves), maps.Keys(throttle.Read(cluster).Topics))
	slices.Sort(topics)
	if len(topics) > 0 {
		if now.Topics, err = c.describe(slices.Compact(topics)...); err != nil {
			return err
		}
	}
	return c.alter(throttle.Edits(now, spec)...)
}

// narrow restricts the throttle recorded in the cluster's settings to the moves still in progress, and assigns it to
// owner. It returns the number of moves that stay throttled.
func (c *Client) narrow(owner string) (left int, err error) {
	cluster, err := c.ofCluster()
	if err != nil {
		return 0, err
	}
	moving, err := c.underWay()
	if err != nil {
		return 0, err
	}
	note := throttle.Read(cluster)
	spec := throttle.Spec{Owner: owner, Rate: note.Rate, Moves: moving.noted(note).sorted()}
	return len(spec.Moves), c.throttle(cluster, spec)
}

// noted returns the moves that a throttle.Note lists.
func (m moves) noted(note throttle.Note) moves {
	some := maps.Clone(m)
	maps.DeleteFunc(some, func(id kafka.TopicPartition, _ balance.Move) bool { return !note.Has(id) })
	return some
}

func topicsOf(all []balance.Move) (topics []string) {
	for _, move := range all {
		topics = append(topics, move.Partition.Topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// Cordon prevents new replicas from being placed on the brokers.
func (c *Client) Cordon(ids []kafka.BrokerID) error {
	return c.changeCordon(func(cordoned []kafka.BrokerID) []kafka.BrokerID { return append(cordoned, ids...) })
}

// Uncordon allows new replicas to be placed on the brokers again.
func (c *Client) Uncordon(ids []kafka.BrokerID) error {
	return c.changeCordon(func(cordoned []kafka.BrokerID) []kafka.BrokerID {
		return slices.DeleteFunc(cordoned, func(id kafka.BrokerID) bool { return slices.Contains(ids, id) })
	})
}

func (c *Client) changeCordon(change func([]kafka.BrokerID) []kafka.BrokerID) error {
	cluster, err := c.ofCluster()
	if err != nil {
		return err
	}
	before := cluster[settings.CordonedBrokers]
	ids := change(settings.ParseBrokerIDs[kafka.BrokerID](before))
	slices.Sort(ids)
	after := cli.JoinIDs(convert[int32](slices.Compact(ids)))
	value := &after
	switch after {
	case before:
		return nil
	case "":
		value = nil
	}
	return c.alter(throttle.Edit{Values: map[string]*string{settings.CordonedBrokers: value}})
}

// ownRates returns a warning for each per-broker throttle rate, because it overrides the cluster-wide rate. It skips
// brokers that do not respond.
func (c *Client) ownRates(survey *Survey) (notes []string) {
	var serving []int32
	for _, b := range survey.Registered {
		if !b.Away {
			serving = append(serving, int32(b.ID))
		}
	}
	described, _ := c.Admin.DescribeBrokerConfigs(c.Ctx, serving...)
	for _, broker := range described {
		for _, config := range broker.Configs {
			if (config.Key == throttle.LeaderRate || config.Key == throttle.FollowerRate) &&
				config.Source == kmsg.ConfigSourceDynamicBrokerConfig {
				notes = append(notes, fmt.Sprintf("broker %s has its own %s of %s, which overrides the throttle",
					broker.Name, config.Key, config.MaybeValue()))
			}
		}
	}
	slices.Sort(notes)
	return notes
}
