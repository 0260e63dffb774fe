package consume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/tiering/bulk"
)

// bucketFlags are --from-bucket and its related flags.
type bucketFlags struct {
	store    string // a URL or reader.StoreOfBroker; empty to fetch from the brokers
	noBroker bool
	cluster  string
	lease    time.Duration
	resume   string
	server   *cli.HTTPFlag
}

func (b *bucketFlags) addFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&b.store, "from-bucket", "",
		"read from the object store at this `URL`, as in firn.object.store (without a URL: the broker's store)")
	flags.Lookup("from-bucket").NoOptDefVal = reader.StoreOfBroker
	flags.BoolVar(&b.noBroker, "no-broker", false,
		"from-bucket: do not contact a broker; read the latest checkpoint and the objects uploaded since")
	flags.StringVar(&b.cluster, "cluster", "",
		"no-broker: cluster `ID`, as in the bucket's keys (default the only cluster that no restore has taken over)")
	flags.DurationVar(&b.lease, "lease", reader.DefaultPinLease,
		"from-bucket: how long the objects stay pinned without progress; the command releases them when it exits")
	flags.StringVar(&b.resume, "resume", "",
		"from-bucket: save the output position in this `FILE`, and resume from it if it exists")
	b.server = cli.AddHTTPFlag(cmd)
}

func (b *bucketFlags) wanted() bool { return b.store != "" }

// check validates the flags and returns the topic arguments. Because the value of --from-bucket is optional, pflag
// treats the URL in `--from-bucket URL` as an argument; check moves it from args to b.store. most limits
// the number of topics.
func (b *bucketFlags) check(changed func(name string) bool, args []string, most int) (topics []string, err error) {
	if !changed("from-bucket") {
		for _, name := range []string{"no-broker", "cluster", "lease", "resume", "http"} {
			if changed(name) {
				return nil, fmt.Errorf("--%s requires --from-bucket", name)
			}
		}
		return args, nil
	}
	if url := slices.IndexFunc(args, cli.IsURL); url >= 0 && b.store == reader.StoreOfBroker {
		b.store = args[url]
		args = slices.Delete(slices.Clone(args), url, url+1)
	}
	for _, other := range []struct{ name, why string }{
		{"regex", "it reads one topic"},
		{"group", "--resume saves its position"},
		{"follow", "new records are not in the bucket yet"},
		{"rack", "it does not read from replicas"},
	} {
		if changed(other.name) {
			return nil, fmt.Errorf("--from-bucket and --%s are mutually exclusive: %s", other.name, other.why)
		}
	}
	switch {
	case b.store == "":
		return nil, errors.New("--from-bucket is empty: specify the URL of the object store, or the flag without a value")
	case len(args) == 0 || len(args) > most:
		return nil, fmt.Errorf("--from-bucket reads one topic, not %d, unless you add --in-order", len(args))
	case b.lease <= 0:
		return nil, errors.New("--lease must be positive")
	case b.cluster != "" && !b.noBroker:
		return nil, errors.New("--cluster requires --no-broker: a broker knows its cluster id")
	case b.noBroker && b.store == reader.StoreOfBroker:
		return nil, errors.New("--no-broker requires the object store: --from-bucket URL")
	case b.noBroker && (changed("lease") || changed("http") || changed("brokers")):
		return nil, errors.New("--no-broker cannot be combined with -b, --lease or --http")
	}
	return args, nil
}

// catchBrokenPipe catches SIGPIPE (as with `| head`), so that the write fails and pins are released before the process
// exits.
func catchBrokenPipe() (stop func()) {
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	return func() { signal.Stop(broken) }
}

// runFromBucket prints one topic's records directly from the bucket.
func (c *Request) runFromBucket(cmd *cobra.Command, output records.Output) (err error) {
	ctx, notes := cmd.Context(), cmd.ErrOrStderr()
	defer catchBrokenPipe()()
	marks, err := openBookmark(c.bucket.resume)
	if err == nil {
		marks.evaluator, err = c.query.evaluator, marks.setWindow(c.filter.Window)
	}
	if err != nil {
		return err
	}
	source, err := c.openBucketSource(ctx, notes)
	if err != nil {
		return err
	}
	defer source.close(ctx, notes)
	wanted, err := c.bucketSpans(ctx, source, marks)
	if err != nil {
		return err
	}
	if err := marks.begin(source.snapshot, wanted.spans); err != nil {
		return err
	}
	for _, note := range wanted.notes {
		fmt.Fprintf(notes, "firn: %s\n", note)
	}
	reading := NewReading(TopicSpans{source.snapshot.Topic: wanted.spans}, c.Limit)
	for _, note := range reading.notes {
		fmt.Fprintf(notes, "firn: %s\n", note)
	}
	warn(notes, c.bucketWarning(ctx, source.snapshot, wanted))
	c.configure(reading, cmd, output)
	objects := bulk.NewReader(bulk.Options{Bucket: source.bucket, Snapshot: source.snapshot})
	index := func(partition int32) records.Index { return objects.TimeIndex(partition) }
	if err := reading.findSkips(ctx, source.snapshot.Topic, index); err != nil {
		return err
	}
	if !c.NoProgress && !cli.IsTerminal(cmd.OutOrStdout()) {
		reading.progress = cli.NewProgress(notes, time.Now())
	}
	load := newBucketLoad(source, reading, marks, cmd.OutOrStdout())
	load.notes = notes
	err = errors.Join(load.run(ctx), marks.save(cmd.OutOrStdout()))
	reading.progress.End()
	if err != nil {
		return load.advise(err)
	}
	if reading.limit != 0 {
		wanted.tellMissing(notes, source.snapshot.Topic)
		warn(notes, wanted.held.Note())
	}
	return nil
}

// bucketSpans holds the offset range to read from the bucket in each partition, along with warnings for the user.
type bucketSpans struct {
	spans   map[int32]records.Span
	notes   []string
	missing []missingOffsets
	held    records.Held
}

// missingOffsets is a requested range [from, to) that is not in the bucket yet.
type missingOffsets struct {
	partition int32
	from, to  int64
}

// bucketSpans resolves the request to an offset range per partition, treating the end of the remote segments as the
// partition's end. Requested offsets beyond that are reported as missing, if the log end offset is known. A position
// saved by --resume overrides the start.
func (c *Request) bucketSpans(ctx context.Context, source *bucketSource, marks *bookmark) (bucketSpans, error) {
	wanted := bucketSpans{spans: make(map[int32]records.Span)}
	snapshot := source.snapshot
	for _, partition := range c.Partitions {
		if !slices.ContainsFunc(snapshot.Partitions, func(p bulk.Partition) bool { return p.Partition == partition }) {
			return wanted, cli.NoPartition(snapshot.Topic, partition, len(snapshot.Partitions))
		}
	}
	all, err := reader.BucketBounds(ctx, source.bucket, snapshot, c.Offsets, c.Partitions)
	if err != nil {
		return wanted, err
	}
	counted, err := c.countInBucket(ctx, source, all)
	if err != nil {
		return wanted, err
	}
	for i := range snapshot.Partitions {
		p := &snapshot.Partitions[i]
		bounds, chosen := all[p.Partition]
		if !chosen {
			continue
		}
		offsets := counted[p.Partition].offsets
		resolved := offsets.Resolve(bounds)
		if err := counted[p.Partition].err; err != nil {
			resolved.Note = shortfall(err)
		}
		if c.Offsets.From.Kind == records.AtOffset && c.Offsets.From.Value > p.End {
			resolved.Note = fmt.Sprintf("offset %d is not in the bucket yet, which ends at %d", c.Offsets.From.Value, p.End)
		}
		if logEnd, known := source.logEnds[p.Partition]; known {
			if from, to := offsets.Beyond(bounds, resolved.Start, logEnd); from < to {
				wanted.missing = append(wanted.missing, missingOffsets{p.Partition, from, to})
			}
			written := source.highWatermarks[p.Partition]
			if from, to := offsets.Beyond(bounds, resolved.Start, written); max(from, logEnd) < to {
				wanted.held.Add(snapshot.Topic, p.Partition, logEnd)
			}
		}
		if next, known := marks.next(snapshot, p.Partition); known {
			if next < p.Start {
				wanted.notes = append(wanted.notes, gone(snapshot.Topic, p.Partition, next, p.Start))
			}
			resolved.Start, resolved.Note = max(next, p.Start), ""
		}
		wanted.spans[p.Partition] = resolved
	}
	return wanted, nil
}

// gone returns a message that the offsets [from, to) of a partition have been deleted.
func gone(topic string, partition int32, from, to int64) string {
	return fmt.Sprintf("%s partition %d: offsets %d to %d were deleted: they are below the log start offset",
		topic, partition,
		from, to-1)
}

func (b *bucketSpans) tellMissing(w io.Writer, topic string) {
	for _, missing := range b.missing {
		fmt.Fprintf(w, "firn: %s partition %d: offsets %d to %d were not read: they have not been uploaded to the "+
			"bucket yet\n", topic, missing.partition, missing.from, missing.to-1)
	}
}
