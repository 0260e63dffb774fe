package upsert

import (
	"cmp"
	"context"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/rewrite"
)

// oldRow is an existing row of the table. Its version holds only the cells that readCells has loaded.
type oldRow struct {
	version
	key, source []byte
}

// readOld resets a.old to the given row, and reads its partition and timestamp but no field values. If details is true,
// it also reads the offset and the firn.* headers.
func (a *attempt) readOld(r *rewrite.Reader, row int64, key []byte, details bool) error {
	const microsPerMilli = 1000
	old, l := &a.old, &a.layout
	old.remove()
	old.key, old.source = key, old.source[:0]
	partition, partitionErr := r.Scalar(row, l.partition)
	timestamp, err := r.Scalar(row, l.timestamp)
	old.place = place{Partition: int32(partition.Number), Timestamp: timestamp.Number / microsPerMilli}
	if partition.Null {
		old.Partition = noPartition
	}
	if timestamp.Null {
		old.Timestamp = columns.NoTimestamp
	}
	if err := cmp.Or(partitionErr, err); err != nil || !details {
		return err
	}
	if r.Has(l.offset) { // the user may have dropped the column
		offset, err := r.Scalar(row, l.offset)
		old.Offset = offset.Number
		if err != nil {
			return err
		}
	}
	if r.Has(l.headers) {
		defer a.rows.Reset()
		err = r.Read(row, l.headers, l.headers+2, a.rows)
		a.readMarks(old)
	}
	return err
}

// readCells reads the given leaf columns of a row into a.old.row.
func (a *attempt) readCells(r *rewrite.Reader, row int64, leaves []int) error {
	defer a.rows.Reset()
	for _, leaf := range leaves {
		if err := r.Read(row, leaf, leaf+1, a.rows); err != nil {
			return err
		}
	}
	a.old.row = a.layout.appendRow(a.old.row[:0], a.rows)
	return nil
}

// revisesRows reports whether the run includes a TRUNCATE or ALTER TABLE, which can affect rows whose keys are not in
// the run.
func (c *Changes) revisesRows() bool { return len(c.truncations) > 0 || len(c.pending) > 0 }

// revise applies the run's truncations and alterations to a data file. It adds the affected rows to removed, and writes
// new copies of the altered ones. It also subtracts the misfits of removed rows from the counts.
func (a *attempt) revise(ctx context.Context, file *oldFile, deleted, removed *rewrite.Positions) error {
	r, err := rewrite.Open(ctx, a.table.Storage, &file.DataFile, a.Columns)
	if err != nil {
		return err
	}
	defer r.Close()
	// A second Reader, because one Reader cannot read the same cell twice.
	whole, err := rewrite.Open(ctx, a.table.Storage, &file.DataFile, a.Columns)
	if err != nil {
		return err
	}
	defer whole.Close()
	leaves := a.layout.stored(whole)
	for row := range file.Rows {
		if deleted.Has(row) || !removed.Has(row) && !a.revisesRows() {
			continue
		}
		key, err := r.Scalar(row, a.layout.key)
		if err != nil {
			return err
		}
		if err := a.readOld(r, row, key.Bytes, true); err != nil {
			return err
		}
		truncated, perhaps := a.truncates(&a.old)
		if truncated || removed.Has(row) {
			removed.Add(row)
			a.Cleared = countMarks(a.Cleared, a.old.absent, -1)
			continue
		}
		alterations := a.pendingFor(&a.old)
		if perhaps {
			alterations = append([]alteration{{field: wholeRow}}, alterations...)
		}
		if len(alterations) == 0 || a.old.Partition == noPartition {
			continue
		}
		if err := a.readCells(whole, row, leaves); err != nil {
			return err
		}
		if marked := len(a.old.absent); a.alter(&a.old.version, alterations) {
			removed.Add(row)
			a.unmarkFound(a.old.absent[:marked])
			if err := a.write(ctx, a.old.row, a.old.absent[marked:]); err != nil {
				return err
			}
		}
	}
	return nil
}

// stored returns the leaves to read from a file. It omits the fixed columns (key, offset and so on) that the file lacks
// because they were dropped.
func (l *layout) stored(r *rewrite.Reader) (leaves []int) {
	for leaf := range l.isBytes {
		if isPart := l.key <= leaf && leaf <= l.headers+2; !isPart || r.Has(leaf) {
			leaves = append(leaves, leaf)
		}
	}
	return leaves
}
