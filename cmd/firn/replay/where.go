package replay

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// prepareSelection sets j.decode and j.tester. With --decode, it checks that the source has a schema registry.
func (j *job) prepareSelection() (err error) {
	client := j.routes[0].source.Client
	open := sync.OnceValues(func() (*schema.Client, error) {
		if client == nil && !j.from.Registry.Named() {
			return nil, cli.ErrNoRegistry
		}
		return j.from.Registry.Open(j.ctx, client)
	})
	j.decode = reader.Decoder(j.ctx, open)
	if j.criteria.Decoding.Demanded() {
		if _, err = open(); errors.Is(err, cli.ErrNoRegistry) {
			return errors.New("--decode finds no schema registry: use --registry URL")
		}
	}
	if err == nil {
		j.tester, err = j.newSelector(j.criteria)
	}
	return err
}

// newSelector returns a selector for one goroutine.
func (j *job) newSelector(criteria selector.Criteria) (*selector.Selector, error) {
	options := selector.Options{Strict: !j.skipWhereErrors, Tally: &j.unmatched, Notes: &j.doubts}
	options.Decode = j.decode
	if criteria.Decoding.Demanded() {
		options.Undecodable = func(err error) error { return fmt.Errorf("--decode: %w", err) }
	}
	return selector.New(criteria, options)
}

// newMatch selects the records of the plan that no earlier window has covered.
func (r *route) newMatch() (scan.Match, error) {
	chosen, err := r.newSelector(r.filter)
	return func(record *kgo.Record) (bool, error) {
		if r.plan.Copied.has(record.Partition, record.Offset, record.Timestamp) {
			return false, nil
		}
		return chosen.Match(record)
	}, err
}

var errTested = errors.New("the expression is tested")

// firstTurn is the number of offsets that testWhere reads of a topic before it tries the next. Later turns are longer.
const firstTurn = 10_000

// testWhere reads the first records of a new replay, so that a misspelled field fails before anything is committed. A
// field needs to be in only one topic, so the topics take turns. A resumed replay has passed this test, and its
// remaining records need not have all the fields.
func (j *job) testWhere() error {
	if j.criteria.Where == "" {
		return nil
	}
	defer j.unmatched.Take() // these records are read again
	var topics [][]scan.Span
	for _, r := range j.routes {
		if _, spans := lanesOf([]*route{r}); len(spans) > 0 {
			spans[0].NewMatch = func() (scan.Match, error) { return j.tester.Match, nil } // for all spans of the topic
			topics = append(topics, spans)
		}
	}
	for turn := int64(firstTurn); len(topics) > 0; turn = min(2*turn, math.MaxInt64/4) {
		for i := range topics {
			var err error
			switch topics[i], err = j.testSpans(topics[i], turn); {
			case errors.Is(err, errTested):
				return nil
			case where.IsMismatch(err): // a misspelled field may be why the read came this far
				return errors.Join(j.tester.Evaluator().CheckFields(), err)
			case err != nil:
				return err
			}
		}
		topics = slices.DeleteFunc(topics, func(left []scan.Span) bool { return len(left) == 0 })
	}
	return j.tester.Evaluator().CheckFields()
}

// testSpans reads about the given number of offsets, and returns the spans that are left.
func (j *job) testSpans(spans []scan.Span, offsets int64) ([]scan.Span, error) {
	const recordsPerTick = 256
	count := 0
	visit := func(*kgo.Record, bool) error {
		count++
		if count%recordsPerTick == 1 {
			j.showProgress("sent", 0, 0, func() time.Duration { return 0 })
			_ = j.renewPins() // without a pin, the records come from the brokers
		}
		if j.tester.Evaluator().Tested() {
			return errTested
		}
		return nil
	}
	for len(spans) > 0 && offsets > 0 {
		r := scan.Reader{Span: spans[0]}
		if _, err := r.Read(j.ctx, r.Next+min(offsets, r.End-r.Next), visit); err != nil {
			return nil, err
		}
		offsets, spans[0] = offsets-(r.Next-spans[0].Next), r.Span
		if r.Next >= r.End {
			spans = spans[1:]
		}
	}
	return spans, nil
}

// reportWhere adds what --where has met to the outcome of a run.
func (j *job) reportWhere(err error) error {
	for _, text := range j.doubts.Take() {
		j.note(text)
	}
	notes, skipped := j.unmatched.Take()
	sum := j.summarize()
	_, atRecord := errors.AsType[*where.RecordError](err)
	switch {
	case atRecord && sum.Earlier+sum.Records > 0 && !j.dryRun:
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
