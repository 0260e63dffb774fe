package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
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

	offline bool // it has a leader, whose log is offline
}

func electCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "elect-leaders [TOPIC[:PARTITION,…]…]",
		Short: "Run a preferred or unclean leader election",
		Long: "Move the leadership of partitions to their preferred replica, if that is in sync. Without arguments,\n" +
			"this applies to all partitions. The output lists those that needed an election.\n\n" +
			"With --unclean, partitions without a leader get one that is not in sync. The records that it lacks\n" +
			"are lost, so read the advice of `firn cluster health` first. Name the topics, or add --all.\n" +
			"A partition first gets the records of its continuous backup. That also replaces an only replica's\n" +
			"offline log, whose files are set aside.",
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
				"replicas have; their number is unknown, and this cannot be undone\n"+
				"firn: afterwards, restart idempotent producers that stop with a sequence error\n",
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
	var offline kadm.TopicsSet
	if unclean {
		offline = offlineLogs(client, topics, choice)
	}
	needed := &elections{Partitions: []election{}}
	for _, topic := range topics.Sorted() {
		if topic.Err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic.Topic, topic.Err)
		}
		for _, p := range topic.Partitions.Sorted() {
			misplaced := len(p.Replicas) > 0 && p.Leader != p.Replicas[0]
			isOffline := offline.Lookup(p.Topic, p.Partition)
			if choice.Has(p.Topic, p.Partition) && (p.Leader < 0 || isOffline || !unclean && misplaced) {
				needed.Partitions = append(needed.Partitions,
					election{Topic: p.Topic, Partition: p.Partition, Status: "needs an election", offline: isOffline})
			}
		}
	}
	if err := choice.Check(topics); err != nil {
		return nil, err
	}
	return needed, nil
}

// offlineLogs returns the chosen partitions whose only replica leads with a log that it cannot use. It omits those of a
// broker that does not respond, which soon have no leader.
func offlineLogs(client *cli.Session, topics kadm.TopicDetails, choice cli.PartitionChoice) (offline kadm.TopicsSet) {
	byLeader := map[int32][]kafka.TopicPartition{}
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if choice.Has(p.Topic, p.Partition) && len(p.Replicas) == 1 && p.Leader >= 0 {
			byLeader[p.Leader] = append(byLeader[p.Leader], kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition})
		}
	})
	for leader, partitions := range byLeader {
		// kadm would keep retrying the storage error.
		response, err := endOffsetsRequest(partitions).RequestWith(client.Ctx, client.Broker(int(leader)))
		if err != nil {
			continue
		}
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == kerr.KafkaStorageError.Code {
					offline.Add(topic.Topic, p.Partition)
				}
			}
		}
	}
	return offline
}

func endOffsetsRequest(partitions []kafka.TopicPartition) *kmsg.ListOffsetsRequest {
	const latest = -1
	request := kmsg.NewPtrListOffsetsRequest()
	for topic, numbers := range kafka.ByTopic(partitions) {
		asked := kmsg.NewListOffsetsRequestTopic()
		asked.Topic = topic
		for _, number := range numbers {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition, partition.Timestamp = number, latest
			asked.Partitions = append(asked.Partitions, partition)
		}
		request.Topics = append(request.Topics, asked)
	}
	return request
}

var errStaysOffline = errors.New("its only log is offline, and an election can replace it only if the continuous " +
	"backup covers the topic and all nodes are upgraded; `firn cluster health` says what to do")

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
		err := errors.Join(cli.RequireInResponse(found), cli.KafkaError(result.Err, result.ErrMessage))
		if p.offline && errors.Is(err, kerr.ElectionNotNeeded) {
			err = errStaysOffline
		}
		switch {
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
