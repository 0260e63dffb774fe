package keylist

import "slices"

// A typed table converts values, so a cell may no longer equal what its record had: a decimal has got another scale, or
// a time has become text. A list of values therefore also identifies the records that its fields matched in the topic,
// and those that only resemble them.

const (
	// MaxRows is the number of records of each kind that a list can identify. Each takes 24 bytes of memory.
	MaxRows = 500_000
	// maxRowBytes is the size of the longest row in JSON.
	maxRowBytes = 56
)

// row is a record's partition, offset and timestamp.
type row [3]int64

// rows is sorted and distinct once it is finished.
type rows []row

func (r *rows) add(partition int32, offset, timestampMs int64) (fits bool) {
	if len(*r) == MaxRows {
		return false
	}
	*r = append(*r, row{int64(partition), offset, timestampMs})
	return true
}

func (r *rows) finish() {
	slices.SortFunc(*r, func(a, b row) int { return slices.Compare(a[:], b[:]) })
	*r = slices.Compact(*r)
}

func (r rows) has(partition int32, offset, timestampMs int64) bool {
	position := []int64{int64(partition), offset}
	at, found := slices.BinarySearchFunc(r, position, func(r row, p []int64) int { return slices.Compare(r[:2], p) })
	return found && (timestampMs < 0 || timestampMs == r[at][2])
}

// AddRow notes a record whose row is erased. It may be called concurrently, and again for the same record.
func (l *List) AddRow(partition int32, offset, timestampMs int64) {
	c := l.content
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.Rows.add(partition, offset, timestampMs) {
		c.overflow = true
	}
}

// KeepRow is like AddRow, for a record whose row stays whatever it shows. It returns false if there are too many.
func (l *List) KeepRow(partition int32, offset, timestampMs int64) (fits bool) {
	c := l.content
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Kept.add(partition, offset, timestampMs)
}

// FinishRows follows the last AddRow and KeepRow. wholeTopic says whether the topic still had all records that the
// erasure covers.
func (l *List) FinishRows(wholeTopic bool) {
	c := l.content
	c.Rows.finish()
	c.Kept.finish()
	c.AllRows, c.Envelopes = wholeTopic && !c.overflow, c.sawEnvelope.Load()
	c.OnlyText = c.sawText.Load() && !c.sawNumber.Load()
}

// HasAllRows reports whether HasRow knows every matching record that the topic had when the erasure was ordered.
func (l *List) HasAllRows() bool { return l.content.AllRows }

// HasRow reports whether a record was passed to AddRow. A negative timestamp counts as unknown, and is not compared.
func (l *List) HasRow(partition int32, offset, timestampMs int64) bool {
	return l.content.Rows.has(partition, offset, timestampMs)
}

// KeepsRow is like HasRow, for KeepRow.
func (l *List) KeepsRow(partition int32, offset, timestampMs int64) bool {
	return l.content.Kept.has(partition, offset, timestampMs)
}

// HasEnvelopes reports whether, by FinishRows, a Matcher had met a record in Kafka Connect's envelope.
func (l *List) HasEnvelopes() bool { return l.content.Envelopes }
