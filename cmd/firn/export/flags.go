package export

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/export"
)

const (
	// maxJobs is a sanity limit for --jobs.
	maxJobs = 1024
	// leastSplitBytes is the minimum --split-size. It catches a size whose unit was forgotten.
	leastSplitBytes = 1 << 10
)

// flags holds the flags of all export commands. Each command registers only the ones it needs.
type flags struct {
	cmd     *cobra.Command
	brokers *cli.BrokerFlag
	server  *cli.HTTPFlag

	store                 string
	noBroker, fromBrokers bool
	cluster               string
	registry              *cli.RegistryFlag

	to           string
	iceberg      bool
	catalog      string
	table        string
	earlierTopic string
	every        time.Duration
	offset       string
	offsets      records.OffsetRange
	window       cli.WindowFlags
	partitions   []int32
	layout       export.Layout
	text, binary bool
	splitBytes   cli.BytesFlag
	lease        time.Duration

	splits   *export.SplitRange // set only for `export run`
	jobs     int
	limit    rateFlag
	progress string
	scratch  string

	skipWhereErrors bool
}

func newFlags(cmd *cobra.Command) *flags {
	f := &flags{cmd: cmd, brokers: cli.AddBrokerFlag(cmd), server: cli.AddHTTPFlag(cmd)}
	// Show no default in the help, because the address is discovered through the brokers.
	cmd.Flags().Lookup("http").DefValue = ""
	return f
}

func (f *flags) addSourceFlags() {
	f.registry = cli.AddRegistryFlag(f.cmd)
	set := f.cmd.Flags()
	set.StringVar(&f.store, "from-bucket", "",
		"read remote segments from the object store at this `URL` (without a URL: the broker's), and fail if it cannot "+
			"be opened")
	set.Lookup("from-bucket").NoOptDefVal = consume.StoreOfBroker
	set.BoolVar(&f.fromBrokers, "from-brokers", false, "read everything through the Kafka protocol")
	set.BoolVar(&f.noBroker, "no-broker", false, "from-bucket: do not contact a broker, and read only uploaded records")
	set.StringVar(&f.cluster, "cluster", "",
		"no-broker: cluster `ID`, as in the bucket's keys (default the only cluster that no restore has taken over)")
	// Because the value of --from-bucket is optional, pflag treats the URL in `--from-bucket URL` as an argument.
	check := f.cmd.Args
	f.cmd.Args = func(cmd *cobra.Command, args []string) error {
		if f.store == consume.StoreOfBroker && len(args) == 2 {
			if !cli.IsURL(args[1]) {
				args[0], args[1] = args[1], args[0]
			}
			if cli.IsURL(args[1]) {
				f.store, args = args[1], args[:1]
			}
		}
		return check(cmd, args)
	}
}

func (f *flags) addPlanFlags() {
	set := f.cmd.Flags()
	set.StringVar(&f.to, "to", "", "destination `DIR`, or a URL as in firn.object.store: s3://BUCKET/PREFIX")
	set.BoolVar(&f.iceberg, "iceberg", false, "write an Iceberg table (default as in the last run, initially plain files)")
	set.StringVar(&f.catalog, "catalog", "",
		"`URL` of an Iceberg REST catalog, or a file with its properties; implies --iceberg, and makes --to optional")
	set.StringVar(&f.table, "table", "", "catalog: the table's `NAMESPACE.TABLE`; both are created if missing")
	set.StringVar(&f.earlierTopic, "continue-after", "",
		"continue an Iceberg table although its topic was recreated; `ID` is the earlier topic's, as the error shows it")
	set.StringVarP(&f.offset, "offset", "o", "start", records.OffsetRangeHelp+". FROM applies only to the first run")
	set.Int32SliceVarP(&f.partitions, "partitions", "p", nil, "export only these partitions")
	f.window.Add(set)
	set.StringVar(&f.layout.Where, "where", "", cli.WhereHelp+"; the table remembers it")
	f.addSkipFlag()
	f.addOptionFlags()
	set.BoolVar(&f.text, "text", false, "the same as --bytes text")
	set.BoolVar(&f.binary, "binary", false, "the same as --bytes binary")
	set.Var(&f.splitBytes, "split-size", "size of a split, as stored in the log (default up to 256MiB)")
	f.addLeaseFlag()
	f.cmd.ValidArgsFunction = cli.CompleteTopics(f.brokers, 1)
}

func (f *flags) addLeaseFlag() {
	f.cmd.Flags().DurationVar(&f.lease, "lease", consume.DefaultPinLease,
		"how long the objects to read stay pinned without progress; finishing releases them")
}

func (f *flags) addWorkFlags() {
	set := f.cmd.Flags()
	set.IntVarP(&f.jobs, "jobs", "j", 0, "number of files written in parallel (default one per CPU core)")
	set.Var(&f.limit, "limit", "maximum read rate, such as 50MB/s")
	f.addChoice(&f.progress, "progress", "progress on stderr: a line on a terminal, or JSON every second (default auto)",
		progressAuto, progressJSON, progressNone)
	f.addScratchFlag()
	f.addSkipFlag()
}

func (f *flags) addScratchFlag() {
	f.cmd.Flags().StringVar(&f.scratch, "scratch", "",
		"`DIR` for temporary files (default the destination, or $TMPDIR for an object store)")
}

func (f *flags) addChoice(value *string, name, usage string, known ...string) {
	f.cmd.Flags().Var(choiceFlag{value, known}, name, usage)
	cli.CompleteFlag(f.cmd, name, known...)
}

func (f *flags) changed(name string) bool { return f.cmd.Flags().Changed(name) }

// check rejects invalid or conflicting flags, and sets the default of --jobs.
func (f *flags) check() error {
	switch {
	case f.changed("from-bucket") && f.store == "":
		return errors.New("--from-bucket is empty: specify the URL of the object store, or the flag without a value")
	case f.changed("registry") && f.registry.URL == "":
		return errors.New("--registry is empty: specify the URL of the schema registry")
	case f.fromBrokers && f.store != "":
		return errors.New("--from-brokers and --from-bucket are mutually exclusive")
	case f.cluster != "" && !f.noBroker:
		return errors.New("--cluster requires --no-broker: a broker knows its cluster id")
	case f.noBroker && (f.store == "" || f.store == consume.StoreOfBroker):
		return errors.New("--no-broker requires the object store: --from-bucket URL")
	case f.noBroker && slices.ContainsFunc([]string{"brokers", "http", "lease"}, f.changed):
		return errors.New("--no-broker cannot be combined with --brokers, --http or --lease")
	case f.changed("lease") && f.lease <= 0:
		return errors.New("--lease must be positive")
	case f.changed("jobs") && (f.jobs < 1 || f.jobs > maxJobs):
		return fmt.Errorf("--jobs must be between 1 and %d", maxJobs)
	case f.jobs == 0:
		f.jobs = runtime.GOMAXPROCS(0)
	}
	return nil
}

func (f *flags) checkPlan() error {
	switch {
	case f.changed("catalog") && f.catalog == "":
		return errors.New("--catalog is empty: specify the catalog's URL or a properties file")
	case (f.catalog == "") != (f.table == ""):
		return errors.New("--catalog and --table NAMESPACE.TABLE must be used together")
	case f.catalog != "" && f.changed("iceberg") && !f.iceberg:
		return errors.New("--catalog cannot be combined with --iceberg=false")
	case f.changed("every") && f.every < time.Second:
		return errors.New("--every must be at least 1s")
	case f.to == "" && f.catalog == "":
		return errors.New("--to is missing: specify a directory, or s3://BUCKET/PREFIX")
	case f.changed("split-size") && f.splitBytes < leastSplitBytes:
		return errors.New("--split-size must be at least 1k: try 256MiB")
	}
	if err := cmp.Or(f.setBytes(), f.setLists(), f.checkWhere()); err != nil {
		return err
	}
	f.layout.NamedRegistry = f.changed("registry")
	return f.setSelection()
}

func (f *flags) setSelection() (err error) {
	switch {
	case f.every > 0 && slices.ContainsFunc([]string{"since", "until", "max-lateness"}, f.changed):
		return errors.New("--every cannot be combined with --since, --until or --max-lateness, because the export would " +
			"pass the other records for good: use -o @TIME to set its start")
	case f.layout.Upserts() && f.changed("max-lateness") && !f.changed("until"):
		return errors.New("--max-lateness is for a time window, which only --mode append has")
	}
	if f.layout.Window, err = f.window.Window(time.Now(), f.cmd.ErrOrStderr()); err != nil {
		return err
	}
	f.offsets, err = records.ParseOffsetRange(f.offset, time.Now())
	if f.every == 0 && !f.layout.Upserts() { // the note advises --until
		cli.NoteTimeRange(f.cmd.ErrOrStderr(), f.offsets)
	}
	return err
}

func (f *flags) setBytes() error {
	switch {
	case f.text && f.binary:
		return errors.New("--text and --binary are mutually exclusive")
	case (f.text || f.binary) && f.layout.Bytes != "":
		return errors.New("--bytes cannot be combined with --text or --binary")
	case f.text:
		f.layout.Bytes = columns.String
	case f.binary:
		f.layout.Bytes = columns.Binary
	}
	return nil
}

// choiceFlag is a flag with a fixed set of values. It is empty if not given.
type choiceFlag struct {
	value *string
	known []string
}

// Set implements pflag.Value.
func (c choiceFlag) Set(text string) error {
	if !slices.Contains(c.known, text) {
		return fmt.Errorf("use one of %s", strings.Join(c.known, ", "))
	}
	*c.value = text
	return nil
}

// String implements pflag.Value.
func (c choiceFlag) String() string { return *c.value }

// Type implements pflag.Value.
func (c choiceFlag) Type() string { return strings.Join(c.known, "|") }

// rateFlag is a rate in bytes per second.
type rateFlag struct{ cli.BytesFlag }

// Set implements pflag.Value.
func (r *rateFlag) Set(text string) error { return r.BytesFlag.Set(strings.TrimSuffix(text, "/s")) }
