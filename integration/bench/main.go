//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case len(os.Args) == 2 && os.Args[1] == assistCommand:
		err = runAssistant(ctx, os.Stdin, os.Stdout)
	case len(os.Args) == 7 && os.Args[1] == producerCommand:
		err = runProducer(ctx, os.Args[2:], os.Stdin, os.Stdout)
	case len(os.Args) == 2 && os.Args[1] == storeCommand:
		err = runStore(ctx, os.Stdout)
	case len(os.Args) == 2 && os.Args[1] == touchCommand:
		err = touchMemory(ctx)
	default:
		err = run(ctx, os.Args[1:], os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// options are what the command line says.
type options struct {
	rows, results      string
	page               string // "" writes none
	events             string
	firn, kafkaLib     string
	earlier            string // the firn that takes Kafka's place; "" is none
	versitygw, rdkafka string
	python             string
	scratch            string
	brokerCPU          int
	stored             bool // print the results of earlier runs, and measure nothing
	effort             effort
}

// effort is how long a row is looked at.
type effort struct {
	name       string // "" for the default
	blocks     int
	javaBlocks int     // in place of blocks where each run starts Java; 0 is as many
	runSeconds float64 // that a run is made to take
	mostPerRun int64   // bytes
	// A row warms Kafka for leastWarmUp, and on until it has converged or had mostWarmUp for each node.
	leastWarmUp, mostWarmUp time.Duration
	openSeconds             float64       // that a run of an open loop takes
	settling                time.Duration // for what a broker does of its own after its start
	startRepeats            int
	historyBytes            int64   // of a topic in the bucket: more than the broker keeps in memory
	scale                   float64 // of sizes that take long to make: partitions, segments, gigabytes
	withDefault             bool    // firn's default policy is measured, too
}

// thorough is what the page is made with.
var thorough = effort{
	blocks: 5, runSeconds: 3, mostPerRun: 2e9, leastWarmUp: 30 * time.Second, mostWarmUp: 6 * time.Minute,
	openSeconds: 6, settling: settling, startRepeats: 3, historyBytes: 4e9, scale: 1, withDefault: true,
}

// brief has shorter runs, and less time for Kafka's compiler.
var brief = effort{
	name:   "brief",
	blocks: 3, runSeconds: 2, mostPerRun: 1e9, leastWarmUp: 15 * time.Second, mostWarmUp: 2 * time.Minute, openSeconds: 2,
	settling: settling, startRepeats: 2, historyBytes: 15e8, scale: 1, javaBlocks: 1,
}

// quick reports whether rows run, and large differences between two firns. Kafka stays cold.
var quick = effort{
	name:   "quick",
	blocks: 1, runSeconds: 0.7, mostPerRun: 5e8, openSeconds: 1.5,
	settling: time.Second, startRepeats: 1, historyBytes: 6e8, scale: 0.05,
}

func parse(args []string, out io.Writer) (options, error) {
	o := options{effort: thorough}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.StringVar(&o.rows, "rows", "goals",
		"rows by name, with * and ?: goals, all, or some of them; list names them, none makes the page only")
	flags.StringVar(&o.results, "results", "docs/internals/benchmarks.json", "file that stores the results")
	flags.StringVar(&o.page, "page", "docs/benchmarks.md", "page to generate; empty to write none")
	flags.StringVar(&o.events, "events", "cmd/firn/demo/data/flights-2013-01.jsonl.gz",
		"lines to make records of, gzipped")
	flags.StringVar(&o.firn, "firn", os.Getenv("FIRN_BIN"), "the built firn")
	flags.StringVar(&o.earlier, "earlier", "", "another firn, to take Kafka's place")
	flags.StringVar(&o.kafkaLib, "kafka", os.Getenv("FIRN_KAFKA_LIB"), "folder with Kafka's jars; empty if not needed")
	flags.StringVar(&o.versitygw, "versitygw", os.Getenv("FIRN_VERSITYGW"), "the S3 server")
	flags.StringVar(&o.rdkafka, "rdkafka", os.Getenv("FIRN_RDKAFKA_PERFORMANCE"), "librdkafka's rdkafka_performance")
	flags.StringVar(&o.python, "python", os.Getenv("FIRN_PYTHON"), "the Python with confluent-kafka")
	flags.StringVar(&o.scratch, "scratch", os.TempDir(), "folder for data, on the disk to measure; some 30 GB")
	flags.BoolVar(&o.stored, "stored", false, "print the stored results of the rows instead of running them")
	flags.IntVar(&o.brokerCPU, "broker-cpu", 0, "processor of the brokers; the client should be pinned to another")
	blocks := flags.Int("blocks", 0, "blocks of Kafka, firn, firn, Kafka for a row; 0 leaves it to the effort")
	flags.Func("effort", "thorough (the default), brief, or quick to see whether rows run", func(name string) error {
		switch name {
		case "thorough":
		case "brief":
			o.effort = brief
		case "quick":
			o.effort = quick
		default:
			return errors.New("it is thorough, brief or quick")
		}
		return nil
	})
	err := flags.Parse(args)
	if err == nil && flags.NArg() > 0 {
		err = fmt.Errorf("%q: rows are named with -rows", flags.Arg(0))
	}
	if *blocks > 0 {
		o.effort.blocks, o.effort.startRepeats, o.effort.javaBlocks = *blocks, *blocks, 0
	}
	return o, err
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args, out)
	if err != nil {
		return err
	}
	all := table()
	rows := make([]report.Row, len(all))
	for i, e := range all {
		rows[i] = e.Row
	}
	if o.rows == "list" {
		list(out, rows)
		return nil
	}
	if o.rows == "none" { // the page only: somebody has changed a headline or the method
		file, err := report.Load(o.results)
		if err != nil {
			return err
		}
		return writePage(o, file, rows)
	}
	if o.earlier != "" {
		for i := range rows {
			rows[i].Subject, rows[i].Base, rows[i].Goals = "firn", "the earlier one", nil
		}
	}
	chosen, err := report.Select(rows, o.rows)
	if err != nil {
		return err
	}
	if o.stored {
		return showStored(out, o.results, chosen)
	}
	if ran, err := isolate(ctx, chosen); ran || err != nil {
		return err
	}
	file, err := report.Load(o.results)
	if err != nil {
		return err
	}
	if file.Machine, err = machine(ctx, o, file.Machine); err != nil {
		return err
	}
	b, err := newBench(o, out)
	if err != nil {
		return err
	}
	defer b.close()
	if o.effort.name != quick.name {
		if err := touchMemory(ctx); err != nil {
			return err
		}
	}
	commit := describeCommit(ctx)
	for i, row := range chosen {
		b.say("%s (%d of %d)", row.Name, i+1, len(chosen))
		result := b.measure(ctx, entryOf(all, row.Name))
		if ctx.Err() != nil {
			return ctx.Err() // what has been measured is written
		}
		result.Commit, result.Effort = commit, o.effort.name
		result.Processor, result.Kernel = file.Machine.Processor, file.Machine.Kernel
		file.Results[row.Name] = result
		if err := errors.Join(file.Save(o.results), writePage(o, file, rows)); err != nil {
			return err
		}
		fmt.Fprint(out, file.Describe(row))
	}
	return nil
}

func writePage(o options, file *report.File, rows []report.Row) error {
	if o.page == "" {
		return nil
	}
	return file.WriteSummary(o.page, rows, headlines())
}

func list(out io.Writer, rows []report.Row) {
	seconds := 0
	for _, row := range rows {
		kind := "goals"
		if row.ByName {
			kind = "by name"
		} else {
			seconds += row.Seconds
		}
		fmt.Fprintf(out, "%-44s %-8s class %-2s about %4d s  %s\n", row.Name, kind, row.Class, row.Seconds, row.What)
	}
	fmt.Fprintf(out, "%d rows; all of goals take about %d minutes\n", len(rows), seconds/60)
}

func showStored(out io.Writer, results string, rows []report.Row) error {
	file, err := report.Load(results)
	if err != nil {
		return err
	}
	for _, row := range rows {
		if result, ran := file.Results[row.Name]; ran {
			fmt.Fprintf(out, "%s (%s, %s): %s\n%s", row.Name, result.Taken, result.Commit, row.What, file.Describe(row))
		}
	}
	return nil
}

// newBench makes the folder for all data.
func newBench(o options, out io.Writer) (*bench, error) {
	for flag, value := range map[string]string{"firn": o.firn, "kafka": o.kafkaLib} {
		if _, err := os.Stat(value); err != nil && (flag != "kafka" || value != "") {
			return nil, fmt.Errorf("-%s: %w; `make bench-kafka` sets it", flag, err)
		}
	}
	if _, err := exec.LookPath("taskset"); err != nil {
		return nil, fmt.Errorf("brokers are pinned with taskset: %w", err)
	}
	events, err := replay.LoadEvents(o.events)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.scratch, "firn-bench-")
	if err != nil {
		return nil, err
	}
	return &bench{
		options: o, events: events, out: out, dir: dir, began: time.Now(), brokers: map[brokerKind]*running{},
	}, nil
}

// describeCommit names the commit that is measured, and says if files differ from it. The docs do not count, because
// they have the results of the rows before.
func describeCommit(ctx context.Context) string {
	output, err := exec.CommandContext(ctx, "git", "describe", "--always", "--abbrev=10").Output()
	if err != nil {
		return "no commit"
	}
	commit := strings.TrimSpace(string(output))
	if exec.CommandContext(ctx, "git", "diff", "--quiet", "HEAD", "--", ":/", ":(top,exclude)docs").Run() != nil {
		commit += "-dirty"
	}
	return commit
}
