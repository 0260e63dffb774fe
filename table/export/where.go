package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// whereVersion is the format version of a plan or table with an expression. Older releases must reject it, because
// they would export the records that do not match.
const whereVersion = 6

// encodingVersion replaces whereVersion if the expression has a key encoding or a decoding. Older releases would select
// other records.
const encodingVersion = 7

// Filtering holds the options and counts of Layout.Where that belong to a process.
type Filtering struct {
	// SkipErrors leaves out the records that the expression cannot evaluate. Otherwise they fail the run.
	SkipErrors bool
	// Unlimited lifts the limits that an expression has in a node.
	Unlimited bool
	where.Tally
	Notes selector.Notes
}

// encodingFlags returns the flags for KeyEncoding and Decode, each after a space, or "" for the defaults.
func (l Layout) encodingFlags() (flags string) {
	if l.KeyEncoding != "" {
		flags = " --key-encoding " + string(l.KeyEncoding)
	}
	if l.Decode != "" {
		flags += " --decode=" + string(l.Decode)
	}
	return flags
}

func (l Layout) usesRegistry() bool { return l.Schema == SchemaRegistry || l.Where != "" }

// acceptsWhere returns an error if the expression of l differs from that of the plan's destination, or is combined with
// upserts.
func (p *Plan) acceptsWhere(l Layout) error {
	switch had := p.Layout.Where; {
	case l.Upserts() && l.Where != "":
		return fmt.Errorf("--mode %s cannot be combined with --where: the table would keep rows that the other records "+
			"replace or delete", l.Mode)
	case l.Where == "" && l.encodingFlags() != "":
		return errors.New("--key-encoding and --decode require --where: --schema and --bytes choose the columns")
	case had == "" && l.Where != "":
		return errors.New("the table was created without --where: omit it, or export to " + p.elsewhere())
	case l.Where != had && where.Canonical(l.Where) != where.Canonical(had):
		return fmt.Errorf("the table was created with --where '%s': omit the flag to continue it, or export to %s", had,
			p.elsewhere())
	case l.encodingFlags() != p.Layout.encodingFlags():
		return fmt.Errorf("the table was created with --where '%s'%s: omit --key-encoding and --decode to continue it, "+
			"or export to %s", had, p.Layout.encodingFlags(), p.elsewhere())
	}
	return nil
}

// rowFilter applies Layout.Where to stored records, so it also sees excluded fields. If it is nil, it selects them all.
type rowFilter struct {
	*selector.Selector
	record kgo.Record
}

// selectors returns a constructor of filters, one for each goroutine. They share a schema registry, which is opened at
// the first record that needs it.
func (e *Export) selectors(ctx context.Context, l Layout, tally *where.Tally) func() (*rowFilter, error) {
	open := sync.OnceValues(func() (*schema.Registry, error) {
		if e.Schemas == nil {
			return nil, errors.New("there is no schema registry")
		}
		source, err := e.Schemas(ctx, l)
		return schema.New(source), err
	})
	options := selector.Options{Strict: !e.Filtering.SkipErrors, Tally: tally, Notes: &e.Filtering.Notes}
	options.Decode = func(_ string, frame schema.Frame) (schema.Decoded, error) {
		registry, err := open()
		if err != nil { // never skip such records: the next run may find the registry
			return schema.Decoded{}, fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
		}
		return registry.Decode(ctx, frame)
	}
	if !e.Filtering.Unlimited {
		options.Limits = &where.Limits{Keep: func(int64) error { return nil }, Pause: ctx.Err}
	}
	return func() (*rowFilter, error) {
		if l.Where == "" {
			return nil, nil
		}
		s, err := selector.New(selector.Criteria{Where: l.Where, KeyEncoding: l.KeyEncoding, Decoding: l.Decode}, options)
		return &rowFilter{Selector: s}, err
	}
}

// selects reports whether the iterator's current record belongs in the table.
func (s *rowFilter) selects(topic string, partition int32, it *record.Iterator) (bool, error) {
	if s == nil {
		return true, nil
	}
	s.record.Topic, s.record.Partition = topic, partition
	selector.Load(&s.record, it)
	return s.Match(&s.record)
}

// finder is a Source whose topic may have an index.
type finder interface {
	// Find makes Read and Objects skip what the index rules out in the ranges, one for each partition. A zero lookup ends
	// that, and so does an error.
	Find(ctx context.Context, lookup skip.Lookup, ranges []Range) (records.Scope, error)
}

// narrow makes the source skip the parts of some ranges that the topic's index rules out for Layout.Where, until widen
// is called. If the lookup fails, all is read.
func (e *Export) narrow(ctx context.Context, plan *Plan, ranges []Range) (_ records.Scope, widen func()) {
	source, finds := e.Source.(finder)
	s, err := e.selectors(ctx, plan.Layout, nil)()
	if !finds || s == nil || err != nil {
		return records.Scope{}, func() {}
	}
	spans := map[int32]Range{}
	for _, r := range ranges {
		if span, found := spans[r.Partition]; found {
			r.From, r.To = min(r.From, span.From), max(r.To, span.To)
		}
		spans[r.Partition] = r
	}
	scope, err := source.Find(ctx, s.Lookup(plan.Topic), slices.Collect(maps.Values(spans)))
	if err != nil {
		scope = records.Scope{}
	}
	return scope, func() { _, _ = source.Find(ctx, skip.Lookup{}, nil) } // that cannot fail
}

// renamedRecords is the number of records from which a later plan fails if none of them has a field.
const renamedRecords = 100

// testWhere reads the first records of a plan, so that a misspelled field fails before the expression is stored, and a
// renamed one before the export passes the records that would have matched.
func (e *Export) testWhere(ctx context.Context, plan *Plan, ranges []Range) error {
	later := len(plan.Columns) > 0
	if plan.Layout.Where == "" || later && e.Filtering.SkipErrors {
		return nil
	}
	s, err := e.selectors(ctx, plan.Layout, new(where.Tally))()
	var it record.Iterator
	visit := func(batch record.Batch, wanted Range) error {
		if err := it.Reset(batch); err != nil {
			return err
		}
		for it.Next() {
			if it.Offset() < wanted.From || it.Offset() >= wanted.To || !plan.Layout.Window.Contains(it.Timestamp()) {
				continue
			}
			if _, err := s.selects(plan.Topic, wanted.Partition, &it); err != nil {
				return err
			}
		}
		met := s.Evaluator()
		if met.Tested() || later && met.Counts().Records >= renamedRecords && met.CheckFields() == nil {
			return errEnough
		}
		return it.Err()
	}
	for i := 0; i < len(ranges) && err == nil; i++ {
		_, err = readPastGaps(ctx, e.Source, Reading{Range: ranges[i], Glance: true}, visit)
	}
	switch {
	case errors.Is(err, errEnough):
		return nil
	case err != nil:
		return err
	}
	if err = s.Evaluator().CheckFields(); err == nil || !later {
		return err
	}
	return plan.renamedField(err, s.Evaluator().Counts())
}

// renamedField returns the error of a later plan whose records all lack a field, or nil if that may be chance.
func (p *Plan) renamedField(err error, counts where.Counts) error {
	if counts.Records < renamedRecords || counts.Missing == 0 { // has() marks it as optional
		return nil
	}
	return fmt.Errorf("%w; if producers have renamed it, export to %s; if it is only rare, add --skip-where-errors", err,
		p.elsewhere())
}
