package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

const seekHelp = `new offset: start, end, an offset, +N (N after the start), -N (N before the end), or @TIME for the
first record at that time: Unix ms, 2013-01-31, RFC 3339, -2h (ago)`

// seekRequest holds the flags and arguments of `firn group seek`.
type seekRequest struct {
	group   string
	choice  cli.PartitionChoice
	to      string
	shift   int64
	toGroup string
	execute bool
	share   bool

	offsets records.OffsetRange // parsed from --to
}

func seekCommand() *cobra.Command {
	var request seekRequest
	cmd := &cobra.Command{
		Use:   "seek GROUP [TOPIC[:PARTITION,…]…]",
		Short: "Reset a group's committed offsets",
		Long: "Show the offsets at which a group would resume. With --execute, also commit them. Without topics,\n" +
			"this covers every partition in which the group has a committed offset (with --to-group: in which the\n" +
			"other group has one).\n\n" +
			"The group must have no members: they would continue from their own positions and overwrite the new\n" +
			"offsets. A share group also forgets its deliveries and acknowledgements in those partitions.",
		Example: "  firn group seek billing flights:0 --to @2013-01-13 --execute\n" +
			"  firn group seek billing --to start\n" +
			"  firn group seek billing --shift -100 --execute\n" +
			"  firn group seek billing-canary --to-group billing --execute\n" +
			"  firn group seek workers --share --to-group billing --execute",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	cmd.Flags().StringVar(&request.to, "to", "", seekHelp)
	cmd.Flags().Int64Var(&request.shift, "shift", 0,
		"shift the committed offsets by this number; a negative number moves back")
	cmd.Flags().StringVar(&request.toGroup, "to-group", "", "copy the committed offsets of this other group")
	cmd.Flags().BoolVar(&request.execute, "execute", false, "commit the offsets instead of only showing them")
	cmd.Flags().BoolVar(&request.share, "share", false, "create the group as a share group if it does not exist")
	cli.CompleteFlag(cmd, "to", "start", "end", "-10", "@-1h", "@-1d")
	cmd.ValidArgsFunction = completeGroups(brokers, 1, cli.CompleteTopics(brokers, 0))
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*seekPlan, error) {
		if err := request.check(args, cmd.Flags().Changed); err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		client, err := brokers.Connect(cmd.Context())
		if err != nil {
			return nil, err
		}
		defer client.Close()
		return request.run(client)
	})
}

// check validates the arguments and flags without contacting the cluster.
func (s *seekRequest) check(args []string, given func(flag string) bool) (err error) {
	s.group = args[0]
	if s.choice, err = cli.ParsePartitionChoice(args[1:]); err != nil {
		return err
	}
	switch {
	case given("to") && given("shift"), given("to") && given("to-group"), given("shift") && given("to-group"):
		return errors.New("--to, --shift and --to-group are mutually exclusive")
	case given("to"):
		if s.offsets, err = records.ParseOffsetRange(s.to, time.Now()); err == nil && s.offsets.Bounded {
			err = fmt.Errorf("--to %q is a range: specify a single offset or time", s.to)
		}
		return err
	case given("shift"), given("to-group"):
		return nil
	}
	return errors.New("missing target: use --to, --shift or --to-group")
}

// seekPlan is the result of `group seek`: the planned or committed offsets.
type seekPlan struct {
	Group      string          `json:"group"`
	Executed   bool            `json:"executed"`
	Partitions []seekPartition `json:"partitions"`
}

type seekPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed_offset"` // the offset before the seek; null if there is none
	Offset    int64  `json:"offset"`           // the new offset
	Lag       int64  `json:"lag"`              // the lag at the new offset
	Note      string `json:"note,omitempty"`
	Status    string `json:"status"`
	Error     string `json:"error,omitempty"`
}

func (s *seekRequest) run(client *cli.Session) (*seekPlan, error) {
	if err := rejectLiveGroup(client, s.group); err != nil {
		return nil, err
	}
	committed, share, err := positionsOf(client, s.group)
	if err != nil {
		return nil, err
	}
	model := committed
	if s.toGroup != "" {
		if model, _, err = positionsOf(client, s.toGroup); err != nil {
			return nil, err
		}
	}
	targets, err := s.targets(client, model)
	if err != nil {
		return nil, err
	}
	var plan *seekPlan
	err = client.Retry(func() error {
		bounds, err := records.ListBounds(client.Ctx, client.Client, s.offsets, kgo.ReadUncommitted(),
			slices.Collect(maps.Keys(targets)))
		if err != nil {
			return err
		}
		plan, err = s.plan(client.Ctx, targets, committed, model, bounds)
		return err
	})
	if err != nil || !s.execute {
		return plan, err
	}
	if share || s.share {
		return plan.executeShare(client)
	}
	return plan, plan.execute(client)
}

// rejectLiveGroup returns an error if the group has members. A missing group is fine, because the commit creates it.
func rejectLiveGroup(client *cli.Session, name string) error {
	described, err := describeGroup(client, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	if err == nil && described.State != stateEmpty {
		err = fmt.Errorf("group %s is %s with %s: stop them first; `firn group describe` lists them", name,
			described.State, human.Count(len(described.Members), "member"))
	}
	return err
}

// targets returns the partitions whose offsets are to be reset.
func (s *seekRequest) targets(client *cli.Session, model kadm.OffsetResponses) (map[string][]int32, error) {
	targets := make(map[string][]int32)
	if len(s.choice) == 0 || s.toGroup != "" {
		model.Each(func(o kadm.OffsetResponse) {
			if s.choice.Has(o.Topic, o.Partition) {
				targets[o.Topic] = append(targets[o.Topic], o.Partition)
			}
		})
		if len(targets) == 0 && s.toGroup != "" {
			return nil, noOffsets(s.toGroup, s.choice)
		}
		if len(targets) == 0 {
			return nil, fmt.Errorf("%w; specify the topics", noOffsets(s.group, s.choice))
		}
		return targets, nil
	}
	topics, err := records.FindTopics(client.Ctx, client.Admin, cli.SortedKeys(s.choice))
	if err != nil {
		return nil, err
	}
	if err := s.choice.Check(topics); err != nil {
		return nil, err
	}
	for topic, partitions := range s.choice {
		if partitions == nil {
			partitions = topics[topic].Partitions.Numbers()
		}
		targets[topic] = partitions
	}
	return targets, nil
}

// plan computes the new offset for each partition in targets. model holds the offsets that --shift or --to-group start
// from.
func (s *seekRequest) plan(ctx context.Context, targets map[string][]int32, committed, model kadm.OffsetResponses,
	bounds records.ListedBounds,
) (*seekPlan, error) {
	plan := &seekPlan{Group: s.group, Partitions: []seekPartition{}}
	for _, topic := range cli.SortedKeys(targets) {
		for _, partition := range slices.Sorted(slices.Values(targets[topic])) {
			found, err := bounds.Of(ctx, topic, partition)
			if err != nil {
				return nil, err
			}
			move := seekPartition{Topic: topic, Partition: partition, Status: "would be moved"}
			if now, ok := committed.Lookup(topic, partition); ok {
				move.Committed = &now.At
			}
			from := s.offsets
			if s.to == "" {
				base, ok := model.Lookup(topic, partition)
				if !ok {
					return nil, fmt.Errorf("group %s has no committed offset in %s partition %d to shift: use --to", s.group,
						topic, partition)
				}
				from = records.Shifted(base.At, s.shift)
			}
			resolved := from.Resolve(found)
			move.Offset, move.Lag, move.Note = resolved.Start, found.End-resolved.Start, resolved.Note
			plan.Partitions = append(plan.Partitions, move)
		}
	}
	return plan, nil
}

func (p *seekPlan) offsets() kadm.Offsets {
	offsets := make(kadm.Offsets)
	for _, move := range p.Partitions {
		offsets.AddOffset(move.Topic, move.Partition, move.Offset, -1)
	}
	return offsets
}

// execute commits the offsets.
func (p *seekPlan) execute(client *cli.Session) error {
	p.Executed = true
	answers, err := client.Admin.CommitOffsets(client.Ctx, p.Group, p.offsets())
	if err != nil {
		return fmt.Errorf("commit offsets of group %s: %w", p.Group, err)
	}
	return p.settle(answers)
}

// settle records each partition's commit result.
func (p *seekPlan) settle(answers kadm.OffsetResponses) error {
	var failed []error
	for i := range p.Partitions {
		move := &p.Partitions[i]
		answer, ok := answers.Lookup(move.Topic, move.Partition)
		err := errors.Join(answer.Err, cli.RequireInResponse(ok))
		// A coordinator returns UNKNOWN_MEMBER_ID for a non-member's commit while the group has members.
		if errors.Is(err, kerr.UnknownMemberID) {
			err = fmt.Errorf("members have joined the group, stop them first: %w", err)
		}
		move.Status = "moved"
		if err != nil {
			move.Status, move.Error = "failed", err.Error()
			failed = append(failed, fmt.Errorf("reset the offset of group %s in %s partition %d: %w",
				p.Group, move.Topic, move.Partition, err))
		}
	}
	return cli.Failures("partition", len(p.Partitions), failed)
}

func (p *seekPlan) WriteText(w io.Writer) error {
	header := []string{"TOPIC", "PARTITION", "COMMITTED", "TO", "LAG", "STATUS"}
	noted := slices.ContainsFunc(p.Partitions, func(m seekPartition) bool { return m.Note != "" })
	if noted {
		header = append(header, "NOTE")
	}
	rows := make([][]string, 0, len(p.Partitions))
	for _, move := range p.Partitions {
		row := []string{move.Topic, strconv.Itoa(int(move.Partition)), cli.OffsetText(move.Committed),
			cli.Decimal(move.Offset), cli.Decimal(move.Lag), cli.StatusText(move.Status, move.Error)}
		if noted {
			row = append(row, move.Note)
		}
		rows = append(rows, row)
	}
	if err := cli.Table(w, header, rows); err != nil || p.Executed {
		return err
	}
	_, err := fmt.Fprintln(w, "\nDry run, nothing was changed: use --execute to commit these offsets.")
	return err
}
