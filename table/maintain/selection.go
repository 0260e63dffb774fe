package maintain

import (
	"context"
	"slices"

	"github.com/firnlog/firn/table/iceberg"
)

// selection is the set of files that one maintenance run has chosen to rewrite or remove.
type selection struct {
	planned *iceberg.Snapshot
	data    []iceberg.Manifest // the data manifests that were scanned for candidates
	// chosen holds the path digests of the data files to rewrite. To remove dangling deletes, it also holds those of
	// missing data files that a delete file still refers to, and of sharedDeletes that apply to no data file.
	chosen map[digest]bool
	// unaffected is true for the paths of manifests known to list neither a chosen file nor deletes that apply to one.
	unaffected map[string]bool

	bytes      int64 // the total size of the chosen data files
	entries    int   // the number of entries in the chosen files' manifests
	incomplete bool  // true if more files need rewriting than the limits of one run allow
}

// choose adds the given data files to the selection, or none of them if it has reached the limits of a run.
func (s *selection) choose(files ...candidate) {
	if s.bytes >= maxRunBytes || len(s.chosen) >= maxRunFiles || s.entries >= maxRunEntries {
		s.incomplete = true
		return
	}
	for _, f := range files {
		if !s.chosen[f.path] {
			s.chosen[f.path], s.bytes = true, s.bytes+f.size
		}
		if m := &s.data[f.manifest]; s.unaffected[m.Path] {
			s.unaffected[m.Path], s.entries = false, s.entries+m.LiveFiles()
		}
	}
}

func (s *selection) affected(list []iceberg.Manifest) []iceberg.Manifest {
	return iceberg.Where(list, func(m iceberg.Manifest) bool { return !s.unaffected[m.Path] })
}

// files returns the chosen files that are live in t, and the delete files that may apply to them. It includes at most
// one equality delete file, and only the statistics that a RewriteFunc needs.
func (s *selection) files(ctx context.Context, t *iceberg.Table, scan iceberg.Scan) (
	files []iceberg.DataFile, _ error,
) {
	list, err := t.Storage.Manifests(ctx, t.Current())
	if err != nil {
		return nil, err
	}
	list = s.affected(list)
	slices.SortStableFunc(list, func(a, b iceberg.Manifest) int { return int(a.Content - b.Content) }) // data first
	partitions, equality, bounded := map[iceberg.Partition]bool{}, false, map[int][]byte{}
	err = t.Storage.EachFile(ctx, list, scan, func(_ int, f iceberg.DataFile) error {
		wanted, kept := s.chosen[digestOf(f.Path)], f.WithoutStats()
		switch {
		case f.Content == iceberg.Data && wanted:
			partitions[f.Partition()], kept.Lower = true, bounded
			for id := range f.Lower {
				bounded[id] = []byte{}
			}
		case f.Content == iceberg.EqualityDeletes:
			wanted, equality = !equality, true
		case f.Content == iceberg.PositionDeletes && f.ReferencedDataFile != "":
			wanted = s.chosen[digestOf(f.ReferencedDataFile)]
		case f.Content == iceberg.PositionDeletes:
			wanted = wanted || partitions[f.Partition()]
		}
		if wanted {
			files = append(files, kept)
		}
		return nil
	})
	return files, err
}

// dangling is like danglingDeletes, but takes the partial file list that s.files returns. It omits delete files that
// may still apply to data files outside that list.
func (s *selection) dangling(m *iceberg.Metadata, files []iceberg.DataFile) []iceberg.DataFile {
	return slices.DeleteFunc(danglingDeletes(m, files), func(d iceberg.DataFile) bool {
		return d.ReferencedDataFile == "" && !s.chosen[digestOf(d.Path)]
	})
}

// change returns the Change that commits a rewrite of the chosen files on top of t.
func (s *selection) change(ctx context.Context, t *iceberg.Table, w *rewrite) (*iceberg.Change, error) {
	if len(w.outputs) > 0 { // finding an output in the table shows that an earlier attempt was committed
		s.chosen[digestOf(w.outputs[0].Path)] = true
	}
	files, err := s.files(ctx, t, iceberg.Scan{})
	if err != nil {
		return nil, err
	}
	change, err := w.change(t, files, s.dangling)
	if change == nil {
		return nil, err
	}
	change.Unaffected = s.unaffected
	for a := range t.Ancestors() { // also check the parent's id, because a catalog may list only the current snapshot
		if a.ID == s.planned.ID || a.ParentID != nil && *a.ParentID == s.planned.ID {
			return change, nil
		}
	}
	// The planned snapshot may have been rolled back, so that the chosen delete files are no longer dangling.
	return nil, errOvertaken
}
