package export

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/table/export"
)

// Command is `firn export`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "export TOPIC --to DIR",
		Short: "Export a topic to Parquet files or an Iceberg table",
		Long: "Export all committed records of a topic to Parquet files, in a directory or an object store. Run it " +
			"again to\n" +
			"add new records. It is safe to kill at any time: each offset appears in the files exactly once.\n\n" +
			"With --iceberg or --catalog, the files form an Apache Iceberg table, and each run commits one snapshot. New\n" +
			"fields become columns. The table remembers its options, including --iceberg. With --mode upsert or\n" +
			"--mode debezium, it has the newest row of each key.\n\n" +
			"Remote segments are read directly from the bucket, and the rest through the Kafka protocol. So the command\n" +
			"also works on topics that are not tiered, and on other Kafka clusters.\n\n" +
			"After exit status 0, the destination has every selected record that was committed before complete_through,\n" +
			"apart from accepted misfits. Misfits are values that are not in their columns, records that were deleted\n" +
			"before the export or lost after it, and records that cannot be converted to rows, which go to " +
			export.DeadLetterPrefix + ".\n" +
			"Every run exits with 3 while the destination has more of them than --max-misfits.\n\n" +
			"With --schema infer, a value that does not fit its column is null there and is kept in the column other.\n" +
			"The command reports such values by field. --types sets the type of a column in advance.\n\n" +
			"With --schema registry, columns have the types of the records' schemas and follow new versions. A run fails\n" +
			"without committing if the registry is unavailable.\n\n" +
			"--where selects as in `firn consume`. --key-encoding and --decode apply to it, not to the columns, and none\n" +
			"of the three can be changed later. A run fails with status 3, without committing, at a type error or a\n" +
			"record that it cannot decode, or if none of its records has a field.\n\n" +
			"plan, run and commit do the same work in steps, across many machines. To export a topic that has one of\n" +
			"these names, put it last, after --.",
		Example: "  firn export flights --to out\n" +
			"  firn export flights --to s3://lake/flights --schema infer --partition-by day\n" +
			"  firn export flights --to lake/flights --iceberg --schema infer --every 1m\n" +
			"  firn export orders --to lake/orders --iceberg --schema registry\n" +
			"  firn export db.public.users --to lake/users --iceberg --schema connect --mode debezium\n" +
			"  firn export flights --catalog http://localhost:8181 --table web.flights",
		Args: cli.Takes(cobra.ExactArgs(1)),
	}
	f := newFlags(cmd)
	f.AddStoreFlags()
	f.addPlanFlags()
	f.addWorkFlags()
	cmd.Flags().DurationVar(&f.every, "every", 0,
		"repeat the export at this interval until interrupted; failures after the first run are reported and retried")
	cmd.AddCommand(planCommand(), runCommand(), commitCommand())
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*result, error) {
		s, err := f.begin(args[0])
		if err != nil {
			return nil, err
		}
		defer s.close()
		if f.every > 0 {
			return nil, s.exportEvery()
		}
		return s.exportAll()
	})
}

// exportAll plans, runs and commits one export. It returns a result along with an error if the export was committed
// with problems such as gaps, or if table maintenance failed. After any other error, the result is nil.
func (s *session) exportAll() (*result, error) {
	all, err := s.All(s.ctx, s, s.request())
	done := s.newResult(s.in.Topic)
	done.Add(all.Totals)
	done.layout, done.Diverged, done.Unverified, done.Waiting = all.Layout, all.Diverged, all.Unverified, all.Waiting
	done.setCompleteness(all.Completeness)
	if s.Watermarks == nil {
		done.CompleteThrough = ""
	}
	finished := err == nil || errors.Is(err, export.ErrMaintenance)
	if finished && s.flags.every == 0 && all.AsOf.IsZero() && len(all.Waiting) == 0 {
		done.held = s.heldBack()
	}
	s.noteLosses(done)
	s.noteMisfits(done)
	s.countUnmatched(done)
	done.countReads(&s.in.Batches)
	if err == nil {
		return done, done.problems()
	}
	if problems := done.problems(); problems != nil {
		s.note("%s", problems)
	}
	if finished {
		return done, err
	}
	return nil, s.explain(err)
}
