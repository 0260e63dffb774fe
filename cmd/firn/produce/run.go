package produce

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

func (p *produceRequest) run(cmd *cobra.Command, brokers *cli.BrokerFlag) error {
	options, err := p.Options()
	if err != nil {
		return cli.UsageError(cmd, err)
	}
	if err := p.transaction.check(&p.SendingFlags, cmd.Flags().Changed); err != nil {
		return cli.UsageError(cmd, err)
	}
	if err := p.encoder.check(cmd.Flags().Changed, p.format); err != nil {
		return cli.UsageError(cmd, err)
	}
	options = append(options, p.transaction.options()...)
	defaults, err := p.defaults()
	if err != nil {
		return cli.UsageError(cmd, err)
	}
	input, err := p.input(cmd.InOrStdin())
	if err != nil {
		return cli.UsageError(cmd, err)
	}
	report, err := newReport(cmd.OutOrStdout(), p.reportFormat)
	if err != nil {
		return cli.UsageError(cmd, err)
	}
	// Topic size limits are known only after connecting, so kgo gets them through a callback.
	limits := records.NewTopicLimits(int32(p.BatchBytes))
	options = append(options, kgo.ProducerBatchMaxBytesFn(limits.ForBatch))
	// Only --timeout limits the retries, because a replica's recovery can outlast any fixed count.
	rejected := &rejections{}
	options = append(options, kgo.RecordRetries(math.MaxInt), kgo.WithLogger(rejected))
	client, release, err := brokers.ConnectBeyond(cmd.Context(), options...)
	if err != nil {
		return err
	}
	defer client.Close()
	if p.topic != "" { // fail for a missing topic before reading any input
		if _, err := limits.Of(client.Ctx, client.Admin, p.topic); err != nil {
			return err
		}
	}
	if err := p.encoder.start(client); err != nil {
		return err
	}
	release()

	delivery := newDelivery(client, p, limits, rejected)
	delivery.report, delivery.notes = report, cmd.ErrOrStderr()
	input.note = delivery.note
	if !p.noProgress {
		delivery.progress = cli.NewProgress(cmd.ErrOrStderr(), time.Now())
	}
	began := time.Now()
	err = p.transaction.run(client, func() error { return delivery.send(cmd.Context(), input, &defaults) })
	summary := delivery.summaryAfter(time.Since(began))
	summary.Transaction = p.transaction.outcome
	if p.format == records.FormatJSON || p.format == records.FormatJSONLines {
		return errors.Join(err, cli.WriteJSON(cmd.ErrOrStderr(), &summary))
	}
	return errors.Join(err, summary.WriteText(cmd.ErrOrStderr()))
}

// delivery sends the records of one `firn produce` run. It counts the acknowledgements and keeps the first failure.
type delivery struct {
	client   *cli.Session
	request  *produceRequest
	limits   *records.TopicLimits
	rejected *rejections
	stop     chan struct{} // closed at the first failure
	number   int64         // number of the last record passed to the client
	// True once the user was warned that a timestamp seems to be in seconds; owned by the reader goroutine.
	early bool
	// True once the user was told that a topic's retention is unknown; owned by the reader goroutine.
	unchecked bool
	report    *report       // guarded by mu once sending starts
	progress  *cli.Progress // guarded by mu once sending starts

	mu          sync.Mutex // guards the fields below
	notes       io.Writer  // receives warnings; nil once sending has finished
	summary     produceSummary
	failure     error
	outstanding int64
	// Cancels the client after --timeout without a response; runs only while records are outstanding.
	stalled *time.Timer
}

func newDelivery(client *cli.Session, request *produceRequest, limits *records.TopicLimits, rejected *rejections,
) *delivery {
	d := &delivery{client: client, request: request, limits: limits, rejected: rejected, stop: make(chan struct{})}
	d.stalled = time.AfterFunc(request.Timeout, func() { client.Cancel(rejected.stalled(request.Timeout)) })
	d.stalled.Stop()
	return d
}

// readAhead is the capacity, in records, of the channel from the goroutine that reads the input to the one that
// produces.
const readAhead = 256

// send produces records until the input ends, a record fails or the command is interrupted, and then waits for the
// outstanding acknowledgements.
func (d *delivery) send(interrupt context.Context, input records.Input, defaults *recordDefaults) error {
	defer d.stalled.Stop()
	client := d.client
	defer cli.AfterInterruptGrace(interrupt, func() { client.Cancel(context.Cause(interrupt)) })()

	var watcher sync.WaitGroup
	defer watcher.Wait()
	watching, stopWatching := context.WithCancel(client.Ctx)
	defer stopWatching()
	watcher.Go(func() { d.awaitPromotion(watching) })

	records := make(chan *kgo.Record, readAhead)
	inputErr := make(chan error, 1)
	reading, stopReading := context.WithCancel(client.Ctx)
	defer stopReading()
	// A read from standard input cannot be canceled, so read in a separate goroutine. After an interrupt, the goroutine
	// may stay blocked until the process exits.
	go func() { inputErr <- d.read(reading, input, defaults, records) }()
	interrupted, err := d.pass(interrupt, records)
	if interrupted {
		stopReading()
		d.passRest(records)
	}
	if err == nil && client.Flush(client.Ctx) != nil {
		err = context.Cause(client.Ctx)
	}
	switch failure := d.finish(); {
	case failure != nil: // the root cause of any other error
		return failure
	case err != nil:
		return err
	case interrupted:
		return context.Cause(interrupt)
	}
	return <-inputErr
}

// pass produces records until the input ends, a record fails or the command is interrupted.
func (d *delivery) pass(interrupt context.Context, records <-chan *kgo.Record) (interrupted bool, err error) {
	for {
		select {
		case record, more := <-records:
			if !more {
				return false, nil
			}
			d.number++
			d.produce(record, d.number)
			if d.request.sync && d.client.Flush(d.client.Ctx) != nil {
				return false, context.Cause(d.client.Ctx)
			}
		case <-d.stop:
			return false, nil
		case <-interrupt.Done():
			return true, nil
		case <-d.client.Ctx.Done():
			return false, context.Cause(d.client.Ctx)
		}
	}
}

// passRest produces the records that are still queued in the channel after an interrupt. It does not wait for more
// input.
func (d *delivery) passRest(records <-chan *kgo.Record) {
	for {
		select {
		case record, more := <-records:
			if !more {
				return
			}
			d.number++
			d.produce(record, d.number)
		default:
			return
		}
	}
}

// read prepares each record of input and sends it on records. It closes the channel when it returns.
func (d *delivery) read(ctx context.Context, input records.Input, defaults *recordDefaults, records chan<- *kgo.Record,
) error {
	defer close(records)
	for number := int64(1); ctx.Err() == nil; number++ {
		record, err := input.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := d.prepare(record, defaults); err != nil {
			return fmt.Errorf("record %d: %w", number, err)
		}
		select {
		case records <- record:
		case <-ctx.Done():
		}
	}
	return nil
}

func (d *delivery) prepare(record *kgo.Record, defaults *recordDefaults) error {
	if err := defaults.apply(record); err != nil {
		return err
	}
	if err := d.request.encoder.apply(record); err != nil {
		return err
	}
	if ms := record.Timestamp.UnixMilli(); !d.early && records.LooksLikeSeconds(ms) {
		d.early = true
		d.note(records.SecondsNote(ms))
	}
	limit, err := d.limits.Of(d.client.Ctx, d.client.Admin, record.Topic)
	if err != nil {
		return err
	}
	if !d.request.force && records.HasTimestamp(record.Timestamp) {
		if err := limit.Rules.CheckAge(record.Topic, record.Timestamp, time.Now()); err != nil {
			return fmt.Errorf("%w, or use --force", err)
		}
		if limit.Rules.Assumed && !d.unchecked {
			d.unchecked = true
			d.note(records.UncheckedNote(record.Topic))
		}
	}
	return checkPartition(record, limit.Partitions)
}

func (d *delivery) produce(record *kgo.Record, number int64) {
	d.mu.Lock()
	d.outstanding++
	if d.outstanding == 1 {
		d.stalled.Reset(d.request.Timeout)
	}
	d.mu.Unlock()
	d.client.Produce(d.client.Ctx, record, func(record *kgo.Record, err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.outstanding--
		if d.outstanding == 0 {
			d.stalled.Stop()
		} else {
			d.stalled.Reset(d.request.Timeout)
		}
		if err != nil {
			d.failed(fmt.Errorf("record %d: %w", number, d.request.Explain(d.limits, record, err)))
			return
		}
		d.acknowledged(record)
	})
}

// failed counts a record that was not acknowledged. The caller holds d.mu.
func (d *delivery) failed(err error) {
	if d.client.Ctx.Err() != nil {
		d.summary.Unknown++ // the client was canceled, so the record may or may not have been written
		return
	}
	d.summary.Failed++
	d.fail(err)
}

// fail records the first error and stops sending. The caller holds d.mu.
func (d *delivery) fail(err error) {
	if d.failure == nil {
		d.failure = err
		close(d.stop)
	}
}

// acknowledged counts and reports an acknowledged record. The caller holds d.mu.
func (d *delivery) acknowledged(record *kgo.Record) {
	d.summary.Records++
	d.summary.Bytes += records.Size(record)
	err := d.report.print(record)
	if d.outstanding == 0 { // flush when idle, so that the output is not delayed
		err = errors.Join(err, d.report.flush())
	}
	if err != nil {
		d.fail(fmt.Errorf("write: %w", err))
	}
	d.progress.Tick(time.Now(), func(elapsed time.Duration) string {
		return fmt.Sprintf("%s, %s acknowledged, %s", human.Count(int(d.summary.Records), "record"),
			human.Bytes(d.summary.Bytes), cli.PerSecond(d.summary.Bytes, elapsed))
	})
}

// note prints a warning or status message, unless sending has finished. It is safe to call while sending.
func (d *delivery) note(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.notes != nil {
		d.progress.End()
		fmt.Fprintf(d.notes, "firn: %s\n", text)
	}
}

// finish ends the progress line, flushes the report of acknowledged records, and returns the first failure.
func (d *delivery) finish() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.progress.End()
	d.notes = nil
	if err := d.report.flush(); err != nil {
		d.fail(fmt.Errorf("write: %w", err))
	}
	return d.failure
}

func (d *delivery) summaryAfter(elapsed time.Duration) produceSummary {
	d.mu.Lock()
	defer d.mu.Unlock()
	summary := d.summary
	summary.Seconds = elapsed.Seconds()
	summary.Unknown += d.outstanding
	summary.Topics = d.limits.Topics()
	return summary
}
