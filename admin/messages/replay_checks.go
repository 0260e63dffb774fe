package messages

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/metastore/image"
)

// recordCheck is one of the checks that `firn replay` applies to each record.
type recordCheck func(*kgo.Record) error

func (s *service) replayChecks(ctx context.Context, c *call.Caller, p *replay, target *image.Topic) []recordCheck {
	partitions := len(target.Partitions)
	if p.KeepPartitions && partitions != len(p.topic.Partitions) {
		p.warn(fmt.Sprintf("topic %s has another number of partitions, so its producers may put the same keys elsewhere",
			p.To))
	}
	configs, described := describeConfigs(ctx, c, p.To)
	rules, now := records.RulesOf(configs), time.Now()
	if p.missing {
		rules = records.RulesOf(nil) // it is created with settings that keep all records
	} else if !described {
		rules = records.AssumedRules()
		p.warn("the retention of topic " + p.To + " is not checked, which needs DescribeConfigs on it")
	}
	p.needsKeys = rules.Compacted
	var bytes int64
	checks := []recordCheck{func(record *kgo.Record) error {
		bytes += records.StoredSize(record)
		return rules.CheckSize(p.To, bytes, partitions)
	}}
	if p.KeepTimestamps {
		checks = append(checks, func(record *kgo.Record) error { return rules.CheckTimestamp(p.To, record.Timestamp, now) })
	}
	schemas := schema.Comparison{Note: p.warn, Open: func() (_, _ *schema.Registry, _ error) {
		return p.viewer.registry, s.viewer(c, target, p.format, rowBytes).registry, nil
	}}
	if p.viewer.schemas {
		checks = append(checks, func(record *kgo.Record) error { return schemas.Check(ctx, record) })
	}
	return checks
}

func describeConfigs(ctx context.Context, c *call.Caller, topic string) (configs []kadm.Config, described bool) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic},
	}
	response, err := call.Ask[*kmsg.DescribeConfigsResponse](ctx, c, c.Here(), 4, request)
	if err != nil {
		return nil, false
	}
	for _, resource := range response.Resources {
		for _, config := range resource.Configs {
			configs = append(configs, kadm.Config{Key: config.Name, Value: config.Value})
		}
	}
	return configs, len(configs) > 0
}

// check runs the replay's checks on a record. With Force, a check that fails only adds a warning and is then disabled.
func (p *replay) check(record *kgo.Record) error {
	if p.needsKeys && record.Key == nil {
		return fmt.Errorf("offset %d of partition %d: it has no key, and topic %s is compacted: the regular expression ^ "+
			"for the key selects the records with a key", record.Offset, record.Partition, p.To)
	}
	for i, check := range p.checks {
		switch err := check(record); {
		case err == nil:
		case !p.Force:
			return fmt.Errorf("offset %d of partition %d: %w, or force the replay", record.Offset, record.Partition, err)
		default:
			p.warn(err.Error())
			p.checks[i] = func(*kgo.Record) error { return nil }
		}
	}
	return nil
}
