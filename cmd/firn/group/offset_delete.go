package group

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// deletedOffsets is the result of `group offset-delete`.
type deletedOffsets struct {
	Group      string          `json:"group"`
	Partitions []deletedOffset `json:"partitions"`
}

type deletedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed_offset"` // before the deletion
	Status    string `json:"status"`
	Error     string `json:"error,omitempty"`
}

func offsetDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "offset-delete GROUP TOPIC[:PARTITION,…]…",
		Short: "Delete a group's committed offsets for topics that it is not subscribed to",
		Args:  cli.Takes(cobra.MinimumNArgs(2)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = completeGroups(brokers, 1, cli.CompleteTopics(brokers, 0))
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*deletedOffsets, error) {
		choice, err := cli.ParsePartitionChoice(args[1:])
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return deleteOffsets(client, args[0], choice)
	})
}

func deleteOffsets(client *cli.Session, group string, choice cli.PartitionChoice) (*deletedOffsets, error) {
	committed, share, err := positionsOf(client, group)
	if err != nil {
		return nil, err
	}
	committed.KeepFunc(func(o kadm.OffsetResponse) bool { return choice.Has(o.Topic, o.Partition) })
	for _, topic := range cli.SortedKeys(choice) {
		for _, partition := range choice[topic] {
			if _, ok := committed.Lookup(topic, partition); !ok {
				return nil, noOffsets(group, cli.PartitionChoice{topic: {partition}})
			}
		}
		if len(committed[topic]) == 0 {
			return nil, noOffsets(group, cli.PartitionChoice{topic: nil})
		}
	}
	if share {
		return deleteShareOffsets(client, group, choice, committed)
	}
	answers, err := client.Admin.DeleteOffsets(client.Ctx, group, committed.Partitions())
	if err != nil {
		return nil, fmt.Errorf("delete offsets of group %s: %w", group, err)
	}
	return deletedFrom(group, committed, answers)
}

func deletedFrom(group string, committed kadm.OffsetResponses, answers kadm.DeleteOffsetsResponses,
) (*deletedOffsets, error) {
	deleted := &deletedOffsets{Group: group, Partitions: []deletedOffset{}}
	var failed []error
	for _, offset := range committed.Sorted() {
		outcome := deletedOffset{Topic: offset.Topic, Partition: offset.Partition, Committed: offset.At, Status: "deleted"}
		answer, ok := answers.Lookup(offset.Topic, offset.Partition)
		if err := errors.Join(answer, cli.RequireInResponse(ok)); err != nil {
			outcome.Status, outcome.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("delete the offset of group %s in %s partition %d: %w", group, offset.Topic,
				offset.Partition, err))
		}
		deleted.Partitions = append(deleted.Partitions, outcome)
	}
	return deleted, cli.Failures("partition", len(deleted.Partitions), failed)
}

func (d *deletedOffsets) WriteText(w io.Writer) error {
	rows := make([][]string, 0, len(d.Partitions))
	for _, p := range d.Partitions {
		rows = append(rows, []string{p.Topic, strconv.Itoa(int(p.Partition)), cli.Decimal(p.Committed),
			cli.StatusText(p.Status, p.Error)})
	}
	return cli.Table(w, []string{"TOPIC", "PARTITION", "COMMITTED", "STATUS"}, rows)
}
