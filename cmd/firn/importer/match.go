package importer

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
)

// placement says where the progress of an input is stored.
type placement struct {
	page  *page  // nil for a stream or a twin, and for a new file until the run has claimed it
	entry *entry // in page
	// changed is true if the entry is that of other content, of which the input may be a repaired or grown version.
	changed bool
	start   progress // where this run takes the input up
	// formerFirsts has the progress.first of a new input's predecessors at its path.
	formerFirsts []uint32
}

// begin starts the input at its entry's progress.
func (in *input) begin() {
	in.start = (progress{})
	if in.entry != nil && (!in.changed || !in.entry.done) {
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

// findTwins finds the local files that the arguments name again through a symbolic link.
func (j *job) findTwins() {
	type target struct {
		fingerprint
		path string
	}
	counts, first := map[[8]byte]int{}, map[target]*input{}
	for _, in := range j.inputs {
		counts[in.content]++
	}
	for _, in := range j.inputs {
		if counts[in.content] == 1 || in.remote() {
			continue
		}
		if path, err := filepath.EvalSymlinks(in.files[0].Path()); err == nil {
			key := target{fingerprint{variant: in.variant}, path}
			if in.twin = first[key]; in.twin == nil {
				first[key] = in
			}
		}
	}
}

type storedEntry struct {
	page *page
	*entry
}

// entryIndex has the entries by their content with its variant, and by their path alone.
type entryIndex map[fingerprint][]storedEntry

func indexEntries(pages []*page) entryIndex {
	index := entryIndex{}
	add := func(key fingerprint, e storedEntry) { index[key] = append(index[key], e) }
	for _, g := range pages {
		for _, e := range g.entries {
			e.user, e.replaced, e.succeeded = nil, false, false
			add(fingerprint{content: e.content, variant: e.variant}, storedEntry{g, e})
			if e.path != [5]byte{} {
				add(fingerprint{path: e.path}, storedEntry{g, e})
			}
		}
	}
	return index
}

// atPath returns the entries with an input's path that no input has and that fit.
func (x entryIndex) atPath(in *input, fit func(*entry) bool) (found []storedEntry) {
	for _, e := range x[fingerprint{path: in.path}] {
		if e.user == nil && fit(e.entry) {
			found = append(found, e)
		}
	}
	return found
}

// withContent returns the entries with an input's content, starting with one that no input has.
func (x entryIndex) withContent(in *input) []storedEntry {
	keys := []fingerprint{{content: in.content, variant: in.variant}}
	if in.sink == nil { // an earlier run may have read the file without its directory fields
		keys = append(keys, fingerprint{content: in.content})
	}
	for _, key := range keys {
		for found := x[key]; len(found) > 0; found = x[key] {
			if found[0].user == nil {
				return found
			}
			x[key] = found[1:]
		}
	}
	return nil
}

// match finds the inputs' entries in pages, and returns the pages that this run uses, in the order of the inputs. An
// entry stays with the file at its path, if that is a version of its file. Only the others can be those of moved files.
func (j *job) match(ctx context.Context, pages []*page) (used []*page, err error) {
	index := indexEntries(pages)
	j.matchUnchanged(index)
	if !j.snapshots {
		isMoved := func(in *input) bool { return index.withContent(in) != nil }
		if err := j.matchChanged(ctx, index, slices.DeleteFunc(j.unplaced(), isMoved)); err != nil {
			return nil, err
		}
		if err := j.matchRotated(ctx, index); err != nil {
			return nil, err
		}
		j.releaseReplaced()
	}
	for _, in := range j.unplaced() {
		j.takeUnchanged(in, index.withContent(in))
	}
	if err := j.matchChanged(ctx, index, j.unplaced()); err != nil {
		return nil, err
	}
	j.releaseReplaced()
	if err := j.matchRenamed(ctx, pages); err != nil {
		return nil, err
	}
	seen := map[*page]bool{nil: true}
	use := func(g *page) {
		if !seen[g] {
			used, seen[g] = append(used, g), true
		}
	}
	for _, in := range j.inputs {
		if in.entry == nil && in.twin == nil {
			in.takeChanged(index.atPath(in, func(e *entry) bool { return e.records == 0 }))
		}
		for _, e := range index.atPath(in, func(*entry) bool { return j.snapshots }) {
			e.replaced = true
			use(e.page)
		}
		in.begin()
		use(in.page)
	}
	for _, g := range j.supersede(index) {
		use(g)
	}
	return used, nil
}

// unplaced returns the files that have no entry so far.
func (j *job) unplaced() (inputs []*input) {
	for _, in := range j.inputs {
		if in.entry == nil && in.twin == nil && in.stream == nil {
			inputs = append(inputs, in)
		}
	}
	return inputs
}

// matchUnchanged finds the entries of the inputs that have the same path and content as in an earlier run.
func (j *job) matchUnchanged(index entryIndex) {
	for _, in := range j.inputs {
		in.placement = (placement{})
		if in.stream != nil || in.twin != nil {
			continue
		}
		same := index.atPath(in, func(e *entry) bool { return e.content == in.content })
		if single := j.singles[in]; single != nil && (len(same) == 0 || !same[0].done) {
			in.placeSingle(*single)
		} else {
			j.takeUnchanged(in, same)
		}
	}
}

// takeUnchanged gives the input the first of some entries with its content, if there is one.
func (j *job) takeUnchanged(in *input, entries []storedEntry) {
	if len(entries) == 0 {
		return
	}
	in.take(entries[0])
	if len(in.constants) > 0 && in.entry.variant == [4]byte{} {
		j.noteWithoutFields(in)
	}
}

// takeChanged gives the input the first of some entries with other content, if there is one.
func (in *input) takeChanged(entries []storedEntry) {
	if len(entries) > 0 {
		in.take(entries[0])
		in.changed = true
	}
}

func (in *input) take(e storedEntry) { in.page, in.entry, e.user = e.page, e.entry, in }

// mayContinue reports whether other content can continue an entry. A finished snapshot is followed by a whole new one.
func (j *job) mayContinue(e *entry) bool { return e.records > 0 && !(j.snapshots && e.done) }

// matchChanged gives each input the entry with its path that it continues. If there is none, an entry with the same
// first row makes it a changed file, which settleChanged rejects.
func (j *job) matchChanged(ctx context.Context, index entryIndex, inputs []*input) error {
	inputs = slices.DeleteFunc(inputs, func(in *input) bool { return index.atPath(in, j.mayContinue) == nil })
	defer fetchAhead(ctx, slices.DeleteFunc(slices.Clone(inputs), func(in *input) bool { return in.opening != nil }))()
	for _, in := range inputs {
		entries := index.atPath(in, j.mayContinue)
		alike, err := j.compare(ctx, in, func() []storedEntry { return entries })
		if err != nil {
			return err
		}
		in.takeChanged(in.continued(alike))
		if in.entry != nil || j.snapshots || len(in.opening.texts) == 0 {
			continue
		}
		if slices.ContainsFunc(entries, storedEntry.knowsFirstRow) { // the others are those of older files
			alike = slices.DeleteFunc(alike, func(e storedEntry) bool { return !e.knowsFirstRow() })
		}
		in.takeChanged(alike)
	}
	return nil
}

// matchRenamed looks for files that have both another path and other content, as after the rotation of a log, or a
// repair on another machine. Such a file begins with the committed rows of an entry that no input has. It waits for the
// survey, which reads the first rows of many files anyway. An entry without a first row, as those of 0.7, is compared
// with every new local file.
func (j *job) matchRenamed(ctx context.Context, pages []*page) error {
	missing := map[uint32][]storedEntry{}
	for _, g := range pages {
		for _, e := range g.entries {
			if key := cmp.Or(e.first, e.head); j.surveyed && e.user == nil && j.mayContinue(e) {
				missing[key] = append(missing[key], storedEntry{g, e})
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	inputs := slices.DeleteFunc(j.unplaced(), func(in *input) bool { return in.remote() && in.opening == nil })
	if err := j.readOpenings(ctx, inputs); err != nil {
		return err
	}
	alike := map[*input][]storedEntry{}
	for _, in := range inputs {
		found, err := j.compare(ctx, in, func() (entries []storedEntry) {
			for _, key := range append([]uint32{0, in.opening.head}, in.opening.texts...) {
				entries = append(entries, missing[key]...)
			}
			return slices.DeleteFunc(entries, func(e storedEntry) bool {
				return e.user != nil || e.variant != in.variant || in.remote() && !e.isPartial()
			})
		})
		if err != nil {
			return err
		}
		in.takeChanged(in.continued(found))
		alike[in] = found
	}
	// Files with different names may well share a first row. But one with rejected rows is likely to be corrected.
	for _, in := range j.unplaced() {
		in.takeChanged(slices.DeleteFunc(alike[in], func(e storedEntry) bool {
			unknown := cmp.Or(e.first, e.head) == 0
			return e.user != nil || unknown || e.reopened().rejected == 0 || j.snapshots || j.rotated
		}))
	}
	return nil
}
