package replay

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/where"
)

// prepareDecoding sets j.decode. With --decode, it checks that the source has a schema registry.
func (j *job) prepareDecoding() (err error) {
	open := sync.OnceValues(func() (*schema.Client, error) {
		if j.source.Client == nil && !j.from.Registry.Named() {
			return nil, cli.ErrNoRegistry
		}
		return j.from.Registry.Open(j.source.Ctx, j.source.Client)
	})
	if j.decode = reader.Decoder(j.source.Ctx, open); j.filter.Decoding.Demanded() {
		if _, err = open(); errors.Is(err, cli.ErrNoRegistry) {
			return errors.New("--decode finds no schema registry: use --registry URL")
		}
	}
	return err
}

// newSelector returns a selector for one goroutine.
func (j *job) newSelector() (*selector.Selector, error) {
	options := selector.Options{Strict: !j.skipWhereErrors, Tally: &j.unmatched, Notes: &j.doubts}
	options.Topic = j.source.Topic // the records are produced with their Topic field, so it stays empty
	options.Decode = func(_ string, frame schema.Frame) (schema.Decoded, error) { return j.decode(j.source.Topic, frame) }
	if j.filter.Decoding.Demanded() {
		options.Undecodable = func(err error) error { return fmt.Errorf("--decode: %w", err) }
	}
	return selector.New(j.filter, options)
}

var errTested = errors.New("the expression is tested")

// testWhere reads the first records of a new plan, so that a misspelled field fails before anything is committed. A
// resumed replay has passed this test, and its remaining records need not have all the fields.
func (j *job) testWhere() error {
	if j.filter.Where == "" {
		return nil
	}
	defer j.unmatched.Take() // these records are read again
	r := recordReader{job: j, selector: j.lookedUp}
	visit := func(*kgo.Record, bool) error {
		if r.selector.Evaluator().Tested() {
			return errTested
		}
		return nil
	}
	for _, r.span = range j.plan.Spans {
		for r.next < r.end {
			_, err := r.read(j.source.Ctx, r.end, func(batch record.Batch) error {
				j.showProgress("sent", 0, 0, func() time.Duration { return 0 })
				_ = j.source.Pin.Renew(j.source.Ctx) // without the pin, the records come from the brokers
				return r.each(batch, visit)
			})
			if errors.Is(err, errTested) {
				return nil
			}
			if where.IsMismatch(err) { // a misspelled field may be why the read came this far
				return errors.Join(r.selector.Evaluator().CheckFields(), err)
			}
			if err != nil {
				return err
			}
		}
	}
	return r.selector.Evaluator().CheckFields()
}

// reportWhere adds what --where has met to the outcome of a run.
func (j *job) reportWhere(err error) error {
	for _, text := range j.doubts.Take() {
		j.note(text)
	}
	notes, skipped := j.unmatched.Take()
	_, atRecord := errors.AsType[*where.RecordError](err)
	switch {
	case atRecord && j.result.Earlier+j.result.Records > 0 && !j.dryRun:
		return cli.Partial(fmt.Errorf("%w; --skip-where-errors continues without such records, whereas another "+
			"expression starts a new replay, which copies the earlier records again", err))
	case atRecord:
		return cli.Partial(fmt.Errorf("%w; correct --where, or add --skip-where-errors", err))
	case where.IsMismatch(err):
		return cli.Partial(fmt.Errorf("--where: %w", err))
	}
	for _, note := range notes {
		j.note(note)
	}
	if skipped == 0 {
		return err
	}
	return errors.Join(err, cli.Partial(fmt.Errorf("the replay lacks %s that --where could not evaluate",
		human.Count(skipped, "record"))))
}
