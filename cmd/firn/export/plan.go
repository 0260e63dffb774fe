package export

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/export"
)

func planCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan TOPIC --to DIR",
		Short: "Divide an export into splits for other processes to write",
		Long: "Write an export plan to the destination, and print it. `firn export run` writes a split, and\n" +
			"`firn export commit` completes the plan. Until then, this command prints the same plan again.",
		Example: "  firn export plan flights --to out >plan.json",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	f.jobs = 1 // the splits run elsewhere, so the local CPU count is irrelevant
	f.AddStoreFlags()
	f.addPlanFlags()
	cli.PrintResult(cmd, func(_ *cobra.Command, args []string) (*printedPlan, error) {
		s, err := f.begin(args[0])
		if err != nil {
			return nil, err
		}
		defer s.close()
		request := s.request()
		request.InSteps = true
		plan, resumed, err := s.Open(s.ctx, s, request)
		s.noteDoubts()
		if err == nil && plan.Number == 0 { // such a plan is not stored, so its commit cannot learn what it has reached
			_, err = s.Settle(s.ctx, plan)
		}
		if err != nil {
			return nil, s.explain(err)
		}
		if err := s.in.Unread.Err(s.in.Topic); err != nil {
			return newPrintedPlan(plan, s.destination), cli.Partial(err)
		}
		if !resumed && plan.IsHeldBack() {
			return newPrintedPlan(plan, s.destination), cli.Partial(s.heldBack())
		}
		return newPrintedPlan(plan, s.destination), nil
	})
	format := cmd.Flags().Lookup("format") // plans are read by programs, so default to JSON
	format.DefValue = cli.FormatJSON
	_ = format.Value.Set(cli.FormatJSON) // cannot fail for a string flag
	return cmd
}

func (s *session) request() export.Request {
	return export.Request{
		To: s.destination.url.String(), Topic: s.in.Topic, TopicID: s.in.TopicID, Partitions: s.in.Partitions,
		Layout: s.flags.layout, SplitBytes: int64(s.flags.splitBytes), Jobs: s.flags.jobs,
		NamedRegistry: s.flags.Registry.Named(), Once: s.flags.every == 0, ContinueAfter: s.flags.earlierTopic,
	}
}

// Complete implements export.Topic.
func (s *session) Complete(ctx context.Context, last *export.Plan, request *export.Request) (err error) {
	switch {
	case last == nil || last.Number == 0:
	case last.TopicID != s.in.TopicID.Hex():
		s.note("topic %s has a different id than in the last run: its records are appended, and offsets may repeat",
			s.in.Topic)
	case s.flags.Offsets.From.Kind != records.AtStart && !s.continued:
		s.note("continuing where plan %d ended: the start of -o applies only to a partition's first run", last.Number)
	}
	if s.in.Batches.Window = request.Layout.Window; last != nil && last.Layout.Window != s.in.Batches.Window {
		s.in.Batches.Window = last.Layout.Window
		s.note("continuing with the time window of the first run: %s", s.in.Batches.Window)
	}
	s.continued = true
	s.warnOfCompaction()
	if request.Wanted, err = s.in.Wanted(reader.Resolving{Repeats: s.flags.every > 0}); err != nil {
		return err
	}
	from, idle := map[int32]int64{}, last != nil
	for _, w := range request.Wanted {
		from[w.Partition] = request.Start(last, w)
		idle = idle && from[w.Partition] >= w.To
	}
	if !idle || s.Watermarks != nil { // a superseded cluster is idle, but cannot tell that the table is complete
		if err := s.checkOwner(ctx); err != nil {
			return err
		}
	}
	return s.in.TakePin(from)
}

// heldBack returns the reason for exit status 3 if a transaction has outlasted --timeout.
func (s *session) heldBack() error {
	return fmt.Errorf("a transaction is still open after %v, so committed records may be missing: repeat the export "+
		"later, or raise --timeout", s.flags.timeout)
}

// warnOfCompaction prints the warning about compaction, once for each command.
func (s *session) warnOfCompaction() {
	if s.compactionChecked {
		return
	}
	s.compactionChecked = true
	if warning := s.in.CompactionWarning(s.in.Batches.Window); warning != "" {
		s.note("%s", warning)
	}
}
