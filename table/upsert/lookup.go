package upsert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// oldFile is an existing data file of the table, with the delete files that may apply to it.
type oldFile struct {
	iceberg.DataFile
	deletes []iceberg.DataFile
	// overlaps is true if the file must be searched for replaced rows, usually because a changed key is within its key
	// bounds.
	overlaps bool
}

// addressBytes is the size of a row address: the file's index in attempt.files, followed by the row's position.
// Addresses sort correctly as bytes.
const addressBytes = 4 + 8

func appendAddress(dst []byte, file int, row int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(dst, uint32(file)), uint64(row))
}

func parseAddress(address []byte) (file int, row int64) {
	return int(binary.BigEndian.Uint32(address)), int64(binary.BigEndian.Uint64(address[4:]))
}

// markOverlaps builds the Bloom filters a.changed and a.needsRow from the run's keys, and sets overlaps on the data
// files that may contain one of the keys.
func (a *attempt) markOverlaps(ctx context.Context) error {
	if len(a.files) == 0 {
		return nil
	}
	id := a.Columns[slices.IndexFunc(a.Columns, func(c columns.Column) bool { return c.Holds == columns.Key })].ID
	slices.SortFunc(a.files, func(f, g oldFile) int {
		return cmp.Or(bytes.Compare(f.Lower[id], g.Lower[id]), cmp.Compare(f.Path, g.Path))
	})
	k, err := a.keys(ctx)
	if err != nil {
		return err
	}
	a.changed, a.needsRow = newFilter(a.sorted.Len()), newFilter(a.incomplete+int64(len(a.moves.places)))
	for rest := a.files; ctx.Err() == nil && k.next(); {
		if len(k.last) > 0 && k.last[0].isIncomplete() || a.moves.byOldKey[string(k.key)] != nil {
			a.needsRow.add(k.key)
		}
		// For each file taken from rest, k.key is the first key at or above its lower bound, so it alone decides the overlap.
		for a.changed.add(k.key); len(rest) > 0 && bytes.Compare(rest[0].Lower[id], k.key) <= 0; rest = rest[1:] {
			upper, bounded := rest[0].Upper[id]
			rest[0].overlaps = !bounded || bytes.Compare(k.key, upper) <= 0
		}
	}
	// Search all files if rows of vanished keys are to be removed, or if normalized keys cannot be compared with the
	// files' bounds.
	if a.witnessed || a.identity.changesKeys() {
		for i := range a.files {
			a.files[i].overlaps = true
		}
	}
	return cmp.Or(k.err(), ctx.Err())
}

// collect adds to a.candidates the live rows of a.files[number] whose keys may have changed. The file need not be
// sorted. It reads the whole key column, but other columns only in row groups that contain a candidate.
func (a *attempt) collect(ctx context.Context, number int) error {
	file := &a.files[number]
	r, err := rewrite.Open(ctx, a.table.Storage, &file.DataFile, a.Columns)
	if err != nil {
		return err
	}
	defer r.Close()
	var deleted *rewrite.Positions
	for row := range file.Rows {
		key, err := r.Scalar(row, a.layout.key)
		if err != nil {
			return err
		}
		if key.Null || !a.witnessed && !a.changed.mayHave(a.identity.of(key.Bytes)) {
			continue
		}
		if deleted == nil {
			if deleted, err = rewrite.Deleted(ctx, a.table.Storage, &file.DataFile, file.deletes); err != nil {
				return err
			}
		}
		if deleted.Has(row) {
			continue
		}
		if err := a.addCandidate(r, number, row, key.Bytes); err != nil {
			return err
		}
	}
	return nil
}

// addCandidate adds an existing row to a.candidates, unless a TRUNCATE removes it. The entry holds the row's address
// and version, with only the cells that a newer version may need to inherit.
func (a *attempt) addCandidate(r *rewrite.Reader, file int, row int64, key []byte) error {
	identity := a.identity.of(key)
	needsRow := a.needsRow.mayHave(identity)
	if err := a.readOld(r, row, key, needsRow || a.witnessed || a.Recreated || len(a.truncations) > 0); err != nil {
		return err
	}
	if truncated, _ := a.truncates(&a.old); truncated {
		return nil
	}
	if needsRow {
		if err := a.readCells(r, row, a.inherited); err != nil {
			return err
		}
		a.alter(&a.old.version, a.pendingFor(&a.old))
	}
	a.entry = a.old.append(appendAddress(a.entry[:0], file, row))
	return a.candidates.Add(identity, a.entry)
}
