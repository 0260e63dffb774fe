package topic

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// alterRequest is the command line of `topic alter`.
type alterRequest struct {
	settings   []string
	deletes    []string
	partitions int
	assignment assignment
	dryRun     bool
}

func alterCommand() *cobra.Command {
	var request alterRequest
	cmd := &cobra.Command{
		Use:   "alter NAME…",
		Short: "Change topic settings or add partitions",
		Long: "Change topic settings or add partitions. Settings that you do not name keep their values.\n\n" +
			"If retention will remove records after the change, the command says on stderr about how many, and\n" +
			"how to keep them or bring them back.\n" +
			"With -c cleanup.policy=compact, the command warns if it finds records without keys, because\n" +
			"compaction removes them. Use --dry-run to see the warnings before you change the topic.\n\n" + cli.UnitsHelp,
		Example: "  firn topic alter flights -c retention.ms=30y --delete max.message.bytes",
		Args:    cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers, server := cli.AddBrokerFlag(cmd), cli.AddHTTPFlag(cmd)
	cmd.Flags().StringArrayVarP(&request.settings, "config", "c", nil, "set KEY=VALUE (repeatable)")
	cmd.Flags().StringArrayVar(&request.deletes, "delete", nil, "reset KEY to the broker's value (repeatable)")
	cmd.Flags().IntVarP(&request.partitions, "partitions", "p", 0, "increase the partition count to this number")
	cmd.Flags().Var(&request.assignment, "replica-assignment",
		"with -p: replicas of each new partition, as 1:2,2:3; entries for existing partitions are ignored")
	cmd.Flags().BoolVar(&request.dryRun, "dry-run", false, "validate the request without changing anything")
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, names []string) (*topicOutcomes, error) {
		values, err := ParseChanges(request.settings, request.deletes)
		changes := operations(values)
		if request.assignment != nil && request.partitions <= 0 {
			err = errors.New("--replica-assignment places new partitions and requires -p: use `firn reassign` for existing ones")
		}
		if err == nil && len(changes) == 0 && request.partitions <= 0 {
			err = errors.New("nothing to change: use -c KEY=VALUE, --delete KEY or -p PARTITIONS")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		warnOfCompaction(client, names, changes, cmd.ErrOrStderr())
		change := Change{Values: values, Source: kmsg.ConfigSourceDynamicTopicConfig, DryRun: request.dryRun}
		warnings := change.Warnings(client, server, names)
		change.warnOfNoEffect(client, names, warnings)
		change.warnOfBackfill(client, server, names, warnings)
		change.warnOfDisabling(client, server, names, warnings)
		defer warnings.Print(cmd.ErrOrStderr())
		return request.run(client, names, changes, warnings)
	})
}

// operations converts values to IncrementalAlterConfigs operations, sorted by name. A nil value deletes the setting.
func operations(values map[string]*string) (changes []kadm.AlterConfig) {
	for _, key := range cli.SortedKeys(values) {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: values[key]}
		if change.Value == nil {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}
	return changes
}

// run applies the config changes and adds partitions. For each topic whose config change is rejected, it deletes the
// entry in warnings.
func (a alterRequest) run(client *cli.Session, names []string, changes []kadm.AlterConfig, warnings Warnings) (
	*topicOutcomes, error,
) {
	problems := make(map[string]error, len(names))
	if len(changes) > 0 {
		if err := a.alterConfigs(client, names, changes, problems); err != nil {
			return nil, err
		}
	}
	for name, err := range problems {
		if err != nil && !errors.Is(err, kerr.RequestTimedOut) { // after a timeout, the change may still apply
			delete(warnings, name)
		}
	}
	if a.partitions > 0 {
		if err := a.addPartitions(client, names, problems); err != nil {
			return nil, err
		}
	}
	altered := &topicOutcomes{Topics: []topicOutcome{}}
	var failed []error
	for _, name := range names {
		outcome := topicOutcome{Topic: name, Status: "altered"}
		if a.dryRun {
			outcome.Status = "would be altered"
		}
		if err := problems[name]; err != nil {
			outcome.Status, outcome.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("alter topic %s: %w", name, err))
		}
		altered.Topics = append(altered.Topics, outcome)
	}
	return altered, cli.Failures("topic", len(names), failed)
}

func (a alterRequest) alterConfigs(
	client *cli.Session, names []string, changes []kadm.AlterConfig, problems map[string]error,
) error {
	alter := client.Admin.AlterTopicConfigs
	if a.dryRun {
		alter = client.Admin.ValidateAlterTopicConfigs
	}
	responses, err := alter(client.Ctx, changes, names...)
	if err != nil {
		return fmt.Errorf("alter topics: %w", err)
	}
	for _, name := range names {
		problems[name] = cli.ErrIncompleteResponse
	}
	for _, response := range responses {
		problems[response.Name] = cli.KafkaError(response.Err, response.ErrMessage)
	}
	return nil
}

// addPartitions adds partitions. It skips topics whose config change failed, to avoid applying half of a request.
func (a alterRequest) addPartitions(client *cli.Session, names []string, problems map[string]error) error {
	var sound []string
	for _, name := range names {
		if problems[name] == nil {
			sound = append(sound, name)
		}
	}
	if len(sound) == 0 {
		return nil
	}
	if a.assignment != nil {
		return a.addAssigned(client, sound, problems)
	}
	update := client.Admin.UpdatePartitions
	if a.dryRun {
		update = client.Admin.ValidateUpdatePartitions
	}
	responses, err := update(client.Ctx, a.partitions, sound...)
	if err != nil {
		return fmt.Errorf("add partitions: %w", err)
	}
	for _, name := range sound {
		problems[name] = cli.ErrIncompleteResponse
	}
	for name, response := range responses {
		problems[name] = cli.KafkaError(response.Err, response.ErrMessage)
	}
	return nil
}
