package reassign

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// cancelled is the result of `reassign cancel`.
type cancelled struct {
	Moves       []MoveReport    `json:"moves"`
	Directories []DirectoryMove `json:"directories"`
	Failed      []Failure       `json:"failed"`
	Notes       []string        `json:"notes"`
}

func cancelCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cancel [TOPIC[:PARTITION,…]…]",
		Short: "Cancel reassignments in progress",
		Long: "Cancel all reassignments in progress, or those of the given partitions, and remove their throttle.\n" +
			"The partitions keep their original replicas, and data copied so far is deleted. Completed\n" +
			"reassignments are not reverted. A command that is executing the reassignments stops.",
		Example: "  firn reassign cancel\n  firn reassign cancel flights:0",
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*cancelled, error) {
		choice, err := cli.ParsePartitionChoice(args)
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := Connect(cmd, brokers)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return client.cancel(choice)
	})
}

func (c *Client) cancel(choice cli.PartitionChoice) (*cancelled, error) {
	s, err := c.Survey()
	if err != nil {
		return nil, err
	}
	for _, topic := range cli.SortedKeys(choice) {
		if s.partition(kafka.TopicPartition{Topic: topic}) == nil {
			return nil, noTopic(topic)
		}
	}
	result := &cancelled{Moves: []MoveReport{}, Failed: []Failure{}, Notes: []string{}}
	if len(choice) == 0 || len(s.moving.among(choice)) > 0 {
		if err := c.cancelMoves(choice, result); err != nil {
			return nil, err
		}
	}
	dirs := s.disks.bound()
	for at := range dirs {
		if !choice.Has(at.partition.Topic, at.partition.Partition) {
			delete(dirs, at)
		} else if err := c.redirect(at, s.disks.replicas[at].Dir); err != nil {
			result.fail(at.partition, err)
			delete(dirs, at)
		}
	}
	result.Directories = reportDirectories(dirs)
	var failed []error
	for _, one := range result.Failed {
		failed = append(failed, one.err)
	}
	return result, cli.Failures("reassignment", len(result.Moves)+len(dirs)+len(failed), failed)
}

func (m moves) among(choice cli.PartitionChoice) []balance.Move {
	return slices.DeleteFunc(m.sorted(), func(move balance.Move) bool {
		return !choice.Has(move.Partition.Topic, move.Partition.Partition)
	})
}

// cancelMoves cancels the selected reassignments, and keeps the throttle only for the remaining ones.
func (c *Client) cancelMoves(choice cli.PartitionChoice, result *cancelled) error {
	cluster, err := c.ofCluster()
	if err != nil {
		return err
	}
	if throttle.Read(cluster).Owner == throttle.Controller {
		result.Notes = append(result.Notes,
			"firn.rebalance will plan again after its quiet period, unless you set it to false")
	}
	// Replace the throttle's owner in the cluster settings, which stops the previous owner from starting more moves.
	owner := "cancel " + kafka.NewUUID().String()
	if _, err := c.narrow(owner); err != nil {
		return err
	}
	moving, err := c.underWay()
	if err != nil {
		return err
	}
	chosen := moving.among(choice)
	var back []balance.Move
	for _, move := range chosen {
		back = append(back, balance.Move{Partition: move.Partition})
	}
	rejected, err := c.reassign(back)
	if err != nil {
		return err
	}
	for _, move := range chosen {
		switch why := rejected[move.Partition]; {
		case why == nil:
			result.Moves = append(result.Moves, reportMove(move))
		case !errors.Is(why, kerr.NoReassignmentInProgress): // that error means the move has just finished
			result.fail(move.Partition, why)
		}
	}
	_, err = c.narrow(owner)
	return err
}

func (c *cancelled) fail(id kafka.TopicPartition, why error) {
	c.Failed = append(c.Failed, failure(id, fmt.Errorf("cancel the reassignment of %s: %w", id, why)))
}

func (c *cancelled) WriteText(w io.Writer) error {
	var rows [][]string
	for _, m := range c.Moves {
		rows = append(rows, m.row())
	}
	if err := section(w, []string{"TOPIC", "PARTITION", "STAYS ON", "INSTEAD OF"}, rows); err != nil {
		return err
	}
	for _, failed := range c.Failed {
		fmt.Fprintln(w, "failed:", failed.Error)
	}
	return conclude(w, "Cancelled "+human.Count(len(c.Moves)+len(c.Directories), "reassignment"), c.Notes)
}
