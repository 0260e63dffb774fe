package replay

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/where"
)

// checkWhere validates --where, and prepares its schema registry, which is opened at the first record that needs it.
func (j *job) checkWhere() error {
	if !j.cmd.Flags().Changed("where") {
		if j.skipWhereErrors {
			return errors.New("--skip-where-errors requires --where")
		}
		return nil
	}
	j.whereRegistry = sync.OnceValues(j.sourceRegistry)
	if err := where.New(where.Options{}).SetExpression(j.filters.Where); err != nil {
		return fmt.Errorf("--where: %w", err)
	}
	return nil
}

// matches applies --where to a stored record. Each reader has an evaluator of its own.
func (r *recordReader) matches(stored *kgo.Record) (bool, error) {
	if r.filters.Where == "" {
		return true, nil
	}
	if err := r.compile(); err != nil {
		return false, err
	}
	return r.evaluator.MatchInto(&r.unmatched, stored)
}

func (r *recordReader) compile() error {
	if r.evaluator != nil {
		return nil
	}
	r.evaluator = where.New(where.Options{Topic: r.source.Topic, Decode: r.decodeTyped})
	r.evaluator.SetStrict(!r.skipWhereErrors)
	return r.evaluator.SetExpression(r.filters.Where)
}

func (j *job) decodeTyped(_ string, frame schema.Frame) (schema.Decoded, error) {
	registry, err := j.whereRegistry()
	if err == nil && registry == nil {
		err = cli.ErrNoRegistry
	}
	if err != nil {
		return schema.Decoded{}, cli.WhereRegistryError(err)
	}
	return registry.Decode(j.source.Ctx, frame)
}

var errTested = errors.New("the expression is tested")

// testWhere reads the first records of a new plan, so that a misspelled field fails before anything is committed. A
// resumed replay has passed this test, and its remaining records need not have all the fields.
func (j *job) testWhere() error {
	if j.filters.Where == "" {
		return nil
	}
	defer j.unmatched.Take() // these records are read again
	r := recordReader{job: j}
	visit := func(*kgo.Record, bool) error {
		if r.evaluator != nil && r.evaluator.Tested() {
			return errTested
		}
		return nil
	}
	for _, r.span = range j.plan.Spans {
		for r.next < r.end {
			_, err := r.read(j.source.Ctx, r.end, func(batch record.Batch) error {
				j.showProgress("sent", 0, 0, func() time.Duration { return 0 })
				_ = j.source.RenewPin() // without the pin, the records come from the brokers
				return r.each(j.source.Ctx, batch, visit)
			})
			if errors.Is(err, errTested) {
				return nil
			}
			if where.IsMismatch(err) { // a misspelled field may be why the read came this far
				return errors.Join(r.evaluator.CheckFields(), err)
			}
			if err != nil {
				return err
			}
		}
	}
	return r.evaluator.CheckFields()
}

// reportWhere adds what --where has met to the outcome of a run.
func (j *job) reportWhere(err error) error {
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
