package importer

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/firnlog/firn/table/rowfile"
)

// predecessors returns the entries of the last file that was imported from a new input's path. There are several if
// 0.8 or earlier has stored them, or none if the input is not new or has no rows.
func (x entryIndex) predecessors(in *input) (found []storedEntry) {
	isNew := in.entry == nil || in.changed && in.entry.records == 0
	if !isNew || in.opening == nil || len(in.opening.texts) == 0 {
		return nil
	}
	for _, e := range x[fingerprint{path: in.path}] {
		if e.records > 0 && !e.superseded {
			found = append(found, e)
		}
	}
	return found
}

// supersede finds the predecessors of the new files, and returns the pages that must record that they are replaced.
func (j *job) supersede(index entryIndex) (changed []*page) {
	for _, in := range j.inputs {
		for _, e := range index.predecessors(in) {
			in.formerFirsts = append(in.formerFirsts, e.first)
			if e.user == nil { // otherwise its file has moved
				e.succeeded, changed = true, append(changed, e.page)
			}
		}
	}
	return changed
}

// checkReplaced fails if a new file still has the first row of its predecessor, as a report does that gains rows at
// the top. Older files at that path are not compared: among the first rows of a year, one is bound to occur in a large
// file, if only as an equal checksum.
func (j *job) checkReplaced(ctx context.Context) error {
	for _, in := range j.inputs {
		if len(in.formerFirsts) == 0 || j.snapshots || j.rotated {
			continue
		}
		if err := j.rejectFormerFirsts(ctx, in); err != nil {
			return fmt.Errorf("%s: %w", in.name, err)
		}
	}
	return nil
}

func (j *job) rejectFormerFirsts(ctx context.Context, in *input) error {
	defer in.close()
	if err := j.open(ctx, in); err != nil {
		return err
	}
	castagnoli, piece := crc32.MakeTable(crc32.Castagnoli), new(rowfile.Piece)
	visit := func(row *rowfile.Row) error {
		if sum := textSum(castagnoli, row); sum == 0 || !slices.Contains(in.formerFirsts, sum) {
			return ctx.Err()
		}
		return fmt.Errorf("%s %d was the first row when an earlier run imported this path, so the file may repeat rows "+
			"that the topic has. To add only the new rows, import them from a separate file, and let later versions grow at "+
			"their end. Otherwise pass the flag that says what has happened. It applies to all files of the run:\n"+
			"  --rotated    it is a new file that happens to have an equal row: sends it whole\n"+
			"  --snapshots  each version is a whole snapshot: sends all rows of each changed or grown file, even those\n"+
			"               that were sent before", in.reader.Unit(), row.Number)
	}
	for {
		switch err := in.reader.Next(piece); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
		if err := in.reader.Decode(piece, visit); err != nil {
			return err
		}
	}
}
