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
	return cli.CommandGroup(&cobra.Command{Use: "reassign", Short: "Move partitions, and even out the load"},
		planCommand(), executeCommand(), statusCommand(), cancelCommand())
}

// Flags say how partitions move.
type Flags struct {
	Brokers *cli.BrokerFlag
	Partial bool
	rate    cli.BytesFlag
	atOnce  int
}

// defaultThrottle leaves more than half of a network of 1 Gbit/s to the clients.
const defaultThrottle = 50 << 20

// AddFlags adds the flags of a command that moves partitions, or plans to.
func AddFlags(cmd *cobra.Command) *Flags {
	f := &Flags{Brokers: cli.AddBrokerFlag(cmd), rate: defaultThrottle}
	cmd.Flags().Var(&f.rate, "throttle", "bytes a second that each broker sends, and fetches, for the moves; 0: no limit")
	cmd.Flags().IntVar(&f.atOnce, "at-once", throttle.DefaultAtOnce, "the most partitions that are copied at a time")
	cmd.Flags().BoolVar(&f.Partial, "partial", false, "if some partitions cannot be moved, move the others")
	return f
}

// Rate is the throttle in bytes a second; 0 is none.
func (f *Flags) Rate() int64 { return int64(f.rate) }

// Connect checks the flags and reaches the cluster.
func (f *Flags) Connect(cmd *cobra.Command) (*Client, error) {
	const leastRate = 1 << 10
	switch {
	case f.atOnce < 1:
		return nil, cli.UsageError(cmd, errors.New("--at-once must be at least 1"))
	case f.rate > 0 && f.rate < leastRate:
		return nil, cli.UsageError(cmd, fmt.Errorf("--throttle %d is in bytes a second: did you mean %[1]dMiB?", f.rate))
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
	entries []fileEntry // nil: the command plans
}

func addRequest(cmd *cobra.Command) *request {
	r := &request{Flags: AddFlags(cmd)}
	cmd.Flags().StringVar(&r.fileName, "file", "",
		"a JSON file of kafka-reassign-partitions, with partitions or with topics; -: standard input")
	cmd.Flags().IntVarP(&r.replicas, "replicas", "r", 0, "give each partition of the topics so many replicas")
	cmd.Flags().Int32SliceVar(&r.to, "to", nil, "put the topics on these brokers only, ID,…")
	cmd.ValidArgsFunction = cli.CompleteTopics(r.Brokers, 0)
	return r
}

// connect reads the arguments and the file, and reaches the cluster.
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
		err = errors.New("the file says where each partition goes: leave out topics, --replicas and --to")
	case r.replicas < 1 && cmd.Flags().Changed("replicas"):
		err = errors.New("--replicas must be at least 1")
	case r.replicas > 0 && len(r.topics) == 0:
		err = errors.New("--replicas needs the topics that are to have so many")
	default:
		return r.Connect(cmd)
	}
	return nil, cli.UsageError(cmd, err)
}

// slackBytes is a difference between brokers for which nobody wants a move.
const slackBytes = 1 << 20

// work finds out what the command line asks of a cluster.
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
	return Plan(s, Wish{Goal: goal, Partial: r.Partial, Roles: func(b Broker) balance.Role {
		switch {
		case b.Cordoned, len(r.to) > 0 && !slices.Contains(r.to, int32(b.ID)):
			return balance.Leaving
		case b.Away:
			return balance.Closed
		}
		return balance.Open
	}})
}

// Prepare looks at the cluster and its sizes, and has the work made for it.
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
		Short: "Show what would move, and how long that takes",
		Long: "Show the moves that spread replicas over racks and give all brokers about the same replicas, bytes and\n" +
			"leaders, with as little copied as possible. Of a tiered partition only what is not in the bucket is copied.\n" +
			"With topics only these move, and only their load is evened out. Nothing is changed.",
		Example: "  firn reassign plan\n  firn reassign plan orders --replicas 3 -o plan.json --rollback back.json",
	}
	r := addRequest(cmd)
	output := cmd.Flags().StringP("output", "o", "", "write the plan as JSON for execute --file, or for Kafka's tool; "+
		"-: standard output")
	rollback := cmd.Flags().String("rollback", "", "write the JSON that puts the partitions back where they are")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, topics []string) (*Report, error) {
		if *rollback == "-" || *rollback != "" && *rollback == *output {
			return nil, cli.UsageError(cmd, errors.New("--rollback needs a file of its own"))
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
		Short: "Move partitions within a throttle, and wait for them",
		Long: "Make the moves that `firn reassign plan` shows, or those of a file. Clients go on meanwhile. At the end\n" +
			"the throttle is taken away, and the preferred leaders are elected. A new broker gets its share this way.\n\n" +
			"If you interrupt the command, the moves that have begun go on. Run it again for the rest, also with another\n" +
			"throttle.",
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
