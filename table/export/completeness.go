package export

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// keyThrough is the snapshot summary key for Completeness.Through, in the form of FormatTime.
const keyThrough = "firn.complete-through"

// Completeness says what a destination has and what it lacks.
type Completeness struct {
	// Through is a time before which every selected record that was committed is in the destination, apart from accepted
	// misfits. It is zero if there is no such time.
	Through time.Time `json:"complete_through,omitzero"`
	// Misfits counts all that the destination lacks, whether or not the user has accepted it.
	Misfits []columns.Misfit `json:"table_misfits,omitempty"`
	// Incomplete is true if the user has not accepted all Misfits. Through then stands still.
	Incomplete bool `json:"-"`
}

// advance sets Through to the time that a plan has reached, unless that is zero or the destination is incomplete.
func (c *Completeness) advance(reached time.Time) {
	if !c.Incomplete && !reached.IsZero() {
		c.Through = reached.UTC().Truncate(time.Millisecond)
	}
}

// Reason says why the destination is incomplete, and returns the flag that accepts that. Both are empty if it is not.
// Neither names a field.
func (c Completeness) Reason() (reason, flag string) {
	switch count := CountMisfits(c.Misfits); {
	case !c.Incomplete:
		return "", ""
	case slices.ContainsFunc(c.Misfits, isSplit):
		return "a field has several columns, so queries on one can give wrong results", "--type-changes " + TypesAdd
	default:
		return "the table has " + human.Count(count, "misfit") + ", so queries can give wrong results",
			fmt.Sprint("--max-misfits ", count)
	}
}

// FormatTime returns a value of Completeness.Through in RFC 3339 with milliseconds, so that values sort as text. It
// returns "" for the zero time.
func FormatTime(through time.Time) string {
	if through.IsZero() {
		return ""
	}
	return through.UTC().Format("2006-01-02T15:04:05.000Z")
}

// passesFullHour reports whether a full hour lies after stored, and not after reached. A destination without new
// records commits its time only then, which is enough for jobs that wait for an hour or a day to be complete.
func passesFullHour(stored, reached time.Time) bool { return reached.Truncate(time.Hour).After(stored) }

// Completeness describes the destination after its newest commit.
func (e *Export) Completeness(ctx context.Context) (Completeness, error) {
	last, _, err := e.Destination().Last(ctx)
	switch {
	case err != nil || last == nil:
		return Completeness{}, err
	case e.Table != nil:
		return e.Table.Completeness(), nil
	}
	return e.Ledger.completeness(ctx, last)
}

// Settle describes the destination after a plan that is committed or had nothing to do. The time that the plan has
// reached may count only now, if a repair has removed misfits. A table stores it if it has passed a full hour.
func (e *Export) Settle(ctx context.Context, plan *Plan) (Completeness, error) {
	if e.Table != nil {
		err := e.Table.settle(ctx, plan)
		return e.Table.Completeness(), err
	}
	if plan.Number != 0 {
		return e.Ledger.completeness(ctx, plan)
	}
	return plan.completenessWith(Totals{}), nil
}

// completeness describes plain files after a plan's commit, or before the plan if it is not committed.
func (l Ledger) completeness(ctx context.Context, plan *Plan) (Completeness, error) {
	var commit commitDocument
	done, err := l.read(ctx, doneKey(plan.Number), &commit)
	if !done {
		commit.Completeness = plan.Before
	}
	commit.Incomplete = !plan.Layout.Tolerates(commit.Completeness.Misfits)
	return commit.Completeness, err
}

// completenessWith describes plain files after the plan has added totals to them.
func (p *Plan) completenessWith(totals Totals) Completeness {
	c := Completeness{Through: p.Before.Through, Misfits: slices.Clone(p.Before.Misfits)}
	for _, m := range p.misfitsOf(totals) {
		c.Misfits = columns.AddMisfit(c.Misfits, m)
	}
	c.Incomplete = !p.Layout.Tolerates(c.Misfits)
	c.advance(p.Reaches)
	return c
}

// carry copies the completeness of plain files after last, a committed plan, into the next plan. It makes a plan that
// has nothing to export worth storing if that plan has a new limit for misfits, or passes a full hour.
func (l Ledger) carry(ctx context.Context, last, next *Plan) (err error) {
	if next.Before, err = l.completeness(ctx, last); err != nil {
		return err
	}
	if next.Layout.MaxMisfits != last.Layout.MaxMisfits ||
		passesFullHour(next.Before.Through, next.completenessWith(Totals{}).Through) {
		next.Number = last.Number + 1
	}
	return nil
}

// unstored is a value of Completeness.Through that no snapshot has. It holds while the main branch contains snapshot.
type unstored struct {
	through  time.Time
	snapshot int64
}

// Completeness describes the table as it was last seen. It is zero if the table has not been loaded.
func (t *Table) Completeness() Completeness {
	if t.loaded == nil {
		return Completeness{}
	}
	c := Completeness{Through: t.through(), Misfits: ReportedMisfits(t.loaded)}
	c.Incomplete = !t.accepts(layoutOf(t.loaded), c.Misfits)
	return c
}

func (t *Table) through() time.Time {
	stored := ThroughOf(t.loaded)
	for s := range t.loaded.Ancestors() {
		if s.ID == t.unstored.snapshot && t.unstored.through.After(stored) {
			return t.unstored.through
		}
	}
	return stored
}

// ThroughOf returns the newest value of Completeness.Through in the snapshots of a table's main branch, so a rollback
// takes it back too.
func ThroughOf(table *iceberg.Table) time.Time {
	for s := range table.Ancestors() {
		if through, err := time.Parse(time.RFC3339, s.Summary[keyThrough]); err == nil {
			return through
		}
	}
	return time.Time{}
}

// addCompleteness makes change, the commit of a plan to the loaded table, count the plan's misfits and record the time
// through which the table is then complete.
func (t *Table) addCompleteness(change *iceberg.Change, plan *Plan, totals Totals) {
	addMisfits(change, t.loaded, plan.misfitsOf(totals))
	misfits := append(parseMisfits(change.Properties[keyMisfits]), splitsOf(t.loaded)...)
	c := Completeness{Through: t.through(), Incomplete: !t.accepts(plan.Layout, misfits)}
	c.advance(plan.Reaches)
	if !c.Through.IsZero() {
		change.Summary[keyThrough] = FormatTime(c.Through)
	}
}

// settle advances the table's time to the one that a plan has reached, if the table is still at the end of that plan.
func (t *Table) settle(ctx context.Context, plan *Plan) error {
	end := plan.ID
	if plan.Number == 0 {
		end = plan.Table.Previous
	}
	isAtEnd := func(table *iceberg.Table) bool {
		p, guessed, err := positionOf(table)
		return err == nil && !guessed && p.plan != "" && p.plan == end && table.Current() != nil
	}
	c := t.Completeness()
	if plan.Reaches.IsZero() || c.Incomplete || t.loaded == nil || !isAtEnd(t.loaded) {
		return nil
	}
	c.advance(plan.Reaches)
	t.unstored = unstored{through: c.Through, snapshot: t.loaded.Current().ID}
	if !passesFullHour(ThroughOf(t.loaded), c.Through) {
		return nil
	}
	table, err := iceberg.Update(ctx, t.Catalog, func(table *iceberg.Table) (*iceberg.Change, error) {
		// After a lost response, the current snapshot is the one that was to be added.
		if s := table.Current(); s == nil || s.ID != t.unstored.snapshot {
			return nil, nil
		}
		// A partial position would keep the earlier snapshots of an idle table from ever expiring.
		summary, err := wholePosition(table)
		return &iceberg.Change{Rewrite: true, Summary: overlay(summary, map[string]string{
			keyThrough: FormatTime(c.Through),
		})}, err
	})
	if err != nil {
		return fmt.Errorf("%w: record the time through which it is complete: %w", ErrMaintenance, err)
	}
	t.loaded, t.newDay = table, t.newDay || startsDay(table)
	return nil
}
