package export

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// keyMisfits is the key under which a table stores its misfit counts, once it has any. They are stored both in each
// snapshot's summary, so that a rollback restores the earlier counts, and in the table properties, which survive
// snapshot expiry.
const keyMisfits = "firn.misfits"

// keyInherited is the table property with the result of Table.inherited, as of the last plan.
const keyInherited = "firn.inherited-misfits"

// The kinds of misfits, besides columns.Gap, that count whole records or offsets.
const (
	deadLetter columns.MisfitKind = "dead"
	diverged   columns.MisfitKind = "diverged"
	unverified columns.MisfitKind = "unverified"
)

// MisfitsOf returns the misfits that a table's main branch has received, and that no repair has removed.
func MisfitsOf(table *iceberg.Table) []columns.Misfit { return parseMisfits(misfitsText(table)) }

// ReportedMisfits returns the result of MisfitsOf, plus an entry for each field that has several columns, unless the
// user has chosen --type-changes add. These extra entries are not stored, because they depend on the schema and not on
// the snapshots.
func ReportedMisfits(table *iceberg.Table) []columns.Misfit {
	return append(MisfitsOf(table), splitsOf(table)...)
}

func splitsOf(table *iceberg.Table) (list []columns.Misfit) {
	var schema columns.Schema
	if layoutOf(table).TypeChanges == TypesAdd || json.Unmarshal([]byte(table.Properties[keyColumns]), &schema) != nil ||
		len(schema) == 0 || schema.Check() != nil { // the next export run reports a corrupt keyColumns
		return nil
	}
	for _, paths := range matchColumns(schema, table.Schema().Fields, false).SplitFields() {
		list = append(list, columns.Misfit{
			Field: paths[0], Values: 1, Kind: columns.Split,
			Advice: "have queries read the columns " + strings.Join(paths, ", ") + " together and confirm that with " +
				"--type-changes add, or export to a new table",
		})
	}
	return list
}

func isSplit(m columns.Misfit) bool { return m.Kind == columns.Split }

// isMark reports whether a misfit may count headers in the table's rows.
func isMark(m columns.Misfit) bool {
	return m.Kind == columns.Placeholder || m.Kind == columns.Unapplied
}

// misfitsOf returns all misfits that the plan's commit adds, given its totals.
func (p *Plan) misfitsOf(totals Totals) []columns.Misfit {
	misfits := slices.Clone(totals.Misfits)
	add := func(kind columns.MisfitKind, count int64, advice string) {
		if count > 0 {
			misfits = append(misfits, columns.Misfit{Kind: kind, Values: count, Advice: advice})
		}
	}
	add(deadLetter, totals.Dead-totals.Unapplied, DeadLetterPrefix+" has each dead letter with its reason")
	add(columns.Gap, CountOffsets(totals.Gaps)+totals.Compacted, "to fill a gap, produce its records again")
	add(diverged, CountOffsets(p.Lost()), "the rows of lost records stay, and their offsets may appear twice")
	add(unverified, CountOffsets(p.Unverified), "a new export gets the records that the log has now")
	return misfits
}

// CountOffsets returns the number of offsets in some ranges.
func CountOffsets(ranges []Range) (offsets int64) {
	for _, r := range ranges {
		offsets += r.To - r.From
	}
	return offsets
}

// accepts reports whether the loaded table counts as complete with the given options and misfits.
func (t *Table) accepts(layout Layout, misfits []columns.Misfit) bool {
	return layout.Tolerates(misfits) || areOfColumns(misfits) && CountMisfits(misfits) <= t.inherited(t.loaded)
}

// inherited returns how many misfits of a table's columns count as accepted because of InheritsMisfits. The number
// falls with a repair, so that it does not cover later misfits.
func (t *Table) inherited(table *iceberg.Table) int64 {
	misfits := ReportedMisfits(table)
	if text, stored := table.Properties[keyInherited]; stored {
		count, _ := strconv.ParseInt(text, 10, 64) // a corrupt number accepts nothing
		return min(count, CountMisfits(misfits))
	}
	if t.InheritsMisfits && layoutOf(table).Schema == SchemaInfer && areOfColumns(misfits) {
		return CountMisfits(misfits)
	}
	return 0
}

// areOfColumns reports whether all misfits are values that did not fit their first column.
func areOfColumns(misfits []columns.Misfit) bool {
	return !slices.ContainsFunc(misfits, func(m columns.Misfit) bool { return !isInOther(m) && !isSplit(m) })
}

func misfitsText(table *iceberg.Table) string {
	if table == nil || table.Properties[keyMisfits] == "" {
		return ""
	}
	var oldest int64
	for s := range table.Ancestors() {
		if text := s.Summary[keyMisfits]; text != "" {
			return text
		}
		oldest = s.SequenceNumber
	}
	if slices.ContainsFunc(table.Snapshots, func(s *iceberg.Snapshot) bool {
		return s.SequenceNumber > oldest && s.Summary[keyMisfits] != ""
	}) {
		return "[]" // rolled back to before the first misfit
	}
	return table.Properties[keyMisfits]
}

func parseMisfits(text string) (list []columns.Misfit) {
	if text != "" && json.Unmarshal([]byte(text), &list) != nil { // a corrupt list must not look like no misfits
		return []columns.Misfit{{Field: columns.OtherFields, Values: 1, Fits: columns.JSON}}
	}
	return list
}

// setMisfits makes change set the table's misfit counts to list.
func setMisfits(change *iceberg.Change, table *iceberg.Table, list []columns.Misfit) {
	list = slices.DeleteFunc(append([]columns.Misfit{}, list...), func(m columns.Misfit) bool { return m.Values <= 0 })
	if len(list) == 0 && table.Properties[keyMisfits] == "" && change.Properties[keyMisfits] == "" {
		return
	}
	text, _ := json.Marshal(list) // it cannot fail
	change.Summary = overlay(change.Summary, map[string]string{keyMisfits: string(text)})
	change.Properties = overlay(change.Properties, map[string]string{keyMisfits: string(text)})
}

// addMisfits makes a change add more to the table's misfit counts, or to the counts that the change already sets.
func addMisfits(change *iceberg.Change, table *iceberg.Table, more []columns.Misfit) {
	text, set := change.Properties[keyMisfits]
	if !set {
		text = misfitsText(table)
	}
	list := parseMisfits(text)
	for _, m := range more {
		list = columns.AddMisfit(list, m)
	}
	setMisfits(change, table, list)
}

// carryMisfits copies the table's current misfit counts, and the time through which it is complete, into summary. It is
// for a snapshot that changes neither.
func carryMisfits(summary map[string]string, table *iceberg.Table) map[string]string {
	if text := misfitsText(table); text != "" {
		summary[keyMisfits] = text
	}
	if through := ThroughOf(table); !through.IsZero() {
		summary[keyThrough] = FormatTime(through)
	}
	return summary
}

// overlay copies the entries of more into base and returns base. If base is nil, it returns more.
func overlay(base, more map[string]string) map[string]string {
	if base == nil {
		return more
	}
	maps.Copy(base, more)
	return base
}
