package consume

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/source"
)

const orderHelp = "--in-order merges the partitions of all topics by timestamp. Each partition keeps its order, and " +
	"the\ncommand says so if the output therefore goes back in time.\n\n"

// checkOrder validates --in-order and --scratch.
func (c *Request) checkOrder(given func(flag string) bool) error {
	if !c.inOrder {
		if given("scratch") {
			return errors.New("--scratch requires --in-order")
		}
		return nil
	}
	const needsAll, onlyCommitted = "it needs all partitions", "it merges only committed records"
	for _, other := range []struct {
		name  string
		given bool
		why   string
	}{
		{"follow", c.Follow, "an idle partition could still get an older record"},
		{"group", given("group"), needsAll},
		{"share", given("share"), needsAll},
		{"resume", given("resume"), "`firn replay --in-order` can resume"},
		{"rack", given("rack"), "it reads from the leaders"},
		{"print-control-records", c.control, onlyCommitted},
		{"isolation read_uncommitted", c.Isolation == cli.ReadUncommitted, onlyCommitted},
	} {
		if other.given {
			return fmt.Errorf("--in-order and --%s are mutually exclusive: %s", other.name, other.why)
		}
	}
	return nil
}

// ordering is the state of a read with --in-order.
type ordering struct {
	*Request
	flags   *reader.SourceFlags
	sources []*reader.Source
	spans   []scan.Span
	bounds  []kgo.FetchPartition // for layouts; one for each span
	reading *Reading
	out     io.Writer
	text    bytes.Buffer

	last      int64 // the timestamp of the last printed record that had one
	backwards int   // the number of records that were older than that
	first     string
	deleted   []error
	unread    []error // with --no-broker, the records that only the backup has

	mu sync.Mutex // guards the request's selector and decoder, and stderr
}

// runInOrder prints the records of all partitions in the order of time.
func (c *Request) runInOrder(cmd *cobra.Command, brokers *cli.BrokerFlag, output records.Output) error {
	f, stderr := reader.SourceFlagsOf(cmd, brokers, c.bucket.server), cmd.ErrOrStderr()
	f.Store, f.NoBroker, f.Cluster, f.Lease = c.bucket.store, c.bucket.noBroker, c.bucket.cluster, c.bucket.lease
	f.Offsets, f.Partitions, f.FromBrokers = c.Offsets, c.Partitions, !c.bucket.wanted()
	if c.bucket.wanted() {
		defer catchBrokenPipe()()
	}
	o := &ordering{Request: c, flags: f, reading: NewReading(nil, c.Limit), out: cmd.OutOrStdout(), last: scan.AtOnce}
	c.configure(o.reading, cmd, output)
	defer o.close()
	if err := o.open(cmd); err != nil {
		return err
	}
	if len(o.spans) == 0 {
		return o.lacks()
	}
	scratch, warning, err := scan.FindScratch(c.scratchDir, len(o.spans))
	if err != nil {
		return fmt.Errorf("--in-order needs scratch space: %w", err)
	}
	warn(stderr, warning)
	o.reading.total = o.reading.offsetsLeft()
	if !c.NoProgress && !cli.IsTerminal(o.out) {
		o.reading.progress = cli.NewProgress(stderr, time.Now())
	}
	merge := scan.New(scratch, scan.DefaultLead, time.Now())
	err = merge.Run(o.sources[0].Ctx, o.spans, func(chunk *scan.Chunk) error {
		defer merge.Release(chunk)
		return o.print(chunk)
	}, o.tick)
	o.reading.progress.End()
	if o.backwards > 0 {
		warn(stderr, fmt.Sprintf("the output goes back in time at %s, because each partition keeps its order; the first "+
			"is %s", human.Count(o.backwards, "record"), o.first))
	}
	if err != nil && !errors.Is(err, errLimit) {
		return err
	}
	return o.lacks()
}

// lacks returns the error for exit status 3 if the output lacks records.
func (o *ordering) lacks() error {
	lacking := o.deleted
	if o.needsEnd(o.reading) {
		lacking = append(lacking, o.unread...)
	}
	return partial(lacking)
}

func (o *ordering) note(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	warn(o.reading.stderr, fmt.Sprintf(format, args...))
}

func (o *ordering) open(cmd *cobra.Command) error {
	topics := o.Choice.Names
	if o.Choice.patterns != nil {
		client, err := o.flags.Brokers.Connect(cmd.Context())
		if err != nil {
			return err
		}
		defer client.Close()
		found, err := o.Choice.find(client)
		if err != nil {
			return err
		}
		topics = cli.SortedKeys(found)
	}
	if o.flags.NoBroker {
		o.note("without a broker, the output has only the records that are in remote segments")
	}
	for _, topic := range topics {
		if err := o.openTopic(topic); err != nil {
			return err
		}
	}
	return nil
}

// openTopic adds the spans of a topic.
func (o *ordering) openTopic(name string) error {
	s := o.flags.NewSource(o.note)
	o.sources = append(o.sources, s)
	if err := s.Open(name); err != nil {
		return err
	}
	s.Batches.Window = o.filter.Window
	wanted, err := s.Wanted(reader.Resolving{CountRecords: true})
	if err != nil {
		return err
	}
	o.unread = append(o.unread, s.Unread.Err(name))
	warn(o.reading.stderr, s.CompactionWarning(o.filter.Window))
	topic := &scan.Topic{
		Name: name, Log: s.Log, Window: o.filter.Window, NewMatch: func() (scan.Match, error) { return o.match, nil },
	}
	var ranges []source.Range
	for _, w := range wanted {
		if w.From >= w.To {
			continue
		}
		ranges = append(ranges, w.Range)
		o.spans = append(o.spans, scan.Span{Topic: topic, Partition: w.Partition, Next: w.From, End: w.To})
		o.bounds = append(o.bounds, kgo.FetchPartition{
			Partition: w.Partition, LogStartOffset: w.LogStart, LastStableOffset: w.LogEnd, HighWatermark: w.LogEnd,
		})
		o.reading.add(name, w.Partition, records.Span{Start: w.From, End: w.To})
	}
	note, err := s.Prepare(ranges, o.query.selector.Lookup(name))
	if note != "" && err == nil {
		o.note("%s: %s", name, note)
	}
	return err
}

func (o *ordering) close() {
	for _, s := range o.sources {
		s.Pin.Release(s.Ctx)
		s.Close()
	}
}

// match lets all readers share the selector, which has to see every record to report the expression's problems.
func (o *ordering) match(record *kgo.Record) (bool, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.query.selector.Match(record)
}

func (o *ordering) print(chunk *scan.Chunk) error {
	o.text.Reset()
	failure := o.formatChunk(chunk)
	if _, err := o.out.Write(o.text.Bytes()); err != nil {
		return cmp.Or(failure, fmt.Errorf("write: %w", err))
	}
	if failure != nil {
		return failure
	}
	at := &o.spans[chunk.Span]
	if gap := chunk.Deleted; gap != nil {
		o.deleted = append(o.deleted, errors.New(gone(at.Name, at.Partition, gap.From, gap.To)))
	}
	o.reading.advance(at.Name, at.Partition, chunk.Next)
	return nil
}

// formatChunk puts the output for a chunk into o.text.
func (o *ordering) formatChunk(chunk *scan.Chunk) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reading.bytes += chunk.Size
	for i, from := range chunk.Origins {
		record, err := o.query.form(o.decoder, &chunk.Records[i])
		if err == nil {
			err = o.reading.write(&o.text, &o.bounds[from.Span], record)
		}
		if err != nil {
			return err
		}
		if records.HasTimestamp(record.Timestamp) {
			if from.Timestamp < o.last {
				o.backwards++
				if o.first == "" {
					o.first = fmt.Sprintf("offset %d of %s partition %d", record.Offset, record.Topic, record.Partition)
				}
			}
			o.last = from.Timestamp
		}
		if o.reading.limit == 0 {
			return errLimit
		}
	}
	return nil
}

func (o *ordering) tick() error {
	for _, s := range o.sources {
		_ = s.Pin.Renew(s.Ctx) // without the pin, the records come from the brokers
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.query.warn(o.reading.stderr)
	o.reading.progress.Tick(time.Now(), o.reading.describe)
	return nil
}
