package export

import (
	"cmp"
	"maps"

	"github.com/firnlog/firn/table/iceberg"
)

// keyStart is the table property that holds, for each partition, the offset from which the export has no gaps: the
// start of the first plan, or the end of the most recent gap.
const keyStart = "firn.start"

// StartOf returns, for each partition, the offset at which the export started or resumed after its most recent gap.
// Offsets of 0 are omitted. It returns nil if the table has no valid keyStart property.
func StartOf(table *iceberg.Table) map[int32]int64 {
	var start Marks
	if text, found := table.Properties[keyStart]; !found || start.UnmarshalText([]byte(text)) != nil {
		return nil
	}
	maps.DeleteFunc(start, func(_ int32, mark Mark) bool { return mark.Offset == 0 })
	return start.offsets()
}

// moveStart makes change advance the offsets in the table's keyStart property past the gaps.
func moveStart(change *iceberg.Change, table *iceberg.Table, gaps []Range) {
	var start Marks
	text := cmp.Or(change.Properties[keyStart], table.Properties[keyStart])
	if len(gaps) == 0 || text == "" || start.UnmarshalText([]byte(text)) != nil {
		return
	}
	for _, gap := range gaps {
		start[gap.Partition] = Mark{Offset: max(start[gap.Partition].Offset, gap.To), Epoch: noEpoch}
	}
	change.Properties[keyStart] = start.String()
}
