package replay

import (
	"errors"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/query/records"
)

// request holds the flags of `firn replay`.
type request struct {
	cmd     *cobra.Command
	from    *reader.SourceFlags
	filters reader.FilterFlags

	skipWhereErrors bool
	scratchDir      string

	toPattern string
	cluster   *cli.TargetFlags
	sending   produce.SendingFlags
	create    bool
	replicas  int16
	settings  []string

	id                 string
	rate               rateFlag
	dryRun, noProgress bool

	gathers   bool // several topics go into one
	inOrder   bool
	paceGroup string
	lead      time.Duration
	speed     speedFlag

	repartition, keepPartitions, newTimestamps bool
	force, ignoreSchemas, allowMissing         bool
	allowDuplicates                            bool
	copySchemas                                copyFlag
}

// Command is `firn replay`.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replay TOPIC… --to TOPIC",
		Short: "Copy selected records into another topic or cluster, exactly once",
		Long: "Copy committed records with their keys, headers and timestamps into a topic of this or any other Kafka\n" +
			"cluster. Records keep their partition and their order in it. The replay ends at the offsets that the\n" +
			"source has when it first starts. -o -N starts at the last N committed records of each partition,\n" +
			"before any filter.\n\n" +
			"After a failure, run the same command again: it continues where it stopped, and read_committed consumers\n" +
			"see each record once. After a success, it adds nothing, unless it has a relative time such as --since -2h.\n" +
			"Each run then copies what earlier runs have not, and exits with 3 after a gap between their windows.\n" +
			"The target recognises a replay by its topics, its selection and --id, as long as the topic exists\n" +
			"(Apache Kafka: for a week).\n\n" +
			"Several topics share one order, one pace and the same transactions. %t in --to stands for the name of each.\n" +
			"Without it, they all go into one topic.\n\n" +
			"For a job with windows, --pace-group merges the partitions by timestamp, and sends at most --lead of event\n" +
			"time beyond what the job has committed. --in-order only merges, and --speed follows the clock.\n\n" +
			"--where selects as in `firn consume`. The replay stops with status 3 at a type error or a record that it\n" +
			"cannot decode, and before its first write if no record has a field.\n\n" +
			"Before the first write, the command checks the target's partitions, retention and schema ids. If the\n" +
			"target has another schema registry, --copy-schemas registers the schemas there and translates the ids.",
		Example: "  firn replay flights --to one-day --create --since 2013-01-13 --until 24h --rate 500\n" +
			"  firn replay flights --to flights-late --create --where 'from == \"JFK\" && departure_delay_min > 60'\n" +
			"  firn replay flights flights-late --to '%t-rerun' --create --in-order\n" +
			"  firn replay flights --to copy --create --filter-key '^N14' --dry-run\n" +
			"  firn replay flights --to paced --create --since 2013-01-31 --pace-group delays --lead 1h\n" +
			"  firn replay flights --to flights --to-brokers staging:9092 --create --key N14228 --from-bucket",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	r := &request{cmd: cmd, from: reader.NewSourceFlags(cmd), cluster: cli.AddTargetFlags(cmd)}
	r.addFlags(cmd.Flags())
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*replayed, error) {
		j := &job{request: r, began: time.Now()}
		if last := len(args) - 1; last > 0 && args[last] == r.from.Store && cli.IsURL(args[last]) {
			args = args[:last]
		}
		r.gathers = len(args) > 1 && !strings.Contains(r.toPattern, sourceVerb)
		if err := j.settle(); err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		reader.LimitHeap(cmd.Context())
		result, err := j.run(args...)
		return result, j.reportWhere(err)
	})
}

func (r *request) addFlags(flags *pflag.FlagSet) {
	r.from.AddStoreFlags()
	r.from.AddLeaseFlag()
	r.cmd.ValidArgsFunction = cli.CompleteTopics(r.from.Brokers, 0)
	flags.StringVar(&r.scratchDir, "scratch", "", "`DIR` for temporary files (default $TMPDIR)")
	flags.StringVarP(&r.from.Offset, "offset", "o", "start", records.OffsetRangeHelp)
	flags.Int32SliceVarP(&r.from.Partitions, "partitions", "p", nil, "read only these partitions")
	r.filters.Add(r.cmd, "filter the JSON form of data with a schema: all, key, value, none, or auto (where it can be "+
		"decoded)")
	flags.BoolVar(&r.skipWhereErrors, "skip-where-errors", false, cli.SkipWhereErrorsHelp)
	flags.StringVar(&r.toPattern, "to", "", "target `TOPIC`, in which %t stands for the name of each source topic")
	flags.BoolVar(&r.create, "create", false,
		"create the target if it is missing, with the source's number of partitions and unlimited retention")
	flags.Int16VarP(&r.replicas, "replicas", "r", -1, "with --create: replication factor; -1 for the cluster's default")
	flags.StringArrayVarP(&r.settings, "config", "c", nil, "with --create: topic setting KEY=VALUE (repeatable)")
	flags.StringVar(&r.id, "id", "", "name of this replay; use a new name to copy the same records again")
	flags.Var(&r.rate, "rate", "maximum records a second, or bytes with a unit, such as 500 or 10MB/s")
	flags.BoolVar(&r.inOrder, "in-order", false,
		"merge the partitions of all topics by timestamp; the default with --repartition, --pace-group and --speed,\n"+
			"and for several topics with one target")
	flags.StringVar(&r.paceGroup, "pace-group", "",
		"stay at most --lead ahead of what this consumer `GROUP` has committed in the target")
	flags.DurationVar(&r.lead, "lead", scan.DefaultLead,
		"event time to send beyond the group's commits; keep it below the job's grace period")
	flags.Var(&r.speed, "speed", "send this much event time a second, such as 10x for ten seconds")
	flags.BoolVar(&r.dryRun, "dry-run", false, "count and check the records of a new replay, and write nothing")
	flags.BoolVar(&r.noProgress, "no-progress", false, "do not show progress on a terminal")
	flags.BoolVar(&r.repartition, "repartition", false, "partition by key, like the Java producer")
	flags.BoolVar(&r.keepPartitions, "keep-partitions", false,
		"keep partition numbers although the target has another number of partitions, or keys get other schema ids")
	flags.BoolVar(&r.newTimestamps, "new-timestamps", false, "give the records the time of the replay")
	flags.BoolVar(&r.force, "force", false,
		"write even if the target would delete the records or replace their timestamps")
	r.copySchemas.add(flags)
	flags.BoolVar(&r.ignoreSchemas, "ignore-schemas", false, "do not compare schema ids with the target's registry")
	flags.BoolVar(&r.allowDuplicates, "allow-duplicates", false,
		"continue although a restore of the target has kept records that this replay may have sent")
	flags.BoolVar(&r.allowMissing, "allow-missing", false,
		"continue past offsets that the source has deleted or lost since the replay began, and exit with 3")
	r.sending.AddTransactionalFlags(flags)
}

// settle validates and parses the flags without contacting a cluster.
func (j *job) settle() (err error) {
	switch given := j.cmd.Flags().Changed; {
	case j.toPattern == "":
		return errors.New("--to is missing: specify the target topic")
	case strings.Contains(targetOf(j.toPattern, ""), "%"):
		return errors.New("--to takes no percent verb except %t, the name of the source topic")
	case !j.create && (given("replicas") || given("config")):
		return errors.New("--replicas and --config require --create")
	case j.skipWhereErrors && !given("where"):
		return errors.New("--skip-where-errors requires --where")
	case j.repartition && j.keepPartitions:
		return errors.New("--repartition and --keep-partitions are mutually exclusive")
	case given("no-broker") && given("brokers"):
		return errors.New("--no-broker cannot be combined with --brokers: name the target with --to-brokers")
	}
	if err := j.checkPacing(); err != nil {
		return err
	}
	if j.merges() {
		// A merge writes to all partitions in turn, so a short linger would give batches of one or two records. A commit
		// or a full buffer still sends the records at once.
		j.sending.Linger = transactionInterval
	}
	if _, err = j.sending.Options(); err != nil {
		return err
	}
	if j.configs, err = topic.ParseConfigs(j.settings); err != nil {
		return err
	}
	if j.brokers, j.registry, err = j.cluster.Resolve(j.from.Registry); err != nil {
		return err
	}
	// A relative --since may have moved past a fixed --until since the first run. That is an error only for a new replay,
	// because a resumed one uses its stored window.
	if j.criteria, j.windowErr = j.filters.Criteria(j.began, j.cmd.ErrOrStderr()); j.windowErr != nil {
		if j.criteria, err = j.filters.Criteria(time.Unix(0, 0), io.Discard); err != nil {
			return j.windowErr
		}
	}
	return nil
}

func (r *request) paced() bool { return r.paceGroup != "" || r.speed > 0 }

func (r *request) merges() bool {
	return r.inOrder || r.paced() || (r.repartition || r.gathers) && !r.cmd.Flags().Changed("in-order")
}

func (r *request) checkPacing() error {
	switch given := r.cmd.Flags().Changed; {
	case given("pace-group") && r.paceGroup == "":
		return errors.New("--pace-group is empty: name the job's consumer group")
	case r.lead < time.Millisecond:
		return errors.New("--lead must be at least 1ms")
	case given("lead") && !r.paced() && !r.inOrder:
		return errors.New("--lead requires --pace-group")
	case r.paced() && given("in-order") && !r.inOrder:
		return errors.New("--pace-group and --speed cannot be combined with --in-order=false")
	}
	return nil
}
