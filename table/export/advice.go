package export

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
)

// explainedMisfits limits the misfits that Explain lists, so that they fit on one screen.
const explainedMisfits = 20

// CountMisfits returns the sum of the misfits' Values, ignoring negative counts.
func CountMisfits(misfits []columns.Misfit) (count int64) {
	for _, m := range misfits {
		count += max(m.Values, 0)
	}
	return count
}

// Tolerates reports whether the misfits are within MaxMisfits. A field that is split over several columns exceeds every
// finite limit, because its first column may lack any number of values.
func (l Layout) Tolerates(misfits []columns.Misfit) bool {
	most, _ := strconv.ParseInt(l.MaxMisfits, 10, 64) // empty means 0
	return most < 0 || CountMisfits(misfits) <= most && !slices.ContainsFunc(misfits, isSplit)
}

// Explain describes misfits to the user: one line each for up to 20 of them, followed by advice on fixing them. Fields
// with several columns come first, then the most frequent misfits.
func (l Layout) Explain(misfits []columns.Misfit, isTable bool) (lines []string) {
	misfits = slices.DeleteFunc(slices.Clone(misfits), func(m columns.Misfit) bool { return m.Values <= 0 })
	slices.SortStableFunc(misfits, func(a, b columns.Misfit) int { return cmp.Compare(weightOf(b), weightOf(a)) })
	shown := misfits[:min(len(misfits), explainedMisfits)]
	var advice []string
	for _, m := range shown {
		lines = append(lines, describeMisfit(m))
		if text := cmp.Or(m.Advice, l.defaultAdvice(m.Kind, shown, isTable)); !slices.Contains(advice, text) {
			advice = append(advice, text)
		}
	}
	if len(misfits) > len(shown) {
		lines = append(lines, "and "+human.Count(len(misfits)-len(shown), "more field"))
	}
	return append(lines, advice...)
}

func weightOf(m columns.Misfit) int64 {
	if isSplit(m) {
		return math.MaxInt64
	}
	return m.Values
}

// Advise returns lines that describe a table's misfits and how to fix them. It returns nil if they are accepted.
func Advise(table *iceberg.Table) []string {
	layout, misfits := layoutOf(table), ReportedMisfits(table)
	if !(&Table{loaded: table}).Completeness().Incomplete {
		return nil
	}
	lines := layout.Explain(misfits, true)
	if s := table.Current(); s != nil && valuesIn(misfits) > 0 {
		if size, _ := strconv.ParseInt(s.Summary["total-files-size"], 10, 64); size > layout.rewriteBytes() {
			lines = append(lines, fmt.Sprintf("a repair of this table may need --rewrite-max-bytes %d", 2*size))
		}
	}
	if slices.ContainsFunc(misfits, isSplit) {
		return lines
	}
	return append(lines, fmt.Sprintf("or accept them with --max-misfits %d", CountMisfits(misfits)))
}

func describeMisfit(m columns.Misfit) string {
	field, values := fmt.Sprintf("field %.200q: ", m.Field), human.Count(m.Values, "value")
	if m.Field == columns.OtherFields {
		field = "further fields: "
	} else if m.Field == "" && m.Kind != "" {
		field = ""
	}
	switch {
	case m.Kind == columns.Placeholder:
		return field + human.Count(m.Values, "row") + " got Debezium's placeholder instead of an unchanged value"
	case m.Kind == columns.Unapplied:
		return field + human.Count(m.Values, "change") + " could not be applied"
	case m.Kind == columns.Gap:
		return "deletions or compaction removed " + human.Count(m.Values, "offset") + " before the export"
	case m.Kind == deadLetter:
		return human.Count(m.Values, "record") + " could not be converted to rows"
	case m.Kind == diverged:
		return "the log has lost the records of " + human.Count(m.Values, "exported offset")
	case m.Kind == unverified:
		return "the log may have other records at " + human.Count(m.Values, "exported offset")
	case m.Kind == columns.Rekeyed:
		return "keys have changed their fields " + human.Count(m.Values, "time") + ", so a key may have several rows"
	case m.Kind == columns.Split:
		return field + "its column could not change its type, and is null where only a newer column holds the value"
	case m.Type != "":
		return fmt.Sprintf("%s%s did not fit its column of type %s, which is null there", field, values, m.Type)
	}
	return field + values + " had no column"
}

func (l Layout) defaultAdvice(kind columns.MisfitKind, all []columns.Misfit, isTable bool) string {
	switch kind {
	case columns.Placeholder:
		return "to replace placeholders, have Debezium take a new snapshot. REPLICA IDENTITY FULL on the source table " +
			"prevents them"
	case columns.Unapplied:
		return "the table may differ from its source: write a new snapshot of the source to a new topic and table"
	}
	if kind != "" { // a list with too many fields keeps only the count
		return "see the snapshot or the commit that has added them"
	}
	return l.adviseOnValues(all, isTable)
}

// adviseOnValues returns the advice for values in the column "other". A new destination helps only if it can get other
// columns. With declared schemas it gets the same ones, unless a schema has changed and the columns have not followed.
func (l Layout) adviseOnValues(all []columns.Misfit, isTable bool) string {
	advice, destination := "these values are only in the column other, where queries can read them", "directory"
	if isTable {
		destination = "table"
	}
	named := slices.DeleteFunc(slices.Clone(all), func(m columns.Misfit) bool {
		return m.Kind != "" || m.Field == columns.OtherFields
	})
	switch {
	case l.Schema == SchemaInfer && len(named) > 0:
		advice = "these values are only in the column other. To have them in columns, export to a new " + destination +
			" with --schema infer --types " + suggestTypes(l.Types, named)
	case l.Schema != SchemaInfer && !isTable:
		advice += ". If a newer schema has changed their fields, a new directory gets columns for it"
	}
	if isTable && !l.followsValues() {
		advice += ". If their fields have changed types, --type-changes rewrite repairs the table"
	}
	return advice
}

// suggestTypes returns the argument of --types for a new table, quoted for a shell: the declared types, changed so that
// the misfits fit.
func suggestTypes(declared map[string]columns.Type, misfits []columns.Misfit) string {
	types := map[string]columns.Type{}
	maps.Copy(types, declared)
	for _, m := range misfits {
		types[m.Field] = m.Fits
	}
	for _, m := range misfits {
		// The field becomes a JSON column, so drop the types of its nested fields.
		if m.Type == columns.Struct || m.Type == columns.List {
			maps.DeleteFunc(types, func(field string, _ columns.Type) bool {
				return strings.HasPrefix(field, m.Field+".") || strings.HasPrefix(field, m.Field+"[]")
			})
		}
	}
	var items []string
	for _, field := range slices.Sorted(maps.Keys(types)) {
		item := field + "=" + string(types[field])
		if strings.ContainsAny(item, `,"`) { // the flag's list is read as CSV
			item = `"` + strings.ReplaceAll(item, `"`, `""`) + `"`
		}
		items = append(items, item)
	}
	list := strings.Join(items, ",")
	if strings.ContainsAny(list, "\"$`\\!") {
		return "'" + strings.ReplaceAll(list, "'", `'\''`) + "'"
	}
	return `"` + list + `"`
}
