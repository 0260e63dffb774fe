package importer

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/human"
)

// placement says where the progress of an input is stored.
type placement struct {
	page  *page  // nil for a stream or a twin, and for a new file until the run has claimed it
	entry *entry // in page
	twin  *input // an earlier input of this run with the same content, which stands for this one
	// changed is true if the entry is that of other content, of which the input may be a repaired or grown version.
	changed bool
	start   progress // where this run takes the input up
}

// begin starts the input at its entry's progress.
func (in *input) begin() {
	if in.start = (progress{}); in.entry != nil && (!in.changed || !in.entry.done) {
		in.start, in.format = in.entry.progress, cmp.Or(in.format, in.entry.format)
	}
	in.at, in.committed = in.start, in.start
}

// earlier returns the number of records that earlier runs have committed.
func (in *input) earlier() int64 {
	if in.firstStart != nil {
		return *in.firstStart
	}
	return in.start.records
}

// pending returns the inputs that have rows to send.
func (j *job) pending() (inputs []*input) {
	for _, in := range j.inputs {
		if in.twin == nil && !in.start.done {
			inputs = append(inputs, in)
		}
	}
	return inputs
}

type storedEntry struct {
	page *page
	*entry
}

// indexEntries indexes each entry by its content with its variant, its content with its path, and its path alone.
func indexEntries(pages []*page) map[fingerprint]storedEntry {
	index := map[fingerprint]storedEntry{}
	for _, g := range pages {
		for _, e := range g.entries {
			e.user = nil
			index[fingerprint{content: e.content, variant: e.variant}] = storedEntry{g, e}
			if e.path == [5]byte{} { // another file has taken its place
				continue
			}
			index[fingerprint{content: e.content, path: e.path}] = storedEntry{g, e}
			if known := index[fingerprint{path: e.path}]; known.entry == nil || known.done && (!e.done || e.cut) {
				index[fingerprint{path: e.path}] = storedEntry{g, e}
			}
		}
	}
	return index
}

// match finds the inputs' entries in pages, and returns the pages that this run uses, in the order of the inputs.
func (j *job) match(pages []*page) (used []*page) {
	index := indexEntries(pages)
	for _, in := range j.matchContent(index) {
		// A local file that has changed after its whole import is a new file, such as a nightly snapshot.
		known := index[fingerprint{path: cmp.Or(in.formerPath, in.path)}]
		if known.entry != nil && (!known.done || known.cut || in.remote() || in.sink != nil) && in.take(known) {
			in.changed = true
		}
	}
	seen := map[*page]bool{}
	for _, in := range j.inputs {
		if in.begin(); in.page != nil && !seen[in.page] {
			used, seen[in.page] = append(used, in.page), true
		}
	}
	return used
}

// matchContent finds the entries of the inputs that have not changed, and returns the other inputs.
func (j *job) matchContent(index map[fingerprint]storedEntry) (unknown []*input) {
	first := map[fingerprint]*input{}
	var rest []*input
	for _, in := range j.inputs {
		key := fingerprint{content: in.content, variant: in.variant}
		if in.placement = (placement{twin: first[key]}); in.stream != nil || in.twin != nil {
			continue
		}
		first[key] = in
		switch known, single := index[key], j.singles[in]; {
		case single != nil && (known.entry == nil || !known.done):
			in.placeSingle(*single)
		case in.take(known):
			in.entry.path = in.path // the file may have moved
		default:
			rest = append(rest, in)
		}
	}
	for _, in := range rest {
		// An earlier run may have read the file without its directory fields, or in another layout.
		if !in.take(index[fingerprint{content: in.content, path: in.path}]) &&
			(in.sink != nil || !in.take(index[fingerprint{content: in.content}])) {
			unknown = append(unknown, in)
		} else if len(in.constants) > 0 && in.entry.variant == [4]byte{} {
			j.noteWithoutFields(in)
		}
	}
	return unknown
}

// findRenamed looks for repaired files that have another path now, as on another machine. Such a file is new, and
// begins with the committed rows of a partial entry that no input has. The survey has read its first row.
func (j *job) findRenamed(ctx context.Context, pages []*page) (found bool, err error) {
	for _, g := range pages {
		for _, e := range g.entries {
			if e.user != nil || !e.isPartial() {
				continue
			}
			for _, in := range j.inputs {
				if in.head != e.head || in.variant != e.variant || in.entry != nil || in.twin != nil || in.stream != nil {
					continue
				}
				sum, err := j.sumRows(ctx, in, e.row)
				if err != nil {
					return false, fmt.Errorf("%s: %w", in.name, err)
				}
				if sum == e.sum {
					in.formerPath, in.entry, e.user, found = e.path, e, in, true
					break
				}
			}
			if e.user == nil && !e.done && g.committed.Owner == j.runName {
				j.noteOnce("an earlier run of this command has sent " + human.Count(int(e.records), "row") + " of a file " +
					"that is now missing; if that file has been changed and renamed, they are sent again")
			}
		}
	}
	return found, nil
}

// take gives an entry to the input, unless there is none or another input has it.
func (in *input) take(known storedEntry) bool {
	if known.entry == nil || known.user != nil {
		return false
	}
	in.page, in.entry, known.user = known.page, known.entry, in
	return true
}

// compareChanged lets a changed file continue if the rows that were committed are the same. Otherwise it is a new file,
// or an error if its import had not finished.
func (j *job) compareChanged(ctx context.Context) error {
	var changed []*input
	for _, in := range j.inputs {
		if in.changed && in.entry.records > 0 && in.sums == nil {
			changed = append(changed, in)
		}
	}
	defer fetchAhead(ctx, changed)()
	for _, in := range j.inputs {
		if !in.changed {
			continue
		}
		e := in.entry
		if e.records == 0 {
			e.progress = progress{}
		} else if sum, err := j.sumRows(ctx, in, e.row); err != nil {
			return fmt.Errorf("%s: %w", in.name, err)
		} else if sum != e.sum && (e.done || !j.acceptChanges) {
			if err := j.separate(in); err != nil {
				return err
			}
			continue
		} else {
			e.sum = sum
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

// separate makes a new file of an input whose rows are not those of its entry.
func (j *job) separate(in *input) error {
	e := in.entry
	if !e.done {
		return fmt.Errorf("%s: it has changed within the %s that an earlier run has committed, up to line or row %d. "+
			"Pass --accept-changes to continue after that row, or give the file another name to import it from its first row",
			in.name, human.Count(int(e.records), "record"), e.row)
	}
	e.path = [5]byte{}
	j.noteOnce(in.name + ": it has changed since it was imported, so it counts as a new file")
	in.entry.user, in.placement = nil, placement{}
	in.begin()
	return nil
}

// checkLosses verifies that the topic still has the records of the pages. If all records of a page are lost, it resets
// the page so that its files are imported again. A partial loss is an error.
func (j *job) checkLosses(p *producer, pages []*page) error {
	losses := make([]loss, len(pages))
	err := p.ask("compare the position with the log", func() (err error) {
		a := p.newAudit()
		for i, g := range pages {
			if g.committed.Records > 0 && !breakage.ImportTrustsPosition {
				if losses[i], err = a.findLoss(g.ledger, j.topic.partitions); err != nil {
					return err
				}
				p.alive()
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	var cause string
	var groups []string
	var torn []*input
	for i, g := range pages {
		switch found := losses[i]; {
		case found.whole:
			j.noteOnce(fmt.Sprintf("%s: the topic has lost all %d records of earlier runs, so they are sent again",
				namesOf(g.users(), 3), g.committed.Records))
			g.reset()
		case found.cause != "":
			cause, groups, torn = found.cause, append(groups, g.group), append(torn, g.users()...)
		case found.doubt:
			j.noteOnce("the position of an earlier release does not show whether an unclean election has lost its records")
		}
	}
	if cause == "" {
		return nil
	}
	repeat := "repeat this command"
	if j.found == connectLayout || j.found == dumpLayout { // the deleted pages may be the only ones that know the layout
		repeat += " with --layout " + string(j.found)
	}
	return fmt.Errorf("%s: %s. To send all their rows again, which repeats those that the topic has kept, run "+
		"`firn group delete %s` and %s. Otherwise omit these files, or import into a new topic",
		namesOf(torn, pageFiles), cause, strings.Join(groups, " "), repeat)
}

// reset forgets the progress of all files in the page.
func (g *page) reset() {
	g.committed, g.marks = position{}, nil
	for _, e := range g.entries {
		if e.progress = (progress{}); e.user != nil {
			e.user.begin()
		}
	}
}

// namesOf lists up to limit inputs: the first ones and the last.
func namesOf(inputs []*input, limit int) string {
	var names []string
	for i, in := range inputs {
		switch {
		case i < limit-1 || i == len(inputs)-1:
			names = append(names, in.name)
		case i == limit-1:
			names = append(names, fmt.Sprintf("%d more", len(inputs)-limit))
		}
	}
	return strings.Join(names, ", ")
}
