package importer

import (
	"context"
	"slices"
)

// matchRotated gives the entries without a first row, as those of 0.7, to the local files that have replaced theirs at
// another path. The file at the old path is then new, unless it has the same first row. Only the checksum of all
// committed rows finds such a file, so this is tried only for entries that their own path does not continue.
func (j *job) matchRotated(ctx context.Context, index entryIndex) error {
	var entries []storedEntry
	var inputs []*input
	successors := map[*entry]*input{}
	for _, in := range j.inputs {
		var left []storedEntry
		switch {
		case in.twin != nil || in.stream != nil || in.remote():
			continue
		case in.entry == nil && in.opening != nil && len(in.opening.texts) == 0:
			left = index.atPath(in, j.mayContinue)
		case in.changed && len(in.continued([]storedEntry{{in.page, in.entry}})) == 0:
			left, inputs = []storedEntry{{in.page, in.entry}}, append(inputs, in)
		case in.entry == nil && index.withContent(in) == nil:
			inputs = append(inputs, in)
		}
		for _, e := range slices.DeleteFunc(left, storedEntry.knowsFirstRow) {
			entries, successors[e.entry] = append(entries, e), in
		}
	}
	for i := 0; i < len(inputs) && len(entries) > 0; i++ {
		in := inputs[i]
		alike, err := j.compare(ctx, in, func() []storedEntry {
			return slices.DeleteFunc(slices.Clone(entries), func(e storedEntry) bool {
				return e.variant != in.variant || !j.rotated && successors[e.entry].opening.head == in.opening.head
			})
		})
		if err != nil {
			return err
		}
		if found := in.continued(alike); len(found) > 0 {
			found[0].user.release()
			in.release()
			in.takeChanged(found)
			entries = slices.DeleteFunc(entries, func(e storedEntry) bool { return e == found[0] })
		}
	}
	return nil
}

// releaseReplaced implements --rotated: a file that does not begin with the committed rows of its entry is new, and
// leaves that entry to the file that does.
func (j *job) releaseReplaced() {
	for _, in := range j.inputs {
		if j.rotated && in.changed && len(in.continued([]storedEntry{{in.page, in.entry}})) == 0 {
			in.release()
		}
	}
}

// release takes the input's entry away, if it has one. in may be nil.
func (in *input) release() {
	if in != nil && in.entry != nil {
		in.entry.user, in.placement = nil, placement{}
	}
}
