package iceberg

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/limit"
)

// maxManifestEntries keeps a manifest within a few MiB, so that removing one file from it is cheap.
const maxManifestEntries = 2000

// Change describes a new snapshot of the main branch.
type Change struct {
	// Add has new data and delete files. No snapshot may ever have had their paths: expiry relies on that.
	Add []DataFile
	// Remove has live files, of which only Path and Content count.
	Remove []DataFile
	// Schema becomes the current one in the same commit, unless it is nil. See Table.Replace.
	Schema *Schema
	// Rewrite declares that the table's rows stay the same, so that incremental readers skip the snapshot.
	Rewrite bool
	// MergeManifests has the paths of manifests whose entries are to be combined.
	MergeManifests []string
	Summary        map[string]string // added to the snapshot's summary
	Properties     map[string]string // set in the table
}

// group identifies the entries that can share a manifest.
type group struct {
	specID  int
	deletes bool
}

// draft is a snapshot whose files are being written.
type draft struct {
	table    *Table
	snapshot *Snapshot
	name     string // starts the names of its files
	groups   map[group][]entry
	list     []Manifest
	removed  []DataFile
	written  []string // paths
}

func (t *Table) newDraft() *draft {
	d := &draft{table: t, name: t.NamePrefix(), groups: map[group][]entry{}, snapshot: &Snapshot{
		ID: newSnapshotID(), SequenceNumber: t.LastSequenceNumber + 1, TimestampMs: t.now(),
		SchemaID: new(t.CurrentSchemaID),
	}}
	if parent := t.Current(); parent != nil {
		d.snapshot.ParentID = new(parent.ID)
	}
	return d
}

// write stores the manifests and the manifest list, and returns the commit that publishes them.
func (d *draft) write(ctx context.Context, change *Change) (Commit, error) {
	t := d.table
	if err := d.add(change.Add); err != nil {
		return Commit{}, err
	}
	kept, err := d.carry(ctx, change)
	if err != nil {
		return Commit{}, err
	}
	for _, spec := range t.Specs {
		for _, deletes := range []bool{false, true} {
			for entries := range slices.Chunk(d.groups[group{spec.ID, deletes}], maxManifestEntries) {
				if err := d.writeManifest(ctx, &spec, deletes, entries); err != nil {
					return Commit{}, err
				}
			}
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
	main := t.Refs[Main] // with its retention settings
	main.SnapshotID, main.Type = d.snapshot.ID, Branch
	return Commit{Requirements: t.Unchanged(), Updates: append([]TableUpdate{
		{Action: AddSnapshot, Snapshot: d.snapshot}, {Action: SetRef, RefName: Main, Ref: &main},
	}, t.setProperties(change.Properties)...)}, nil
}

func (d *draft) add(files []DataFile) error {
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
		if f.ReferencedDataFile != "" { // older readers know only the bounds
			f.Lower, f.Upper = copyOf(f.Lower), copyOf(f.Upper)
			f.Lower[PathFieldID], f.Upper[PathFieldID] = []byte(f.ReferencedDataFile), []byte(f.ReferencedDataFile)
		}
		g := group{f.SpecID, f.Content != Data}
		d.groups[g] = append(d.groups[g], entry{status: statusAdded, snapshotID: &d.snapshot.ID, file: f})
	}
	return nil
}

// carry returns the parent's manifests that stay as they are, and moves the entries of the others into d.groups.
func (d *draft) carry(ctx context.Context, change *Change) (kept []Manifest, err error) {
	list, err := d.table.Storage.Manifests(ctx, d.table.Current())
	if err != nil {
		return nil, err
	}
	remove, search := map[string]bool{}, map[bool]bool{}
	for _, f := range change.Remove {
		remove[f.Path], search[f.Content != Data] = true, true
	}
	list = slices.DeleteFunc(slices.Clone(list), func(m Manifest) bool {
		return !m.uncounted && m.AddedFiles+m.ExistingFiles == 0
	})
	rewrites := func(m Manifest) bool { return m.uncounted || slices.Contains(change.MergeManifests, m.Path) }
	read := func(ctx context.Context, m Manifest) ([]entry, error) {
		if !rewrites(m) && !search[m.Content != 0] {
			return nil, nil
		}
		return d.table.Storage.liveEntries(ctx, m)
	}
	next := 0
	for entries, err := range limit.Ordered(ctx, limit.Window[Manifest]{Items: readers}, limit.Each(list), read) {
		if err != nil {
			return nil, err
		}
		m := list[next]
		next++
		if !rewrites(m) && !slices.ContainsFunc(entries, func(e entry) bool { return remove[e.file.Path] }) {
			kept = append(kept, m)
		} else if err := d.carryEntries(m, entries, remove); err != nil {
			return nil, err
		}
	}
	for _, f := range d.removed {
		delete(remove, f.Path)
	}
	for path := range remove {
		return nil, fmt.Errorf("cannot remove %s, which is not in the table", path)
	}
	return kept, nil
}

func (d *draft) carryEntries(m Manifest, entries []entry, remove map[string]bool) error {
	if _, err := d.table.Transforms(int(m.SpecID)); err != nil {
		return fmt.Errorf("cannot rewrite %s: %w", m.Path, err)
	}
	g := group{int(m.SpecID), m.Content != 0}
	for _, e := range entries {
		if e.status = statusExisting; remove[e.file.Path] {
			e.status, e.snapshotID = statusDeleted, &d.snapshot.ID
			d.removed = append(d.removed, e.file)
		}
		d.groups[g] = append(d.groups[g], e)
	}
	return nil
}

func (d *draft) writeManifest(ctx context.Context, of *Spec, deletes bool, entries []entry) error {
	transforms, err := d.table.Transforms(of.ID)
	if err != nil {
		return err
	}
	spec := typedSpec{of, transforms}
	data, err := encodeManifest(d.table.Schema(), spec, deletes, entries)
	if err != nil {
		return fmt.Errorf("encode a manifest: %w", err)
	}
	m := describe(d.snapshot, spec, deletes, entries)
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

// lost reports whether a table proves that the draft was never committed and never will be: sequence numbers are
// unique, and another snapshot has the draft's.
func (d *draft) lost(t *Table) bool {
	return t.UUID == d.table.UUID && t.Snapshot(d.snapshot.ID) == nil &&
		slices.ContainsFunc(t.Snapshots, func(s *Snapshot) bool { return s.SequenceNumber == d.snapshot.SequenceNumber })
}

// setProperties returns the update for the properties that differ, if any do.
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
