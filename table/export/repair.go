package export

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// keyRepaired is the table property that stores the repairMark.
const keyRepaired = "firn.repaired"

// maxRecounted is the largest number of misfits that are recounted after each commit to an upsert table, in case their
// rows were replaced. Each misfit may cost one request to the object store.
const maxRecounted = 100

// keyPostponed is the table property that records a repair of misfits that could not be done. It holds the time in Unix
// milliseconds and the repairMark.basis. Unless the basis changes, the repair is not retried for idleInterval.
const keyPostponed = "firn.repair-postponed"

// manyFiles is the minimum number of examined data files for which a repair that changed nothing still records its
// outcome in the table. Below it, checking the files again in every run is cheaper than the commit.
const manyFiles = 500

// countedOnly is a stored value of repairMark.basis. It means that misfits were counted but not repaired, so a repair
// must examine the whole table.
const countedOnly = 1

// repairMark identifies the snapshot up to which a table has been repaired, that is, its misfits have been moved from
// the column "other" into typed columns. The misfits that remain are all counted, and cannot be moved unless the
// columns or options change.
type repairMark struct {
	sequence int64 // the sequence number of the newest snapshot that was examined
	// A checksum of the columns and options at that time, or countedOnly if misfits were counted but not moved.
	basis uint32
}

func (m repairMark) String() string { return fmt.Sprintf("%d:%x", m.sequence, m.basis) }

// repairMarkOf returns a table's repairMark. valid is false if there is none or its snapshot was rolled back.
func repairMarkOf(table *iceberg.Table) (m repairMark, valid bool) {
	if _, err := fmt.Sscanf(table.Properties[keyRepaired], "%d:%x", &m.sequence, &m.basis); err != nil {
		return repairMark{}, false
	}
	for s := range table.Ancestors() {
		if s.SequenceNumber == m.sequence {
			break
		}
		if s.SequenceNumber < m.sequence {
			return repairMark{}, false
		}
	}
	return m, true
}

func (p *Plan) repairBasis() uint32 {
	text, _ := json.Marshal([]any{p.Columns, p.Layout.TypeChanges, p.Layout.RewriteMaxBytes}) // it cannot fail
	return crc32.ChecksumIEEE(text)
}

// newRepair returns the rewrite.Repair for the plan's columns. It returns nil if the options leave misfits in the
// column "other", or the table has no such column.
func (p *Plan) newRepair() *rewrite.Repair {
	if other := p.Columns.Of(columns.Other); !p.Layout.followsValues() || other == nil || other.ID == 0 {
		return nil
	}
	return &rewrite.Repair{Columns: p.Columns, Declared: p.Layout.Schema != SchemaInfer}
}

// repair moves values from the catch-all column "other" into typed columns where it can, and counts the rest. Such
// values were missed by a plan's sample, or were written before type changes were enabled for the table.
func (e *Export) repair(ctx context.Context, result *Result) error {
	t := e.Table
	if !result.Layout.followsValues() || t.loaded == nil || t.loaded.Current() == nil {
		return nil
	}
	mark, counted := repairMarkOf(t.loaded)
	clean := mark.basis != countedOnly && !slices.ContainsFunc(MisfitsOf(t.loaded), isInOther)
	if counted && clean {
		return nil
	}
	plan, err := t.committed()
	if err != nil || plan == nil || plan.newRepair() == nil {
		return err
	}
	now := repairMark{t.loaded.Current().SequenceNumber, plan.repairBasis()}
	if now == mark || now == t.repaired || t.isPostponed(now.basis) {
		return nil
	}
	if now.basis != mark.basis || plan.Layout.Upserts() && valuesIn(MisfitsOf(t.loaded)) <= maxRecounted {
		mark.sequence = 0
	}
	switch err := e.repairSince(ctx, plan, mark.sequence); {
	case errors.Is(err, ErrBusy) || errors.Is(err, errStale):
		e.note("another writer is changing the table, so the next run repairs the values in the column other")
		return nil
	case err != nil:
		return fmt.Errorf("%w: move values from the column other: %w", ErrMaintenance, err)
	}
	t.repaired = repairMark{t.loaded.Current().SequenceNumber, plan.repairBasis()}
	result.forgetRepaired(MisfitsOf(t.loaded))
	return nil
}

// forgetRepaired removes the repaired values from the run's misfit counts. It caps each field's count at the count in
// left, the table's misfits after the repair.
func (r *Result) forgetRepaired(left []columns.Misfit) {
	for i := range r.Misfits {
		if m := &r.Misfits[i]; isInOther(*m) {
			m.Values = min(m.Values, valuesIn(slices.DeleteFunc(slices.Clone(left), func(other columns.Misfit) bool {
				return other.Field != m.Field
			})))
		}
	}
	r.Misfits = slices.DeleteFunc(r.Misfits, func(m columns.Misfit) bool { return m.Values == 0 })
}

// valuesIn returns how many of the misfit values are stored in the column "other".
func valuesIn(misfits []columns.Misfit) (count int64) {
	for _, m := range misfits {
		if isInOther(m) {
			count += m.Values
		}
	}
	return count
}

// survey is the result of reading the column "other" of data files.
type survey struct {
	replacement      // the pending rewrite of the files that a repair would change
	files, seen int  // the number of files that may have values in "other", and of all files considered
	whole       bool // true if the survey covers the whole table
	values      columns.Sample
	first, last map[uint64]Range // records to sample: the first and last for each rewrite.Leftover.Kinds, up to a limit
}

// survey reads the column "other" of the data files whose sequence number is above after. If the files cannot be
// rewritten, it calls postponeRepair and returns nil.
func (e *Export) survey(ctx context.Context, plan *Plan, after int64) (_ *survey, err error) {
	s := &survey{whole: after == 0, first: map[uint64]Range{}, last: map[uint64]Range{}}
	s.table, s.repair = e.Table.loaded, plan.newRepair()
	other := plan.Columns.Of(columns.Other).ID
	s.live, err = plan.Layout.rewritable(ctx, s.table, after, func(f *iceberg.DataFile) bool {
		s.seen++
		return f.NullCounts[other] < f.Rows
	})
	if err != nil {
		return nil, err
	}
	if s.live.obstacle != "" {
		e.note("the values in the column other are not repaired, because %s", s.live.obstacle)
		return nil, e.Table.postponeRepair(ctx, plan, s)
	}
	files := s.live.data
	s.files, s.repair.Needs = len(files), columns.Needs{}
	s.inputs, err = s.repair.Survey(ctx, s.table, files, s.live.deletes, func(row rewrite.Leftover) {
		if plan.Layout.Schema == SchemaInfer {
			s.values.SeeFields(row.Other)
		}
		at := Range{Partition: row.Partition, From: row.Offset, To: row.Offset + 1}
		if _, known := s.first[row.Kinds]; known {
			s.last[row.Kinds] = at
		} else if len(s.first) < samplePartitions/2 {
			s.first[row.Kinds] = at
		}
	})
	return s, err
}

func (t *Table) postponeRepair(ctx context.Context, plan *Plan, s *survey) error {
	if s.seen < manyFiles {
		return nil
	}
	value := fmt.Sprintf("%d:%x", time.Now().UnixMilli(), plan.repairBasis())
	table, err := iceberg.WithProperties(ctx, t.Catalog, t.loaded, map[string]string{keyPostponed: value})
	if err == nil {
		t.loaded = table
	}
	return err
}

func (t *Table) isPostponed(basis uint32) bool {
	var ms int64
	var then uint32
	_, err := fmt.Sscanf(t.loaded.Properties[keyPostponed], "%d:%x", &ms, &then)
	return err == nil && then == basis && time.Since(time.UnixMilli(ms)).Abs() < idleInterval
}

// repairSince examines the data files whose sequence number is above after. If values in their column "other" can be
// moved into typed columns, it repairs the whole table.
func (e *Export) repairSince(ctx context.Context, plan *Plan, after int64) error {
	s, err := e.survey(ctx, plan, after)
	if s == nil || err != nil || after > 0 && s.files == 0 && s.seen < manyFiles {
		return err
	}
	for range maxRounds {
		changed, err := e.followSurvey(ctx, plan, s)
		if err != nil {
			return err
		}
		if !changed && (s.whole || len(s.inputs) == 0) {
			break
		}
		if s, err = e.survey(ctx, plan, 0); s == nil || err != nil {
			return err
		}
	}
	return e.commitSurvey(ctx, plan, s)
}

// commitSurvey rewrites the files in which values move out of "other", corrects the count of the remaining misfits, and
// stores the repairMark.
func (e *Export) commitSurvey(ctx context.Context, plan *Plan, s *survey) error {
	t := e.Table
	if len(s.inputs) > 0 || s.whole && valuesIn(s.repair.Misfits) != valuesIn(MisfitsOf(t.loaded)) {
		if err := e.replaceFiles(ctx, plan, s.replacement); err != nil {
			return err
		}
	}
	mark := repairMark{t.loaded.Current().SequenceNumber, plan.repairBasis()}
	table, err := iceberg.WithProperties(ctx, t.Catalog, t.loaded, map[string]string{keyRepaired: mark.String()})
	if err == nil {
		t.loaded = table
	}
	return err
}

// followSurvey adds or retypes columns in the table and the plan so that they can hold the values that s found in the
// column "other". Those values lack their declared types and record keys, so if it needs either, it rereads some of the
// records that the topic still has.
func (e *Export) followSurvey(ctx context.Context, plan *Plan, s *survey) (changed bool, err error) {
	t, before, seen := e.Table, plan.Columns, &sampled{}
	if len(s.first) == 0 {
		return false, nil
	}
	if plan.Layout.Schema != SchemaInfer || plan.Layout.Upserts() {
		if seen, err = e.sampleSurvey(ctx, plan, s); err != nil {
			return false, err
		}
	}
	seen.Sample = s.values
	if err := plan.settleColumns(seen, t); err != nil {
		return false, err
	}
	evidence := columns.Evidence{Needs: func() columns.Needs { return s.repair.Needs }, ByValue: true}
	if plan.Columns, err = e.follow(ctx, plan, seen, evidence); err != nil {
		return false, err
	}
	// A column without an id, as left by a killed run, must still be added to the table.
	if reflect.DeepEqual(plan.Columns, before) && hasIDs(before) {
		return false, nil
	}
	if err := e.replaceColumns(ctx, plan); err != nil {
		return false, err
	}
	table, err := iceberg.EvolveSchema(ctx, t.Catalog, plan.neededFields(t.fields()), plan.options())
	if err != nil {
		return false, err
	}
	t.loaded, plan.Columns = table, matchColumns(plan.Columns, table.Schema().Fields, false)
	return true, nil
}

func (e *Export) sampleSurvey(ctx context.Context, plan *Plan, s *survey) (*sampled, error) {
	records := slices.DeleteFunc(slices.AppendSeq(slices.Collect(maps.Values(s.first)), maps.Values(s.last)),
		// After a log has diverged, a row's offset can be beyond the export position.
		func(r Range) bool { return r.From < 0 || r.To > plan.Table.Next[r.Partition].Offset })
	slices.SortFunc(records, func(a, b Range) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	glances, err := e.glanceAt(ctx, plan, records)
	if err != nil {
		return nil, err
	}
	return e.sample(ctx, plan, glances)
}
