package consume

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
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
		"from-bucket: do not contact a broker; read only uploaded records, and exit with 3 if the backup has more")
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

// runFromBucket prints one topic's remote segments directly from the bucket, and then the rest from the brokers.
func (c *Request) runFromBucket(cmd *cobra.Command, brokers *cli.BrokerFlag, output records.Output) (err error) {
	ctx, notes := cmd.Context(), cmd.ErrOrStderr()
	defer catchBrokenPipe()()
	marks, err := openBookmark(c.bucket.resume)
	if err == nil {
		marks.evaluator, err = c.query.evaluator, marks.setWindow(c.filter.Window)
	}
	if err != nil {
		return err
	}
	source, err := c.openBucketSource(ctx, brokers, notes)
	if err != nil {
		return err
	}
	defer source.close(ctx, notes)
	topic := source.snapshot.Topic
	spans, unread, err := c.bucketSpans(ctx, source)
	if err != nil {
		return err
	}
	lacking := marks.resume(source.snapshot, spans)
	if err := marks.begin(source.snapshot, spans); err != nil {
		return err
	}
	reading := NewReading(TopicSpans{topic: spans}, c.Limit)
	for _, note := range reading.notes {
		fmt.Fprintf(notes, "firn: %s\n", note)
	}
	c.configure(reading, cmd, output)
	if source.brokers != nil {
		warn(notes, c.Held.Note())
		c.warnOfCompaction(notes, source.brokers, []string{topic})
		err = reading.findSkipsAtLeaders(source.brokers)
	} else {
		warn(notes, reader.CheckpointWarning(source.snapshot))
		objects := bulk.NewReader(bulk.Options{Bucket: source.bucket, Snapshot: source.snapshot})
		err = reading.findSkips(ctx, topic, func(partition int32) records.Index { return objects.TimeIndex(partition) })
	}
	if err != nil {
		return err
	}
	if !c.NoProgress && !cli.IsTerminal(cmd.OutOrStdout()) {
		reading.progress = cli.NewProgress(notes, time.Now())
	}
	load := newBucketLoad(source, reading, marks, cmd.OutOrStdout())
	err = load.run(ctx)
	if err == nil && !reading.Finished() {
		err = load.readRest(func() (*cli.Session, error) { return c.connectConsumer(ctx, brokers, reading) })
	}
	err = errors.Join(err, marks.save(cmd.OutOrStdout()))
	reading.progress.End()
	lacking = append(lacking, load.deleted...)
	if err != nil {
		return errors.Join(append(lacking, load.advise(err))...)
	}
	if len(unread) > 0 && c.needsEnd(reading) {
		lacking = append(lacking, unread.Err(topic))
	}
	return partial(lacking)
}

// partial returns the error for exit status 3 with the reasons why the output lacks records, or nil if there is none.
func partial(lacking []error) error {
	if err := errors.Join(lacking...); err != nil {
		return cli.Partial(err)
	}
	return nil
}

// needsEnd reports whether the output of a finished read would differ if the partitions had more records.
func (c *Request) needsEnd(r *Reading) bool { return r.limit != 0 || c.countsBack() }

// bucketSpans resolves the request to an offset range for each partition. Without a broker, the partitions end with
// their remote segments.
func (c *Request) bucketSpans(ctx context.Context, source *bucketSource,
) (spans map[int32]records.Span, unread reader.Unread, err error) {
	snapshot := source.snapshot
	if source.brokers != nil {
		all, err := c.Spans(source.brokers)
		return all[snapshot.Topic], nil, err
	}
	for _, partition := range c.Partitions {
		if !slices.ContainsFunc(snapshot.Partitions, func(p bulk.Partition) bool { return p.Partition == partition }) {
			return nil, nil, cli.NoPartition(snapshot.Topic, partition, len(snapshot.Partitions))
		}
	}
	all, err := reader.BucketBounds(ctx, source.bucket, snapshot, c.Offsets, c.Partitions)
	if err != nil {
		return nil, nil, err
	}
	counted, err := c.countInBucket(ctx, source, all)
	if err != nil {
		return nil, nil, err
	}
	spans = make(map[int32]records.Span, len(all))
	for partition, bounds := range all {
		span := counted[partition].offsets.Resolve(bounds)
		if err := counted[partition].err; err != nil {
			span.Note = shortfall(err)
		}
		if from := c.Offsets.From; from.Kind == records.AtOffset && from.Value > bounds.End {
			span.Note = fmt.Sprintf("offset %d is not in the bucket yet, which ends at %d", from.Value, bounds.End)
		}
		spans[partition] = span
	}
	unread, err = reader.FindUnread(ctx, source.bucket, snapshot, c.Offsets, all)
	return spans, unread, err
}

// gone returns a message that the offsets [from, to) of a partition have been deleted.
func gone(topic string, partition int32, from, to int64) string {
	return fmt.Sprintf("%s partition %d: offsets %d to %d were deleted: they are below the log start offset", topic,
		partition, from, to-1)
}
