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
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/export"
)

const (
	// maxJobs is a sanity limit for --jobs.
	maxJobs = 1024
	// leastSplitBytes is the minimum --split-size. It catches a size whose unit was forgotten.
	leastSplitBytes = 1 << 10
	// defaultTimeout is the default of --timeout. Most transactions end within seconds.
	defaultTimeout = 30 * time.Second
)

// flags holds the flags of all export commands. Each command registers only the ones it needs.
type flags struct {
	cmd *cobra.Command
	*reader.SourceFlags

	to           string
	iceberg      bool
	catalog      string
	table        string
	earlierTopic string
	every        time.Duration
	timeout      time.Duration
	window       cli.WindowFlags
	layout       export.Layout
	encodings    reader.EncodingFlags
	text, binary bool
	splitBytes   cli.BytesFlag

	splits   *export.SplitRange // set only for `export run`
	jobs     int
	limit    rateFlag
	progress string
	scratch  string

	skipWhereErrors bool
}

func newFlags(cmd *cobra.Command) *flags {
	return &flags{cmd: cmd, SourceFlags: reader.NewSourceFlags(cmd)}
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
	set.StringVarP(&f.Offset, "offset", "o", "start", records.OffsetRangeHelp+". FROM applies only to the first run")
	set.Int32SliceVarP(&f.Partitions, "partitions", "p", nil, "export only these partitions")
	f.window.Add(set)
	set.StringVar(&f.layout.Where, "where", "", cli.WhereHelp+"; the table remembers it")
	f.encodings.Add(f.cmd, "the `PARTS` that --where decodes if they have a schema id: auto, all, key, value or none")
	f.addSkipFlag()
	f.addOptionFlags()
	set.BoolVar(&f.text, "text", false, "the same as --bytes text")
	set.BoolVar(&f.binary, "binary", false, "the same as --bytes binary")
	set.Var(&f.splitBytes, "split-size", "size of a split, as stored in the log (default up to 256MiB)")
	set.DurationVar(&f.timeout, "timeout", defaultTimeout,
		"how long to wait for transactions that are open at the start; if one stays open, exit with 3")
	f.AddLeaseFlag()
	f.cmd.ValidArgsFunction = cli.CompleteTopics(f.Brokers, 1)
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
	if err := f.Check(); err != nil {
		return err
	}
	switch {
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
	case f.timeout < 0:
		return errors.New("--timeout must not be negative")
	case f.changed("timeout") && f.changed("every"):
		return errors.New("--timeout cannot be combined with --every, whose next run gets what a transaction holds back")
	case f.to == "" && f.catalog == "":
		return errors.New("--to is missing: specify a directory, or s3://BUCKET/PREFIX")
	case f.changed("split-size") && f.splitBytes < leastSplitBytes:
		return errors.New("--split-size must be at least 1k: try 256MiB")
	}
	if err := f.setBytes(); err != nil {
		return err
	}
	if err := f.setLists(); err != nil {
		return err
	}
	if err := f.setWhere(); err != nil {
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
	f.Offsets, err = records.ParseOffsetRange(f.Offset, time.Now())
	if f.every == 0 && !f.layout.Upserts() { // the note advises --until
		cli.NoteTimeRange(f.cmd.ErrOrStderr(), f.Offsets)
	}
	return err
}

// wantsAll reports whether the export reads every partition up to its last stable offset. Only then can it tell through
// which time the destination is complete.
func (f *flags) wantsAll() bool {
	return !f.NoBroker && len(f.Partitions) == 0 && f.Offsets.To.Kind == records.AtEnd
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
