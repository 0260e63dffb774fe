package reassign

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
)

// Command is `firn reassign`.
func Command() *cobra.Command {
	return cli.CommandGroup(&cobra.Command{Use: "reassign", Short: "Reassign partitions and balance the load"},
		planCommand(), executeCommand(), statusCommand(), cancelCommand())
}

// Flags are the flags shared by commands that reassign partitions.
type Flags struct {
	Brokers *cli.BrokerFlag
	Partial bool
	rate    cli.BytesFlag
	atOnce  int
}

// defaultThrottle is the default of --throttle, in bytes per second. It leaves more than half of a 1 Gbit/s link for
// clients.
const defaultThrottle = 50 << 20

// AddFlags adds the flags of a command that moves partitions, or plans to.
func AddFlags(cmd *cobra.Command) *Flags {
	f := &Flags{Brokers: cli.AddBrokerFlag(cmd), rate: defaultThrottle}
	cmd.Flags().Var(&f.rate, "throttle",
		"reassignment traffic that each broker may send, and fetch, in bytes per second; 0 for no limit")
	cmd.Flags().IntVar(&f.atOnce, "at-once", throttle.DefaultAtOnce, "maximum number of partitions copied at a time")
	cmd.Flags().BoolVar(&f.Partial, "partial", false, "if some partitions cannot be reassigned, reassign the others")
	return f
}

// Rate returns the throttle in bytes per second, or 0 for no limit.
func (f *Flags) Rate() int64 { return int64(f.rate) }

// Connect checks the flags and connects to the cluster.
func (f *Flags) Connect(cmd *cobra.Command) (*Client, error) {
	const leastRate = 1 << 10
	switch {
	case f.atOnce < 1:
		return nil, cli.UsageError(cmd, errors.New("--at-once must be at least 1"))
	case f.rate > 0 && f.rate < leastRate:
		return nil, cli.UsageError(cmd, fmt.Errorf("--throttle %d is in bytes per second: did you mean %[1]dMiB?", f.rate))
	}
	return Connect(cmd, f.Brokers)
}

// request is the command line of plan and execute.
type request struct {
	*Flags
	fileName string
	replicas int
	to       []int32

	topics  []string
	entries []fileEntry // the plan from a file; nil to generate one
}

func addRequest(cmd *cobra.Command) *request {
	r := &request{Flags: AddFlags(cmd)}
	cmd.Flags().StringVar(&r.fileName, "file", "",
		"JSON file in the format of kafka-reassign-partitions, with partitions or topics; - is standard input")
	cmd.Flags().IntVarP(&r.replicas, "replicas", "r", 0, "change the replication factor of the topics to this number")
	cmd.Flags().Int32SliceVar(&r.to, "to", nil, "place the topics only on these brokers, ID,…")
	cmd.ValidArgsFunction = cli.CompleteTopics(r.Brokers, 0)
	return r
}

// connect reads the arguments and the file, and connects to the cluster.
func (r *request) connect(cmd *cobra.Command, topics []string) (*Client, error) {
	r.topics = topics
	if r.fileName != "" {
		read, err := readFile(cmd, r.fileName)
		if err != nil {
			return nil, err
		}
		r.entries = read.Partitions
		for _, named := range read.Topics {
			r.topics = append(r.topics, named.Topic)
		}
	}
	var err error
	switch {
	case r.entries != nil && (len(topics) > 0 || r.replicas != 0 || len(r.to) > 0):
		err = errors.New("the file specifies the replicas of each partition: omit topics, --replicas and --to")
	case r.replicas < 1 && cmd.Flags().Changed("replicas"):
		err = errors.New("--replicas must be at least 1")
	case r.replicas > 0 && len(r.topics) == 0:
		err = errors.New("--replicas requires the topics to change")
	default:
		return r.Connect(cmd)
	}
	return nil, cli.UsageError(cmd, err)
}

// slackBytes is an imbalance between brokers that is too small to justify a move.
const slackBytes = 1 << 20

// work builds the plan, from the file or from the flags.
func (r *request) work(s *Survey) (*Work, error) {
	if r.entries != nil {
		return fromFile(s, r.entries)
	}
	for _, id := range convert[kafka.BrokerID](r.to) {
		if err := s.checkTarget(&balance.Partition{}, id); err != nil {
			return nil, fmt.Errorf("--to: %w", err)
		}
	}
	goal := balance.Goal{
		Topics: r.topics, Replicas: r.replicas, Even: true, Tolerance: balance.DefaultTolerance, SlackBytes: slackBytes,
	}
	return Plan(s, Spec{Goal: goal, Partial: r.Partial, Roles: func(b Broker) balance.Role {
		switch {
		case b.Cordoned, len(r.to) > 0 && !slices.Contains(r.to, int32(b.ID)):
			return balance.Leaving
		case b.Away:
			return balance.Closed
		}
		return balance.Open
	}})
}

// Prepare surveys the cluster, including partition sizes, and passes the result to plan.
func (c *Client) Prepare(plan func(*Survey) (*Work, error)) (*Work, error) {
	survey, err := c.Survey()
	if err != nil {
		return nil, err
	}
	if err := c.Weigh(survey); err != nil {
		return nil, err
	}
	return plan(survey)
}

func planCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan [TOPIC…]",
		Short: "Show a reassignment plan and its estimated duration",
		Long: "Show the reassignments that spread replicas over racks and balance replicas, bytes and leaders\n" +
			"across brokers, while copying as little as possible. For a tiered partition, only data that is not\n" +
			"in the bucket is copied. If you name topics, only they are reassigned and balanced. Nothing is\n" +
			"changed.",
		Example: "  firn reassign plan\n  firn reassign plan flights --replicas 3 -o plan.json --rollback back.json",
	}
	r := addRequest(cmd)
	output := cmd.Flags().StringP("output", "o", "",
		"write the plan as JSON, for execute --file or kafka-reassign-partitions; - is standard output")
	rollback := cmd.Flags().String("rollback", "", "write the current assignment as JSON, for a rollback")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, topics []string) (*Report, error) {
		if *rollback == "-" || *rollback != "" && *rollback == *output {
			return nil, cli.UsageError(cmd, errors.New("--rollback requires a separate file"))
		}
		client, err := r.connect(cmd, topics)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		work, err := client.Prepare(r.work)
		if err != nil {
			return nil, err
		}
		there, back := work.files()
		for name, text := range map[string][]byte{*output: there, *rollback: back} {
			if name != "" && name != "-" {
				err = errors.Join(err, os.WriteFile(name, text, 0o666))
			}
		}
		if err == nil && *output == "-" {
			_, err = cmd.OutOrStdout().Write(there)
		}
		if err != nil || *output == "-" {
			return nil, err
		}
		return work.Report(r.Rate()), nil
	})
}

func executeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "execute [TOPIC…]",
		Short: "Reassign partitions with a throttle and wait for completion",
		Long: "Execute the plan that `firn reassign plan` shows, or a plan from a file. Clients keep working\n" +
			"meanwhile. At the end, the throttle is removed and the preferred leaders are elected. Use this to\n" +
			"move load to a new broker.\n\n" +
			"If you interrupt the command, reassignments in progress continue. Run it again for the rest,\n" +
			"optionally with another throttle.",
		Example: "  firn reassign execute --throttle 100MiB\n  firn reassign execute --file plan.json",
	}
	r := addRequest(cmd)
	return cli.PrintResult(cmd, func(cmd *cobra.Command, topics []string) (*Report, error) {
		client, err := r.connect(cmd, topics)
		if err != nil {
			return nil, err
		}
		defer client.Close()
		if err := client.RequireFirn(); err != nil {
			return nil, err
		}
		work, err := client.Prepare(r.work)
		if err != nil {
			return nil, err
		}
		return client.Execute(work, r.Flags, r.work)
	})
}
