package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/textfile"
	"github.com/firnlog/firn/table/export"
)

const planHelp = "PLAN is a file with the output of `firn export plan`, or the destination directory or URL for its " +
	"latest plan. A table in a catalog needs the file."

func runCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run PLAN --split N",
		Short: "Write the files of one split of a plan",
		Long: "Write the files of one split. It is safe to repeat, on any machine, and to run twice concurrently. Dead\n" +
			"letters and gaps do not affect the exit status: `firn export commit` reports them.\n\n" + planHelp,
		Example: "  firn export run plan.json --split 17",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	f.addSourceFlags()
	f.addWorkFlags()
	split := cmd.Flags().Int("split", 0, "split number, starting at 0")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*result, error) {
		if !f.changed("split") {
			return nil, cli.UsageError(cmd, errors.New("--split is missing"))
		}
		return f.withPlan(args[0], func(s *session, plan *export.Plan, committed bool) (*result, error) {
			return s.runSplit(plan, committed, *split)
		})
	})
}

func (s *session) runSplit(plan *export.Plan, committed bool, n int) (*result, error) {
	// An Iceberg table does not keep a committed plan's splits.
	if (n < 0 || n >= len(plan.Splits)) && (!committed || s.Table == nil) {
		return nil, cli.UsageError(s.flags.cmd, fmt.Errorf("there is no split %d: the plan has %d, numbered from 0", n,
			len(plan.Splits)))
	}
	done := s.newResult(plan.Topic)
	if done.brief = true; committed {
		s.note("plan %d is already committed", plan.Number)
		return done, nil
	}
	if err := s.openTopic(plan.Topic); err != nil {
		return nil, err
	}
	if err := s.Resume(s.ctx, plan); err != nil {
		return nil, err
	}
	totals, err := s.RunSplit(s.ctx, plan, n, s.flags.jobs)
	if err != nil {
		return nil, s.explain(err)
	}
	done.Add(totals)
	done.layout, done.split = plan.Layout, true
	s.noteMisfits(done)
	done.countReads(&s.source)
	return done, nil
}

func commitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "commit PLAN",
		Short: "Commit a plan once all its splits are written",
		Long: "Check that all files of a plan exist, record the commit in the destination, and release the pinned " +
			"objects.\n" +
			"The exit status is 3 if the plan has dead letters or gaps, or if values of a declared schema are not in their " +
			"columns.\n\n" + planHelp,
		Example: "  firn export commit plan.json",
		Args:    cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	giveUp := cmd.Flags().Bool("give-up", false, "permanently skip the unfinished splits, and report them as gaps")
	return cli.PrintResult(cmd, func(_ *cobra.Command, args []string) (*result, error) {
		return f.withPlan(args[0], func(s *session, plan *export.Plan, _ bool) (*result, error) {
			return s.commit(plan, *giveUp)
		})
	})
}

func (s *session) commit(plan *export.Plan, giveUp bool) (*result, error) {
	commit := s.Destination().Commit
	if plan.Number == 0 {
		return s.newResult(plan.Topic), nil
	}
	if giveUp {
		commit = s.Destination().GiveUp
	}
	if _, err := s.Work().Pin(s.ctx, plan, &s.pin); err != nil {
		return nil, err
	}
	totals, err := commit(s.ctx, plan)
	if errors.As(err, new(*export.UnfinishedError)) {
		err = fmt.Errorf("%w: `firn export run PLAN --split N` writes one", err)
	}
	if err != nil {
		return nil, err
	}
	s.Release()
	err = s.Maintain(s.ctx, plan.Layout)
	done := s.newResult(plan.Topic)
	done.Add(totals)
	done.layout, done.Diverged, done.Unverified = plan.Layout, plan.Lost(), plan.Unverified
	s.noteMisfits(done)
	return done, errors.Join(done.problems(), err)
}

// step is the action of `export run` or `export commit` on a plan, which may already be committed.
type step func(s *session, plan *export.Plan, committed bool) (*result, error)

// withPlan loads an export plan, and calls do with it. name is either a file with the output of `firn export plan`, or
// a destination, whose newest plan is used. In both cases the full plan is read from the destination.
func (f *flags) withPlan(name string, do step) (*result, error) {
	if err := f.check(); err != nil {
		return nil, cli.UsageError(f.cmd, err)
	}
	named, err := readPlanArgument(name)
	if err != nil {
		return nil, err
	}
	s := &session{flags: f, ctx: f.cmd.Context(), compactionChecked: true} // `firn export plan` has warned
	defer s.close()
	if s.destination, err = parseDestination(named.To, named.Catalog, named.Table); err != nil {
		return nil, err
	}
	noPlan := fmt.Errorf("%s has no plan: create one with `firn export plan`, in a location that all machines share",
		s.destination)
	lacks := func(name string) bool {
		_, err := os.Stat(s.destination.url.Path + "/" + name)
		return errors.Is(err, os.ErrNotExist)
	}
	// Check before opening the destination, which would create the directory.
	if s.destination.isDirectory() && lacks(export.LedgerDir) && lacks("metadata") {
		return nil, noPlan
	}
	if err := s.openDestination(); err != nil {
		return nil, err
	}
	plan, committed, err := s.findPlan(named)
	switch {
	case err != nil:
		return nil, err
	case plan == nil && named.ID != "":
		return nil, fmt.Errorf("%s has neither committed nor kept the plan in %s: `firn export plan` prints the current one",
			s.destination, name)
	case plan == nil:
		return nil, noPlan
	case named.ID != "" && plan.ID != named.ID:
		return nil, fmt.Errorf("%s has a different plan %d than %s: `firn export plan` prints it", s.destination, plan.Number,
			name)
	}
	return do(s, plan, committed)
}

// findPlan loads the named plan from the destination, or the newest plan if named has no id.
func (s *session) findPlan(named printedPlan) (plan *export.Plan, committed bool, err error) {
	switch {
	case named.ID != "" && named.Number == 0:
		return &export.Plan{ID: named.ID, Topic: named.Topic}, false, nil
	case s.Table != nil:
		return s.Table.Find(s.ctx, named.ID)
	case named.ID == "":
		return s.Ledger.Last(s.ctx)
	}
	if plan, err = s.Ledger.Plan(s.ctx, named.Number); err == nil {
		_, committed, err = s.Ledger.Done(s.ctx, plan)
	}
	return plan, committed, err
}

// readPlanArgument parses the named file, which holds the output of `firn export plan`. If name is a directory or URL
// instead, it returns a printedPlan with only To set.
func readPlanArgument(name string) (named printedPlan, err error) {
	if info, err := os.Stat(name); strings.Contains(name, "://") || err == nil && info.IsDir() {
		return printedPlan{To: name}, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return named, fmt.Errorf("read the plan: %w", err)
	}
	defer file.Close()
	if json.NewDecoder(textfile.NewReader(file)).Decode(&named) != nil || named.ID == "" ||
		named.To+named.Catalog == "" {
		return named, fmt.Errorf("%s is not the JSON that `firn export plan` prints", name)
	}
	return named, nil
}
