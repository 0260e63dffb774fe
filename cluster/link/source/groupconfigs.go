package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfiguredGroups returns the ids of the groups that may have group configs. Listing groups that have configs but do
// not exist yet requires Kafka 4.1 and DescribeConfigs on the cluster. With an error, the list is incomplete.
func (c *Client) ConfiguredGroups(ctx context.Context) (ids []string, err error) {
	complete := false
	err = c.use(ctx, AnyBroker, func(line *Line) error {
		if line.Version(kmsg.ListConfigResources.Int16()) < 1 || line.deniedConfigList {
			// A source without ConsumerGroupHeartbeat supports only classic groups, which have no configs.
			complete = line.Version(kmsg.ConsumerGroupHeartbeat.Int16()) < 0
			return nil
		}
		request := &kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeGroupConfig)}}
		response, err := call[*kmsg.ListConfigResourcesResponse](ctx, line, request, 1)
		if err != nil {
			return err
		}
		complete, line.deniedConfigList = response.ErrorCode == 0, response.ErrorCode != 0
		for _, resource := range response.ConfigResources {
			ids = append(ids, resource.Name)
		}
		return nil
	})
	if err != nil || complete {
		return ids, err
	}
	groups, err := c.Groups(ctx)
	for _, group := range groups {
		if group.Type != "classic" {
			ids = append(ids, group.ID)
		}
	}
	return ids, err
}

// GroupConfigs returns the configs of each group, as Configs does for topics.
func (c *Client) GroupConfigs(ctx context.Context, groups []string) map[string]Result[map[string]Config] {
	return c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, groups)
}
