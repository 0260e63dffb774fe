package consume

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
)

// idleProbe is how long a poll waits before the command checks whether the remaining offsets hold any records.
const idleProbe = time.Second

// FetchMaxWait is the consumer's fetch.max.wait.ms. It also delays the first fetch of a newly added partition.
const FetchMaxWait = time.Second

func (c *Request) run(cmd *cobra.Command, brokers *cli.BrokerFlag, output records.Output) error {
	switch {
	case c.inOrder:
		return c.runInOrder(cmd, brokers, output)
	case c.bucket.wanted():
		return c.runFromBucket(cmd, brokers, output)
	case c.share != "":
		return c.runAsShareMember(cmd, brokers, output)
	case c.group != "":
		return c.runAsMember(cmd, brokers, output)
	}
	admin, err := brokers.Connect(cmd.Context())
	if err != nil {
		return err
	}
	defer admin.Close()
	spans, err := c.Spans(admin)
	if err != nil {
		return err
	}
	reading := NewReading(spans, c.Limit)
	for _, note := range reading.notes {
		fmt.Fprintf(cmd.ErrOrStderr(), "firn: %s\n", note)
	}
	if !c.Follow {
		warn(cmd.ErrOrStderr(), c.Held.Note())
	}
	c.warnOfCompaction(cmd.ErrOrStderr(), admin, cli.SortedKeys(spans))
	c.configure(reading, cmd, output)
	if err := reading.findSkipsAtLeaders(admin); err != nil || reading.Finished() {
		return err
	}
	// Records on the same terminal would garble the progress line.
	if !c.Follow && !c.NoProgress && !cli.IsTerminal(cmd.OutOrStdout()) {
		reading.progress = cli.NewProgress(cmd.ErrOrStderr(), time.Now())
	}
	defer reading.progress.End()
	client, err := c.connectConsumer(cmd.Context(), brokers, reading)
	if err != nil {
		return err
	}
	defer client.Close()

	out := bufio.NewWriterSize(cmd.OutOrStdout(), 1<<16)
	if c.Follow && len(c.Partitions) == 0 {
		reading.discovery = newDiscovery(c.Choice, spans)
	}
	err = reading.Consume(client, out)
	if c.Follow && cmd.Context().Err() != nil {
		err = nil // an interrupt is the normal end of --follow
	}
	return errors.Join(err, out.Flush())
}

// connectConsumer returns a client that fetches what r has left to read.
func (c *Request) connectConsumer(ctx context.Context, brokers *cli.BrokerFlag, r *Reading) (*cli.Session, error) {
	// Fetch control records even if they are not printed: a log may end with one, and the read must reach the end.
	return brokers.Connect(ctx, append(r.limitMemory(), kgo.ConsumePartitions(r.Begins()),
		kgo.FetchMaxWait(FetchMaxWait), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(c.Isolation.Level()), kgo.KeepControlRecords(), kgo.Rack(c.rack))...)
}

// configure applies the request's filter and output options to r.
func (c *Request) configure(r *Reading, cmd *cobra.Command, output records.Output) {
	r.Output, r.window, r.control, r.Isolation, r.decoder = output, c.filter.Window, c.control, c.Isolation, c.decoder
	r.stderr, r.query, r.follows = cmd.ErrOrStderr(), c.query, c.Follow
	if c.Follow && c.Isolation == cli.ReadCommitted {
		r.held = &heldWatch{}
	}
}

// Reading prints consumed records and tracks the offsets that remain in each partition.
type Reading struct {
	left      TopicSpans // the unread range of each unfinished partition
	limit     int64      // the number of records left to print, or negative for no limit
	Isolation cli.IsolationFlag
	window    records.Window
	decoder   *decoder
	control   bool // print control records, too
	Output    records.Output
	progress  *cli.Progress
	total     int64 // the initial number of offsets to read, for the progress line
	bytes     int64 // size of the records read
	// Finds new topics and partitions during --follow; nil without --follow, or with --partitions or --group.
	discovery *discovery
	notes     []string
	line      []byte // reused from record to record
	// printed holds the offsets to commit next. It is nil outside a group.
	printed map[string]map[int32]kgo.EpochOffset

	skips  map[kafka.TopicPartition]skip.List // offsets outside the time window
	stderr io.Writer
	memory *fetchMemory // nil in benchmarks, which choose their own fetch sizes
	held   *heldWatch   // nil unless --follow reads committed records
	// flushed, if not nil, is called whenever Consume has written the records of a poll.
	flushed func() error

	query   queryFlags
	follows bool
	warned  int // the number of the expression's problems at the last check
}

// NewReading returns a Reading for the offset ranges in spans, ignoring empty ranges. limit is the maximum number of
// records to print, or 0 for no limit.
func NewReading(spans TopicSpans, limit int64) *Reading {
	r := &Reading{left: make(TopicSpans, len(spans)), limit: limit, skips: map[kafka.TopicPartition]skip.List{}}
	if limit == 0 {
		r.limit = -1
	}
	for _, topic := range cli.SortedKeys(spans) {
		for partition, wanted := range spans[topic] {
			if wanted.Note != "" {
				r.notes = append(r.notes, fmt.Sprintf("%s partition %d: %s", topic, partition, wanted.Note))
			}
			if wanted.Start >= wanted.End {
				continue
			}
			r.add(topic, partition, wanted)
		}
	}
	r.total = r.offsetsLeft()
	return r
}

// offsetsLeft returns the number of unread offsets. It is meaningless with --follow.
func (r *Reading) offsetsLeft() (left int64) {
	for _, partitions := range r.left {
		for _, wanted := range partitions {
			left += wanted.End - wanted.Start
		}
	}
	return left
}

// describe returns the progress line.
func (r *Reading) describe(elapsed time.Duration) string {
	done := r.total - r.offsetsLeft()
	return fmt.Sprintf("offset %d of %d (%d %%), %s, %s", done, r.total, 100*done/max(r.total, 1), human.Bytes(r.bytes),
		cli.PerSecond(r.bytes, elapsed))
}

func (r *Reading) add(topic string, partition int32, wanted records.Span) {
	if r.left[topic] == nil {
		r.left[topic] = make(map[int32]records.Span)
	}
	r.left[topic][partition] = wanted
}

// Begins returns the start offsets for kgo.ConsumePartitions.
func (r *Reading) Begins() map[string]map[int32]kgo.Offset {
	offsets := make(map[string]map[int32]kgo.Offset, len(r.left))
	for topic, partitions := range r.left {
		offsets[topic] = make(map[int32]kgo.Offset, len(partitions))
		for partition, wanted := range partitions {
			offsets[topic][partition] = kgo.NewOffset().At(wanted.Start)
		}
	}
	return offsets
}

// Finished reports whether there is nothing left to print.
func (r *Reading) Finished() bool { return len(r.left) == 0 || r.limit == 0 }

// Consume polls client and prints the records, until every partition is read to the end of its range or the record
// limit is reached.
func (r *Reading) Consume(client *cli.Session, out *bufio.Writer) error {
	for !r.Finished() {
		fetches, err := poll(client.Ctx, client)
		if err != nil {
			return err
		}
		idle, err := r.print(fetches, out)
		if err == nil && r.flushed != nil {
			err = r.flushed()
		}
		if err != nil {
			return err
		}
		r.progress.Tick(time.Now(), r.describe)
		r.pauseFinished(client, fetches)
		if idle {
			r.probe(client)
		}
		r.seekPastSkips(client)
		r.noteHeld(client)
		if r.discovery != nil {
			r.discovery.extend(client, r)
		}
	}
	return nil
}

// poll waits up to idleProbe for records.
func poll(ctx context.Context, client *cli.Session) (kgo.Fetches, error) {
	ctx, stop := context.WithTimeout(ctx, idleProbe)
	defer stop()
	fetches := client.PollFetches(ctx)
	if client.Ctx.Err() != nil {
		return nil, context.Cause(client.Ctx)
	}
	return fetches, nil
}

// print prints the fetched records and flushes the output. idle is true if nothing was fetched.
func (r *Reading) print(fetches kgo.Fetches, out *bufio.Writer) (idle bool, err error) {
	idle = true
	defer r.memory.polled()()
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if errors.Is(fetched.Err, records.ErrBudgetSpent) { // the client fetches the later records again
			idle, fetched.Err = false, nil
		}
		if errors.Is(fetched.Err, kerr.InvalidRecord) && err == nil { // the usual advice for this code is for producers
			err = fmt.Errorf("consume %s partition %d: INVALID_RECORD: the next records were corrupt before their upload; "+
				"`firn tier verify %[1]s` lists their offsets, and -o starts after them", fetched.Topic, fetched.Partition)
		}
		if fetched.Err != nil && !isContextError(fetched.Err) && err == nil {
			err = fmt.Errorf("consume %s partition %d: %w", fetched.Topic, fetched.Partition, fetched.Err)
		}
		if len(fetched.Records) > 0 && err == nil {
			idle = false
			err = r.take(out, &fetched.FetchPartition, fetched.Topic)
		}
	})
	if err != nil {
		_ = out.Flush() // so that the output ends with a whole record
		return idle, err
	}
	if err := out.Flush(); err != nil {
		return idle, fmt.Errorf("write: %w", err)
	}
	r.warnOfProblems()
	return idle, nil
}

func isContextError(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// take prints the matching records of one partition and advances its position.
func (r *Reading) take(out io.Writer, fetched *kgo.FetchPartition, topic string) error {
	left, ok := r.left[topic][fetched.Partition]
	if !ok {
		return nil
	}
	next, epoch := left.Start, int32(-1)
	for _, record := range fetched.Records {
		if record.Offset >= left.End {
			next = left.End
			break
		}
		if r.limit == 0 {
			break
		}
		if record.Offset < left.Start {
			continue
		}
		next, epoch = record.Offset+1, record.LeaderEpoch
		r.bytes += records.Size(record)
		if record.Attrs.IsControl() && !r.control {
			continue
		}
		record, err := r.query.choose(r.decoder, record)
		if err != nil {
			r.advance(topic, fetched.Partition, next-1)
			return err
		}
		if record == nil {
			continue
		}
		if err := r.write(out, fetched, record); err != nil {
			return err
		}
	}
	if r.printed != nil && next > left.Start {
		if r.printed[topic] == nil {
			r.printed[topic] = make(map[int32]kgo.EpochOffset)
		}
		r.printed[topic][fetched.Partition] = kgo.EpochOffset{Epoch: epoch, Offset: next}
	}
	r.advance(topic, fetched.Partition, next)
	return nil
}

// write prints one record.
func (r *Reading) write(out io.Writer, fetched *kgo.FetchPartition, record *kgo.Record) (err error) {
	if r.line, err = r.Output(r.line[:0], fetched, record); err != nil {
		return err
	}
	if _, err := out.Write(r.line); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	if r.limit > 0 {
		r.limit--
	}
	return nil
}

// forget stops reading a partition.
func (r *Reading) forget(topic string, partition int32) {
	if _, ok := r.left[topic][partition]; ok {
		r.advance(topic, partition, math.MaxInt64)
	}
}

// advance sets a partition's next offset to read, and removes the partition from r.left once it reaches the end of its
// range.
func (r *Reading) advance(topic string, partition int32, next int64) {
	left := r.left[topic][partition]
	left.Start = next
	if left.Start < left.End {
		r.left[topic][partition] = left
		return
	}
	delete(r.left[topic], partition)
	if len(r.left[topic]) == 0 {
		delete(r.left, topic)
	}
}

// pauseFinished stops fetching the partitions that have reached their end.
func (r *Reading) pauseFinished(client *cli.Session, fetches kgo.Fetches) {
	pause := make(map[string][]int32)
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if _, ok := r.left[fetched.Topic][fetched.Partition]; !ok {
			pause[fetched.Topic] = append(pause[fetched.Topic], fetched.Partition)
		}
	})
	if len(pause) > 0 {
		client.PauseFetchPartitions(pause)
	}
}

// probe advances past offsets without records, such as empty batches left by compaction and aborted transactions. kgo
// skips them silently, so if they are at the end of the range, the command would wait forever.
func (r *Reading) probe(client *cli.Session) {
	for topic, partitions := range r.left {
		for partition, left := range partitions {
			if left.End == math.MaxInt64 {
				continue // --follow has no end offset
			}
			if next, ok := r.emptyUpTo(client, topic, partition, left.Start); ok {
				r.advance(topic, partition, next)
			}
		}
	}
}

// emptyUpTo fetches once from offset. If the batches contain no records that a poll would return, it returns the offset
// after them and true. Any failure is left to the next poll, which reports or retries it.
func (r *Reading) emptyUpTo(client *cli.Session, topic string, partition int32, offset int64) (next int64, ok bool) {
	fetched, next, err := records.FetchOnce(client.Ctx, client.Client, topic, partition, offset, r.Isolation.Level())
	return next, err == nil && len(fetched.Records) == 0 && next > offset
}
