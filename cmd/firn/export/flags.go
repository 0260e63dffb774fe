package export

import (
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
	"github.com/firnlog/firn/table/parquetfile"
)

const (
	// maxJobs is more than any machine has processors.
	maxJobs = 1024
	// leastSplitBytes catches a size whose unit was forgotten.
	leastSplitBytes = 1 << 10
)

// flags are the command line. Each command has the groups that it needs.
type flags struct {
	cmd     *cobra.Command
	brokers *cli.BrokerFlag
	server  *cli.HTTPFlag

	store                 string
	noBroker, fromBrokers bool
	cluster               string

	to           string
	offset       string
	offsets      records.OffsetRange
	partitions   []int32
	layout       export.Layout
	types        []string
	text, binary bool
	splitBytes   cli.BytesFlag
	lease        time.Duration

	jobs     int
	limit    rateFlag
	progress string
	scratch  string
}

func newFlags(cmd *cobra.Command) *flags {
	f := &flags{cmd: cmd, brokers: cli.AddBrokerFlag(cmd), server: cli.AddHTTPFlag(cmd)}
	cmd.Flags().Lookup("http").DefValue = "" // the brokers are always asked
	return f
}

func (f *flags) addSourceFlags() {
	set := f.cmd.Flags()
	set.StringVar(&f.store, "from-bucket", "",
		"read uploaded records from the object store with this `URL` (without a URL: the broker's), and fail if it "+
			"cannot be opened")
	set.Lookup("from-bucket").NoOptDefVal = consume.StoreOfBroker
	set.BoolVar(&f.fromBrokers, "from-brokers", false, "read everything through Kafka's protocol")
	set.BoolVar(&f.noBroker, "no-broker", false, "from-bucket: contact no broker, and export only what is uploaded")
	set.StringVar(&f.cluster, "cluster", "",
		"no-broker: `ID` of the cluster, as in the bucket's keys (default the only one that no restore has taken over)")
	// After a flag whose value may be left out, the URL is one of the arguments.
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
	set.StringVar(&f.to, "to", "", "`FOLDER` of the table, or a URL as in firn.object.store: s3://BUCKET/FOLDER")
	set.StringVarP(&f.offset, "offset", "o", "start", records.OffsetRangeHelp+". FROM counts in the first run only")
	set.Int32SliceVarP(&f.partitions, "partitions", "p", nil, "export these partitions only")
	f.addChoice(&f.layout.Schema, "schema", "infer makes typed columns of JSON values (default as before, at first raw)",
		export.SchemaRaw, export.SchemaInfer)
	set.StringSliceVar(&f.types, "types", nil,
		"infer: `FIELD=TYPE`,… sets the type of a new column: boolean, long, double, timestamp, text or json")
	f.addChoice(&f.layout.PartitionBy, "partition-by",
		"day makes a folder for each day of the timestamps, in UTC (default as before, at first none)",
		export.ByNothing, export.ByDay)
	f.addChoice(&f.layout.Compression, "compression", "codec of the files (default as before, at first zstd)",
		parquetfile.Compressions()...)
	set.BoolVar(&f.text, "text", false, "keys and values are text (default as a sample shows)")
	set.BoolVar(&f.binary, "binary", false, "keys and values are bytes")
	set.Var(&f.splitBytes, "split-size", "size of a split, as stored in the log (default up to 256MiB)")
	set.DurationVar(&f.lease, "lease", consume.DefaultPinLease,
		"longest time that the broker keeps the objects of a plan; its commit releases them")
	f.cmd.ValidArgsFunction = cli.CompleteTopics(f.brokers, 1)
}

func (f *flags) addWorkFlags() {
	set := f.cmd.Flags()
	set.IntVarP(&f.jobs, "jobs", "j", 0, "files to write at a time (default one for each processor)")
	set.Var(&f.limit, "limit", "read at most so many bytes a second, such as 50MB/s")
	f.addChoice(&f.progress, "progress", "on stderr: a line on a terminal, or JSON each second (default auto)",
		progressAuto, progressJSON, progressNone)
	set.StringVar(&f.scratch, "scratch", "",
		"`FOLDER` for unfinished files (default the table's folder, or $TMPDIR for an object store)")
}

func (f *flags) addChoice(value *string, name, usage string, known ...string) {
	f.cmd.Flags().Var(choiceFlag{value, known}, name, usage)
	cli.CompleteFlag(f.cmd, name, known...)
}

func (f *flags) changed(name string) bool { return f.cmd.Flags().Changed(name) }

// check holds the flags of source and work against each other.
func (f *flags) check() error {
	switch {
	case f.changed("from-bucket") && f.store == "":
		return errors.New("--from-bucket is empty: give the URL of the store, or only the flag")
	case f.fromBrokers && f.store != "":
		return errors.New("--from-brokers and --from-bucket exclude each other")
	case f.cluster != "" && !f.noBroker:
		return errors.New("--cluster belongs to --no-broker: a broker knows its own")
	case f.noBroker && (f.store == "" || f.store == consume.StoreOfBroker):
		return errors.New("--no-broker needs to be told the store: --from-bucket URL")
	case f.noBroker && slices.ContainsFunc([]string{"brokers", "http", "lease"}, f.changed):
		return errors.New("--no-broker asks nobody: --brokers, --http and --lease do not go with it")
	case f.changed("jobs") && (f.jobs < 1 || f.jobs > maxJobs):
		return fmt.Errorf("--jobs must be between 1 and %d", maxJobs)
	case f.jobs == 0:
		f.jobs = runtime.GOMAXPROCS(0)
	}
	return nil
}

func (f *flags) checkPlan() (err error) {
	switch {
	case f.to == "":
		return errors.New("--to is missing: give a folder, or s3://BUCKET/FOLDER")
	case f.lease <= 0:
		return errors.New("--lease must be positive")
	case f.changed("split-size") && f.splitBytes < leastSplitBytes:
		return errors.New("--split-size must be at least 1k: try 256MiB")
	case f.text && f.binary:
		return errors.New("--text and --binary exclude each other")
	case f.text:
		f.layout.Bytes = columns.String
	case f.binary:
		f.layout.Bytes = columns.Binary
	}
	if f.layout.Types, err = columns.ParseTypes(f.types); err != nil {
		return fmt.Errorf("--types: %w", err)
	}
	f.offsets, err = records.ParseOffsetRange(f.offset, time.Now())
	return err
}

// choiceFlag is one of a few words; empty if it is not given.
type choiceFlag struct {
	value *string
	known []string
}

// Set implements pflag.Value.
func (c choiceFlag) Set(text string) error {
	if !slices.Contains(c.known, text) {
		return fmt.Errorf("%s are known", strings.Join(c.known, ", "))
	}
	*c.value = text
	return nil
}

// String implements pflag.Value.
func (c choiceFlag) String() string { return *c.value }

// Type implements pflag.Value.
func (c choiceFlag) Type() string { return strings.Join(c.known, "|") }

// rateFlag is bytes a second.
type rateFlag struct{ cli.BytesFlag }

// Set implements pflag.Value.
func (r *rateFlag) Set(text string) error { return r.BytesFlag.Set(strings.TrimSuffix(text, "/s")) }
