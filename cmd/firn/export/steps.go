package export

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/textfile"
	"github.com/firnlog/firn/table/export"
)

const planHelp = "PLAN is a file with the output of `firn export plan`, or the destination directory or URL for its " +
	"latest plan. A table in a catalog needs the file."

func runCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run PLAN --split N",
		Short: "Write the files of one or more splits of a plan",
		Long: "Write the files of one split, or of a range of splits. It is safe to repeat, on any machine, and to run\n" +
			"twice concurrently. It reads only its own part of the plan, and renews the plan's pin. Dead letters and\n" +
			"gaps do not affect the exit status: `firn export commit` reports them.\n\n" + planHelp,
		Example: "  firn export plan flights --to out --split-size 1MiB >plan.json\n" +
			"  firn export run plan.json --split 0\n" +
			"  firn export run plan.json --splits 1:",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	f.AddStoreFlags()
	f.addWorkFlags()
	split := cmd.Flags().Int("split", 0, "split number, starting at 0")
	splits := cmd.Flags().String("splits", "", "`range` of splits: FROM:TO with TO excluded, FROM: for all from FROM on, "+
		"or FIRST-LAST")
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (_ *result, err error) {
		f.splits = &export.SplitRange{From: *split, To: *split + 1}
		switch {
		case f.changed("split") && f.changed("splits"):
			err = errors.New("--split and --splits are mutually exclusive")
		case f.changed("splits"):
			*f.splits, err = parseSplits(*splits)
		case !f.changed("split"):
			err = errors.New("--split is missing: specify a split's number, or a range with --splits FROM:TO")
		}
		if err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		return f.withPlan(args[0], (*session).runSplits)
	})
}

// parseSplits parses the value of --splits.
func parseSplits(text string) (export.SplitRange, error) {
	from, to, excluded := strings.Cut(text, ":")
	if excluded {
		from, to = cmp.Or(from, "0"), cmp.Or(to, strconv.Itoa(math.MaxInt32))
	} else if from, to, _ = strings.Cut(text, "-"); from == text {
		to = from
	}
	first, fromErr := strconv.ParseUint(from, 10, 31)
	end, toErr := strconv.ParseUint(to, 10, 31)
	if !excluded {
		end++
	}
	if fromErr != nil || toErr != nil || end <= first {
		return export.SplitRange{}, fmt.Errorf("--splits %q is not a range of splits: use 0:100 or 0-99 for the first 100",
			text)
	}
	return export.SplitRange{From: int(first), To: int(end)}, nil
}

// runSplits writes the splits that the flags select. Their range may extend beyond the plan's last split.
func (s *session) runSplits(plan *export.Plan, committed bool) (*result, error) {
	// An Iceberg table does not keep a committed plan's splits.
	if n := s.flags.splits.From; (n < 0 || n >= plan.SplitCount()) && (!committed || s.Table == nil) {
		return nil, cli.UsageError(s.flags.cmd, fmt.Errorf("there is no split %d: the plan has %d, numbered from 0", n,
			plan.SplitCount()))
	}
	done := s.newResult(plan.Topic)
	done.brief = true
	if committed {
		s.note("plan %d is already committed", plan.Number)
		return done, nil
	}
	if err := s.openTopic(plan.Topic); err != nil {
		return nil, err
	}
	if err := s.Resume(s.ctx, plan); err != nil {
		return nil, err
	}
	totals, err := s.RunSplits(s.ctx, plan, *s.flags.splits, s.flags.jobs)
	if err != nil {
		return nil, s.explain(err)
	}
	done.Add(totals)
	done.layout, done.split = plan.Layout, true
	s.noteMisfits(done)
	done.countReads(&s.in.Batches)
	s.countUnmatched(done)
	if done.Skipped > 0 { // the commit does not learn of them
		return done, cli.Partial(done.skippedError())
	}
	return done, nil
}

func commitCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "commit PLAN",
		Short: "Commit a plan once all its splits are written",
		Long: "Check that all files of a plan exist, record the commit in the destination, and release the pinned " +
			"objects.\n" +
			"The exit status is 3 if the destination has more misfits than the plan's --max-misfits.\n\n" + planHelp,
		Example: "  firn export plan flights --to out >plan.json\n" +
			"  firn export run plan.json --splits 0:\n" +
			"  firn export commit plan.json",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	f.addScratchFlag() // maintenance rewrites files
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
		return s.report(s.newResult(plan.Topic))
	}
	if giveUp {
		commit = s.Destination().GiveUp
	}
	if _, err := s.Work().Pin(s.ctx, plan, &s.in.Pin.Held); err != nil {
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
	done, problems := s.report(done)
	return done, errors.Join(problems, err)
}

// report adds the destination's completeness to the result of a commit, and returns its problems.
func (s *session) report(done *result) (*result, error) {
	completeness, err := s.Completeness(s.ctx)
	if err != nil {
		return done, err
	}
	done.setCompleteness(completeness)
	s.noteLosses(done)
	if done.layout.Schema != "" { // a plan that had nothing to do has no layout, on which the advice depends
		s.noteMisfits(done)
	}
	return done, done.problems()
}

// step is the action of `export run` or `export commit` on a plan, which may already be committed.
type step func(s *session, plan *export.Plan, committed bool) (*result, error)

// withPlan loads an export plan, and calls do with it. name is either a file with the output of `firn export plan`, or
// a destination, whose newest plan is used. In both cases the plan itself is read from the destination.
func (f *flags) withPlan(name string, do step) (*result, error) {
	if err := f.check(); err != nil {
		return nil, cli.UsageError(f.cmd, err)
	}
	named, err := readPlanArgument(name)
	if err != nil {
		return nil, err
	}
	s := f.newSession()
	s.compactionChecked = true // `firn export plan` has warned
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
	s.Ledger.Part = s.flags.splits
	if s.Table != nil {
		s.Table.Part = s.flags.splits
	}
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
	if decodePlanName(textfile.NewReader(file), &named) != nil || named.ID == "" || named.To+named.Catalog == "" {
		return named, fmt.Errorf("%s is not the JSON that `firn export plan` prints, saved as UTF-8", name)
	}
	named.To = storeurl.Stored(named.To)
	return named, nil
}

// decodePlanName decodes the fields that identify a printed plan. They precede the splits, which it does not read
// unless another program has reordered the fields.
func decodePlanName(r io.Reader, named *printedPlan) error {
	decoder, fields := json.NewDecoder(r), map[string]json.RawMessage{}
	if _, err := decoder.Token(); err != nil {
		return err
	}
	for previous := ""; decoder.More(); {
		token, err := decoder.Token()
		name, _ := token.(string)
		if name == "splits" && previous == "columns" && fields["topic"] != nil {
			break
		}
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		fields[name], previous = value, name
	}
	text, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, named)
}
