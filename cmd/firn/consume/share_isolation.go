package consume

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// checkIsolation returns an error for a record of a transaction, unless the group or the command line has chosen an
// isolation level. By default a share group also delivers aborted records, and a member cannot tell which they are.
func (m *shareMember) checkIsolation(record *kgo.Record) error {
	if m.isolationChosen || !record.Attrs.IsTransactional() {
		return nil
	}
	const setting = "share.isolation.level"
	configs, err := m.client.DescribeConfigs(kmsg.ConfigResourceTypeGroupConfig, m.share)
	if err != nil {
		return fmt.Errorf("topic %s has transactions, and the group's %s is unknown: add --isolation %s to print whatever "+
			"the group delivers: %w", record.Topic, setting, cli.ReadUncommitted, err)
	}
	m.isolationChosen = slices.ContainsFunc(configs, func(config kmsg.DescribeConfigsResponseResourceConfig) bool {
		return config.Name == setting && config.Source != kmsg.ConfigSourceDefaultConfig
	})
	if m.isolationChosen {
		return nil
	}
	return fmt.Errorf("topic %s has transactions, and group %s would also get aborted records: run `firn group config "+
		"%[2]s -c %s=%s`, or add --isolation %s", record.Topic, m.share, setting, cli.ReadCommitted, cli.ReadUncommitted)
}
