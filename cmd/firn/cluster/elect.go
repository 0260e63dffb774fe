package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// elections is the result of `cluster elect-leaders`: the partitions that needed an election.
type elections struct {
	Partitions []election `json:"partitions"`
}

type election struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Status    string `json:"status"`
	Error     string `json:"error,omitempty"`
}

func electCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "elect-leaders [TOPIC[:PARTITION,…]…]",
		Short: "Run a preferred or unclean leader election",
		Long: "Move the leadership of partitions to their preferred replica, if that is in sync. Without arguments,\n" +
			"this applies to all partitions. The output lists those that needed an election.\n\n" +
			"With --unclean, partitions without a leader get one that is not in sync. The records that it lacks\n" +
			"are lost, so read the advice of `firn cluster health` first. Name the topics, or add --all.",
		Example: "  firn cluster elect-leaders\n  firn cluster elect-leaders flights:0 --unclean",
	}
	brokers := cli.AddBrokerFlag(cmd)
	unclean := cmd.Flags().Bool("unclean", false, "elect out-of-sync replicas for partitions without a leader")
	all := cmd.Flags().Bool("all", false, "select all partitions, which is the default without --unclean")
	dryRun := cmd.Flags().Bool("dry-run", false, "only list the partitions that need an election")
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*elections, error) {
		choice, err := cli.ParsePartitionChoice(args)
		switch {
		case *all && len(args) > 0:
			err = errors.New("--all and topics are mutually exclusive")
		case *unclean && !*all && !*dryRun && len(args) == 0:
			err = errors.New("an unclean election can lose records: name the topics, or add --all")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		needed, err := findElections(client, choice, *unclean)
		if err != nil || len(needed.Partitions) == 0 {
			return needed, err
		}
		how := kadm.ElectPreferredReplica
		if *unclean {
			how = kadm.ElectLiveReplica
			fmt.Fprintf(cmd.ErrOrStderr(), "firn: warning: an unclean election of %s loses the records that only offline "+
				"replicas have; their number is unknown, and this cannot be undone\n",
				human.Count(len(needed.Partitions), "partition"))
		}
		if *dryRun {
			return needed, nil
		}
		return needed, needed.run(client, how)
	})
}

func findElections(client *cli.Session, choice cli.PartitionChoice, unclean bool) (*elections, error) {
	topics, err := client.Admin.ListTopicsWithInternal(client.Ctx, cli.SortedKeys(choice)...)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	needed := &elections{Partitions: []election{}}
	for _, topic := range topics.Sorted() {
		if topic.Err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic.Topic, topic.Err)
		}
		for _, p := range topic.Partitions.Sorted() {
			misplaced := len(p.Replicas) > 0 && p.Leader != p.Replicas[0]
			if choice.Has(p.Topic, p.Partition) && (p.Leader < 0 || !unclean && misplaced) {
				needed.Partitions = append(needed.Partitions,
					election{Topic: p.Topic, Partition: p.Partition, Status: "needs an election"})
			}
		}
	}
	if err := choice.Check(topics); err != nil {
		return nil, err
	}
	return needed, nil
}

func (e *elections) run(client *cli.Session, how kadm.ElectLeadersHow) error {
	var wanted kadm.TopicsSet
	for _, p := range e.Partitions {
		wanted.Add(p.Topic, p.Partition)
	}
	results, err := client.Admin.ElectLeaders(client.Ctx, how, wanted)
	if err != nil {
		return fmt.Errorf("elect leaders: %w", err)
	}
	var failed []error
	for i := range e.Partitions {
		p := &e.Partitions[i]
		result, found := results[p.Topic][p.Partition]
		switch err := errors.Join(cli.RequireInResponse(found), cli.KafkaError(result.Err, result.ErrMessage)); {
		case err == nil:
			p.Status = "elected"
		case errors.Is(err, kerr.ElectionNotNeeded):
			p.Status = "no longer needed"
		default:
			p.Status, p.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("elect a leader for %s partition %d: %w", p.Topic, p.Partition, err))
		}
	}
	return cli.Failures("election", len(e.Partitions), failed)
}

func (e *elections) WriteText(w io.Writer) error {
	if len(e.Partitions) == 0 {
		_, err := fmt.Fprintln(w, "no partition needs an election")
		return err
	}
	var rows [][]string
	for _, p := range e.Partitions {
		rows = append(rows, []string{p.Topic, fmt.Sprint(p.Partition), cli.StatusText(p.Status, p.Error)})
	}
	return cli.Table(w, []string{"TOPIC", "PARTITION", "STATUS"}, rows)
}
