package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// maxManifestEntries keeps a manifest within a few MiB, so that removing one file from it is cheap.
const maxManifestEntries = 2000

// Change describes a new snapshot of the main branch.
type Change struct {
	// Add lists new data and delete files. Their paths must never have appeared in any snapshot, because snapshot expiry
	// assumes that a removed file is not added again.
	Add []DataFile
	// Remove lists the live files to remove. Only their Path and Content are used.
	Remove []DataFile
	// Unaffected holds the paths of manifests that are known to list none of the files in Remove, and so need not be
	// searched.
	Unaffected map[string]bool
	// Schema, if not nil, becomes the table's current schema in the same commit. See Table.Replace.
	Schema *Schema
	// Rewrite declares that the table's rows stay the same, so that incremental readers skip the snapshot.
	Rewrite bool
	// MergeManifests lists the paths of manifests whose entries are to be combined into new manifests.
	MergeManifests []string
	Summary        map[string]string // added to the snapshot's summary
	Properties     map[string]string // table properties to set in the same commit
}

// group identifies the entries that can share a manifest.
type group struct {
	specID    int
	deletes   bool
	uuidSigns string
}

// draft is an uncommitted snapshot whose manifests and manifest list are being written.
type draft struct {
	table    *Table
	snapshot *Snapshot
	name     string // the prefix of the names of the draft's files
	specs    map[int]typedSpec
	groups   map[group]*manifestWriter
	writers  []*manifestWriter // one per group, in the order of their first entries
	list     []Manifest
	removed  tally
	written  []string // the paths of the files written so far
}

func (t *Table) newDraft() *draft {
	d := &draft{table: t, name: t.NamePrefix(), snapshot: &Snapshot{
		ID: newSnapshotID(), SequenceNumber: t.LastSequenceNumber + 1, TimestampMs: t.now(),
		SchemaID: new(t.CurrentSchemaID),
	}}
	d.specs, d.groups = map[int]typedSpec{}, map[group]*manifestWriter{}
	if parent := t.Current(); parent != nil {
		d.snapshot.ParentID = new(parent.ID)
	}
	return d
}

// write stores the manifests and the manifest list, and returns the commit that publishes them.
func (d *draft) write(ctx context.Context, change *Change) (Commit, error) {
	t := d.table
	if err := d.add(ctx, change.Add); err != nil {
		return Commit{}, err
	}
	kept, err := d.carry(ctx, change)
	if err != nil {
		return Commit{}, err
	}
	for _, w := range d.writers {
		if err := d.flush(ctx, w); err != nil {
			return Commit{}, err
		}
	}
	d.list = append(d.list, kept...)
	d.snapshot.Summary = summarize(t.Current(), change, d.removed)
	data, err := encodeList(d.snapshot, d.list)
	if err != nil {
		return Commit{}, fmt.Errorf("encode a manifest list: %w", err)
	}
	if d.snapshot.ManifestList, err = d.put(ctx, fmt.Sprintf("snap-%d.avro", d.snapshot.ID), data); err != nil {
		return Commit{}, err
	}
	t.Storage.rememberList(d.snapshot.ManifestList, d.list)
	main := t.Refs[Main] // keep the branch's retention settings
	main.SnapshotID, main.Type = d.snapshot.ID, Branch
	return Commit{Requirements: t.Unchanged(), Updates: append([]TableUpdate{
		{Action: AddSnapshot, Snapshot: d.snapshot}, {Action: SetRef, RefName: Main, Ref: &main},
	}, t.setProperties(change.Properties)...)}, nil
}

func (d *draft) add(ctx context.Context, files []DataFile) error {
	seen := map[string]bool{}
	for _, f := range files {
		if f.Path == "" || f.Size <= 0 || seen[f.Path] {
			return fmt.Errorf("the file %q has no path or size, or is added twice", f.Path)
		}
		if d.table.namedBefore(f.Path, d.snapshot.TimestampMs-maxCommitDelay.Milliseconds()) {
			return fmt.Errorf("the file %s is too old to be committed: orphan removal may delete it", f.Path)
		}
		seen[f.Path], f.Format = true, cmp.Or(f.Format, Parquet)
		if d.table.Spec(f.SpecID) == nil {
			return fmt.Errorf("the file %s has the partition spec %d, which the table lacks", f.Path, f.SpecID)
		}
		// Older readers ignore referenced_data_file, and use the bounds of the file_path column.
		if f.ReferencedDataFile != "" {
			f.Lower, f.Upper = copyOf(f.Lower), copyOf(f.Upper)
			f.Lower[PathFieldID], f.Upper[PathFieldID] = []byte(f.ReferencedDataFile), []byte(f.ReferencedDataFile)
		}
		if err := d.addEntry(ctx, entry{status: statusAdded, snapshotID: &d.snapshot.ID, file: f}); err != nil {
			return err
		}
	}
	return nil
}

// carry carries the parent snapshot's files over to the draft. It returns the manifests that can be reused unchanged,
// and copies the entries of the rest into new manifests, marking the files in change.Remove as deleted.
func (d *draft) carry(ctx context.Context, change *Change) (kept []Manifest, err error) {
	storage := d.table.Storage
	list, err := storage.Manifests(ctx, d.table.Current())
	if err != nil {
		return nil, err
	}
	list = Where(list, func(m Manifest) bool { return m.LiveFiles() > 0 })
	found := map[string]bool{} // for each path to remove, whether a manifest lists it
	for _, f := range change.Remove {
		found[f.Path] = false
	}
	affected, err := d.affected(ctx, list, change, found)
	if err != nil {
		return nil, err
	}
	rewritten := Where(list, func(m Manifest) bool { return affected[m.Path] })
	err = storage.eachEntry(ctx, rewritten, Scan{Stats: true}, func(at int, e entry) error {
		e.status = statusExisting
		if _, removes := found[e.file.Path]; removes {
			e.status, e.snapshotID, found[e.file.Path] = statusDeleted, &d.snapshot.ID, true
			d.removed.add(&e.file)
		}
		if err := d.addEntry(ctx, e); err != nil {
			return fmt.Errorf("cannot rewrite %s: %w", rewritten[at].Path, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, f := range change.Remove {
		if !found[f.Path] {
			return nil, fmt.Errorf("cannot remove %s, which is not in the table", f.Path)
		}
	}
	return Where(list, func(m Manifest) bool { return !affected[m.Path] }), nil
}

// affected returns the paths of the manifests that a change rewrites. The keys of remove are the files that it removes.
func (d *draft) affected(ctx context.Context, list []Manifest, change *Change, remove map[string]bool) (
	map[string]bool, error,
) {
	affected, removesDeletes := map[string]bool{}, map[bool]bool{}
	for _, path := range change.MergeManifests {
		affected[path] = true
	}
	for _, f := range change.Remove {
		removesDeletes[f.Content != Data] = true
	}
	var searched []Manifest
	for _, m := range list {
		// Always rewrite a manifest that lacks counts, or that firn wrote without partition summaries. Stored manifest
		// lists may lack them for UUID partitions, and Redshift rejects such a list.
		if m.uncounted || m.Partitions == nil && d.table.Named(m.Path) && d.table.Writable(int(m.SpecID)) {
			affected[m.Path] = true
		} else if removesDeletes[m.Content != 0] && !affected[m.Path] && !change.Unaffected[m.Path] {
			searched = append(searched, m)
		}
	}
	return affected, d.table.Storage.EachFile(ctx, searched, Scan{}, func(at int, f DataFile) error {
		if _, removes := remove[f.Path]; removes {
			affected[searched[at].Path] = true
		}
		return nil
	})
}

// addEntry adds e to the manifest being built for its group, and writes that manifest out once it is full.
func (d *draft) addEntry(ctx context.Context, e entry) (err error) {
	spec, known := d.specs[e.file.SpecID]
	if !known {
		if spec.transforms, err = d.table.Transforms(e.file.SpecID); err != nil {
			return err
		}
		spec.Spec = d.table.Spec(e.file.SpecID)
		d.specs[spec.ID] = spec
	}
	g := group{spec.ID, e.file.Content != Data, spec.uuidSigns(e.file.Values)}
	w := d.groups[g]
	if w == nil {
		if w, err = newManifestWriter(spec, g.deletes); err != nil {
			return fmt.Errorf("encode a manifest: %w", err)
		}
		d.groups[g], d.writers = w, append(d.writers, w)
	}
	if err := w.add(e); err != nil {
		return fmt.Errorf("encode a manifest: %w", err)
	}
	if len(w.entries) < maxManifestEntries {
		return nil
	}
	return d.flush(ctx, w)
}

// flush stores the entries of a writer as a manifest, if it has any.
func (d *draft) flush(ctx context.Context, w *manifestWriter) error {
	if len(w.entries) == 0 {
		return nil
	}
	data, err := w.encode(d.table.Schema())
	if err != nil {
		return fmt.Errorf("encode a manifest: %w", err)
	}
	m := describe(d.snapshot, w.spec, w.deletes, w.entries)
	w.entries, w.records = nil, nil
	if m.Path, err = d.put(ctx, fmt.Sprintf("%d-m%d.avro", d.snapshot.ID, len(d.list)), data); err != nil {
		return err
	}
	m.Length = int64(len(data))
	d.list = append(d.list, m)
	return nil
}

func (d *draft) put(ctx context.Context, name string, data []byte) (path string, err error) {
	key := metadataPrefix + d.name + name
	path = d.table.Storage.Path(key)
	d.written = append(d.written, path)
	return path, d.table.Storage.Write(ctx, key, data)
}

// lost reports whether t shows that the draft was not committed and never will be, because another snapshot has taken
// the draft's sequence number.
func (d *draft) lost(t *Table) bool {
	return t.UUID == d.table.UUID && t.Snapshot(d.snapshot.ID) == nil &&
		slices.ContainsFunc(t.Snapshots, func(s *Snapshot) bool { return s.SequenceNumber == d.snapshot.SequenceNumber })
}

// setProperties returns an update that sets the given properties where they differ from m.Properties, or nil if none
// do.
func (m *Metadata) setProperties(properties map[string]string) []TableUpdate {
	changed := map[string]string{}
	for name, value := range properties {
		if old, ok := m.Properties[name]; !ok || old != value {
			changed[name] = value
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return []TableUpdate{{Action: SetProperties, Properties: changed}}
}
