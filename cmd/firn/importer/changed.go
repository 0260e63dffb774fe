package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/rowfile"
)

// openingRows is the number of rows that are searched for a file's first imported row, which may follow rejected ones.
const openingRows = 32

// opening has the checksums of a file's first rows.
type opening struct {
	head  uint32   // the rowSum of the first row
	texts []uint32 // the textSum of each
}

// readOpening sets in.opening from the input's first piece.
func (in *input) readOpening(piece *rowfile.Piece) error {
	o, castagnoli := new(opening), crc32.MakeTable(crc32.Castagnoli)
	err := in.reader.Decode(piece, func(row *rowfile.Row) error {
		if len(o.texts) == 0 {
			o.head = rowSum(castagnoli, row)
		}
		if o.texts = append(o.texts, textSum(castagnoli, row)); len(o.texts) == openingRows {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	in.opening = o
	return nil
}

// readOpenings reads the first rows of several inputs at a time, unless they are known.
func (j *job) readOpenings(ctx context.Context, inputs []*input) error {
	inputs = slices.DeleteFunc(slices.Clone(inputs), func(in *input) bool { return in.opening != nil })
	read := func(ctx context.Context, in *input) (struct{}, error) {
		_, err := j.compare(ctx, in, func() []storedEntry { return nil })
		return struct{}{}, err
	}
	window := limit.Window[*input]{Items: min(runtime.GOMAXPROCS(0), maxDecoders) + 1}
	for _, err := range limit.Ordered(ctx, window, limit.Each(inputs), read) {
		if err != nil {
			return err
		}
	}
	return nil
}

// knowsFirstRow reports whether the entry identifies its first imported row. Those of 0.7 do only in some cases.
func (e storedEntry) knowsFirstRow() bool {
	return e.first != 0 || e.isPartial() && e.reopened().rejected == 0
}

// mayBe reports whether a file with this opening has the entry's first imported row, or that row is unknown. The rows
// that were rejected before it may have been corrected or removed.
func (o *opening) mayBe(e storedEntry) bool {
	if e.first != 0 {
		return slices.Contains(o.texts[:min(e.reopened().rejected+1, int64(len(o.texts)))], e.first)
	}
	return !e.knowsFirstRow() || e.head == o.head
}

// compare returns those candidates that may have the input's first row, the longest first, and makes sure that in.sums
// has their rows. It reads no more of the input than that takes. candidates may use in.opening.
func (j *job) compare(ctx context.Context, in *input, candidates func() []storedEntry) (_ []storedEntry, err error) {
	defer in.close()
	if in.opening == nil {
		var piece *rowfile.Piece
		if err = j.open(ctx, in); err == nil {
			piece, err = in.reader.Peek()
		}
		switch err {
		case nil:
			err = in.readOpening(piece)
		case io.EOF:
			in.opening, err = new(opening), nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", in.name, err)
		}
	}
	var alike []storedEntry
	var rows []int64
	for _, e := range candidates() {
		if !in.opening.mayBe(e) {
			continue
		}
		if _, known := in.sums[e.row]; !known {
			rows = append(rows, e.row)
		}
		alike = append(alike, e)
	}
	slices.SortStableFunc(alike, func(a, b storedEntry) int { return cmp.Compare(b.row, a.row) })
	if err := j.sumRows(ctx, in, rows); err != nil {
		return nil, fmt.Errorf("%s: %w", in.name, err)
	}
	return alike, nil
}

// continued returns those of the compared entries whose committed rows the input begins with, even if the last of them
// was only the beginning of a line.
func (in *input) continued(compared []storedEntry) []storedEntry {
	return slices.DeleteFunc(slices.Clone(compared), func(e storedEntry) bool {
		return in.sums[e.row] != e.sum && !in.completes(e.entry)
	})
}

// settleChanged lets each changed file continue its entry, and fails if the rows that were committed are not the same.
func (j *job) settleChanged() error {
	for _, in := range j.inputs {
		if !in.changed {
			continue
		}
		e := in.entry
		switch half := in.completes(e); {
		case e.records == 0:
			e.progress = progress{}
		case half && !j.acceptChanges:
			return fmt.Errorf("%s: an earlier run has imported line %d before it was completely written, so topic %s has "+
				"a record with only its beginning. Pass --accept-changes to send the whole line and those after it",
				in.name, e.row, j.topic.name)
		case half:
			j.noteOnce(fmt.Sprintf("%s: warning: line %d is sent whole, and the topic keeps the record with its beginning",
				in.name, e.row))
			in.sums[e.row-1] = in.lines[e.row].before
			e.row, e.records = e.row-1, e.records-1
			if e.records == 0 {
				e.progress = progress{}
			}
		case in.sums[e.row] != e.sum && !j.acceptChanges:
			return in.changedError()
		case e.path != in.path:
			j.noteOnce(fmt.Sprintf("%s: its first %s came from a file with another path, so it continues that file; "+
				"--snapshots would import it whole", in.name, human.Count(int(e.records), "record")))
		}
		if e.records > 0 {
			e.sum = in.sums[e.row]
			if e.reopened().rejected == 0 {
				e.first = in.opening.texts[0]
			}
		}
		if before := *in; e.rejected > 0 && !j.dryRun {
			// The name of the file of rejected rows may depend on the content. An earlier attempt may have renamed it.
			before.fingerprint = e.fingerprint
			_ = os.Rename(rejectedName(&before, j.rejected), rejectedName(in, j.rejected))
		}
		e.fingerprint, e.progress, in.changed = in.fingerprint, e.reopened(), false
		in.begin()
	}
	return nil
}

func (in *input) changedError() error {
	e := storedEntry{in.page, in.entry}
	from, rejected := "", ""
	if e.path != in.path {
		from = " from a file with another path and the same first row"
	} else if !e.knowsFirstRow() {
		from = " from this path (its position does not show whether that file had another first row)"
	}
	if e.reopened().rejected > 0 {
		rejected = "\nTo add only corrections of rejected rows, import them from a separate file"
	}
	return fmt.Errorf("%s: it has changed within the %s that an earlier run has committed%s, up to line or row %d. "+
		"Pass the flag that says what has happened. It applies to all files of the run:\n"+
		"  --rotated         a new log with the same first row has replaced it: sends it whole, and only the new rows of\n"+
		"                    local files that have grown or been renamed\n"+
		"  --snapshots       each version is a whole snapshot: sends all rows of each changed or grown file, even those\n"+
		"                    that were sent before\n"+
		"  --accept-changes  it was edited in place: sends only what follows line or row %[4]d, and never sends what is\n"+
		"                    now before that, so a file that was replaced would lose rows%[5]s",
		in.name, human.Count(int(e.records), "record"), from, e.row, rejected)
}

// noteUnmatched reports the earlier files that this run might be expected to continue, but does not.
func (j *job) noteUnmatched(pages []*page) {
	fresh := map[[5]byte]*input{}
	for _, in := range j.unplaced() {
		fresh[in.path] = in
	}
	for _, g := range pages {
		for _, e := range g.entries {
			switch in, rows := fresh[e.path], human.Count(int(e.records), "row"); {
			case e.user != nil || e.records == 0:
			case in != nil && !e.done:
				j.noteOnce(in.name + ": warning: it counts as a new file, and the import of an earlier one with this path " +
					"has stopped after " + rows)
			case in != nil && !j.snapshots && !j.rotated:
				j.noteOnce(in.name + ": it has another first row than before, so it counts as a new file")
			case !e.done && g.committed.Owner == j.runName:
				j.noteOnce("an earlier run of this command has sent " + rows + " of a file that is now missing; if that " +
					"file has been changed and renamed, they are sent again")
			}
		}
	}
}
