package keylist

import "slices"

// A typed table converts values, so a cell may no longer equal what its record had: a decimal has got another scale, or
// a time has become text. A list of values therefore also identifies the records that its fields matched in the topic.

const (
	// MaxRows is the number of records that a list can identify. Each takes 24 bytes of memory.
	MaxRows = 500_000
	// maxRowBytes is the size of the longest row in JSON.
	maxRowBytes = 56
)

// row is a record's partition, offset and timestamp.
type row [3]int64

func compareRows(a, b row) int { return slices.Compare(a[:], b[:]) }

// AddRow notes a record that a list of values matches. It may be called concurrently, and again for the same record.
func (l *List) AddRow(partition int32, offset, timestampMs int64) {
	c := l.content
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.Rows) == MaxRows {
		c.overflow = true
		return
	}
	c.Rows = append(c.Rows, row{int64(partition), offset, timestampMs})
}

// FinishRows follows the last AddRow. wholeTopic says whether the topic still had all records that the erasure covers.
func (l *List) FinishRows(wholeTopic bool) {
	c := l.content
	slices.SortFunc(c.Rows, compareRows)
	c.Rows, c.AllRows = slices.Compact(c.Rows), wholeTopic && !c.overflow
}

// HasAllRows reports whether HasRow knows every matching record that the topic had when the erasure was ordered.
func (l *List) HasAllRows() bool { return l.content.AllRows }

// HasRow reports whether a record was passed to AddRow. A negative timestamp counts as unknown, and is not compared.
func (l *List) HasRow(partition int32, offset, timestampMs int64) bool {
	rows, position := l.content.Rows, []int64{int64(partition), offset}
	at, found := slices.BinarySearchFunc(rows, position, func(r row, p []int64) int { return slices.Compare(r[:2], p) })
	return found && (timestampMs < 0 || timestampMs == rows[at][2])
}
