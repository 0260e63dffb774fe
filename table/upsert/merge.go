package upsert

import (
	"bytes"
	"cmp"
	"context"

	"github.com/firnlog/firn/table/spill"
)

// merger merge-joins the table's candidate rows with the run's keys. Both are sorted by key.
type merger struct {
	*attempt
	cursor *spill.Cursor
	more   bool
	before version
}

// merge writes the new rows, and adds the old rows that are replaced or deleted to a.replaced.
func (a *attempt) merge(ctx context.Context) error {
	k, err := a.keys(ctx)
	if err != nil {
		return err
	}
	cursor, err := a.candidates.Open(ctx)
	if err != nil {
		return err
	}
	m, removed := merger{attempt: a, cursor: cursor, more: cursor.Next()}, parseRemovals(a.history.Removals)
	earlier := parseRemovals(a.history.Removals) // a second copy, from which this run's removals evict nothing
	for k.next() {
		wins, hadRow, err := m.replace(k)
		a.history.Scattered = a.history.Scattered || len(k.last) > 1 || len(k.witnesses) > 1
		switch {
		case err != nil || !wins:
		case !hadRow && earlier.overrule(k):
			a.history.Scattered = true
		case len(k.last[0].row) > 0:
			if doubtful := !hadRow && earlier.mayLack(k.last[0].place, &a.history); doubtful && a.history.Scattered {
				k.last[0].doubt(wholeRow)
			} else if doubtful {
				a.Unchecked++
			}
			err = a.write(ctx, k.last[0].row, k.last[0].absent)
		case a.RememberRemovals:
			removed.add(k.key, k.last[0].place)
		}
		if err != nil {
			return err
		}
	}
	for ; m.more && err == nil; m.more = cursor.Next() {
		err = m.removeIfVanished(nil)
	}
	a.Learnt = a.history
	a.Learnt.Removals = removed.encode()
	return cmp.Or(err, k.err(), cursor.Err())
}

// replace consumes the existing rows up to and including k's current key, and adds the superseded ones to m.replaced.
// wins is true if the run's newest version of the key takes effect, and hadRow if the table had a row for the key.
func (m *merger) replace(k *keys) (wins, hadRow bool, err error) {
	wins = len(k.last) > 0
	for ; m.more && err == nil && bytes.Compare(m.cursor.Key, k.key) <= 0; m.more = m.cursor.Next() {
		if !bytes.Equal(m.cursor.Key, k.key) {
			err = m.removeIfVanished(nil)
			continue
		}
		hadRow = true
		m.before.decode(m.cursor.Value[addressBytes:])
		if m.RememberRemovals && len(k.last) > 0 && m.before.Partition != noPartition && !k.changesIn(m.before.Partition) {
			m.history.Scattered = true
		}
		if len(k.last) == 0 || wins && !k.replaces(m.before.place) && !m.isOfEarlierTopic(m.before.place) {
			if wins && m.Recreated && m.before.Offset < m.LostEnds[m.before.Partition] {
				m.Outranked++
			}
			wins, err = false, m.removeIfVanished(k.witnesses)
			continue
		}
		k.last[0].inherit(&m.layout, &m.before, false)
		err = m.replaced.Add(m.cursor.Value[:addressBytes], nil)
	}
	return wins, hadRow, err
}

// isOfEarlierTopic reports whether a row is certain to predate the topic, whatever its timestamp, because no run
// has read its offset from this topic.
func (c *Changes) isOfEarlierTopic(p place) bool {
	return c.Recreated && p.Partition != noPartition && p.Offset >= c.From[p.Partition]
}

func (m *merger) removeIfVanished(witnesses []place) error {
	m.before.decode(m.cursor.Value[addressBytes:])
	if !m.hasVanished(m.before.place, witnesses) {
		return nil
	}
	if m.before.Offset < m.LostEnds[m.before.Partition] { // the row may be the only copy of a lost record
		m.Undecided++
		return nil
	}
	return m.replaced.Add(m.cursor.Value[:addressBytes], nil)
}

// write adds a row to the table. Each of fields whose value was not found gets a header in the row, and counts as a
// misfit.
func (a *attempt) write(ctx context.Context, row []byte, fields []absent) error {
	a.Rows++
	for i, f := range fields {
		if a.postgres && f.state == found && a.layout.agree(row, a.nulls, f.field) {
			fields[i].state = uncertain
		}
	}
	if len(fields) > 0 {
		a.Marked, row = countMarks(a.Marked, fields, 1), a.mark(row, fields)
	}
	return a.writer.add(ctx, row)
}
