package export

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// keyMisfits is the key under which a table stores its misfit counts, once it has any. They are stored both in each
// snapshot's summary, so that a rollback restores the earlier counts, and in the table properties, which survive
// snapshot expiry.
const keyMisfits = "firn.misfits"

// MisfitsOf returns the misfits that a table's main branch has received, and that no repair has removed.
func MisfitsOf(table *iceberg.Table) []columns.Misfit { return parseMisfits(misfitsText(table)) }

// ReportedMisfits returns the result of MisfitsOf, plus an entry for each field that has several columns, unless the
// user has chosen --type-changes add. These extra entries are not stored, because they depend on the schema and not on
// the snapshots.
func ReportedMisfits(table *iceberg.Table) []columns.Misfit {
	list := MisfitsOf(table)
	var schema columns.Schema
	if layoutOf(table).TypeChanges == TypesAdd || json.Unmarshal([]byte(table.Properties[keyColumns]), &schema) != nil ||
		len(schema) == 0 || schema.Check() != nil { // the next export run reports a corrupt keyColumns
		return list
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
	return m.Kind != "" && m.Kind != columns.Rekeyed && m.Kind != columns.Gap
}

// gapMisfits returns the misfit that counts the offsets that a commit has missed, or nil if there are none or the table
// does not count them.
func (t *Table) gapMisfits(totals Totals) []columns.Misfit {
	if !t.CountsGaps || len(totals.Gaps) == 0 && totals.Compacted == 0 {
		return nil
	}
	m := columns.Misfit{Kind: columns.Gap, Values: totals.Compacted, Advice: "to fill a gap, produce its records again"}
	for _, gap := range totals.Gaps {
		m.Values += gap.To - gap.From
	}
	return []columns.Misfit{m}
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

// carryMisfits copies the table's current misfit counts into summary, for a snapshot that does not change them.
func carryMisfits(summary map[string]string, table *iceberg.Table) map[string]string {
	if text := misfitsText(table); text != "" {
		summary[keyMisfits] = text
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
