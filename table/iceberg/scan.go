package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// maxCachedEntries limits the manifest entries in the cache, each of which takes a few KiB. An entry counts as one,
	// plus one for every cachedColumns columns that it has statistics for.
	maxCachedEntries = 10_000
	cachedColumns    = 40
	// readers limits the number of manifests that are read ahead. In eachEntry, readBytes also limits their total size.
	readers   = 32
	readBytes = 16 << 20
	// A manifest with at most fewFiles entries is always decoded with column statistics, which is cheaper than reading it
	// again when they are needed.
	fewFiles = 16
)

// Scan holds the options for reading manifests.
type Scan struct {
	// Stats requests column statistics. If it is false, the files may lack them.
	Stats bool
	// SkipMissing skips manifests that have been deleted or are outside the table's location, instead of failing.
	SkipMissing bool
}

// IsMissing reports whether a read has failed because the file is deleted or not in the table's location.
func IsMissing(err error) bool {
	return errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, ErrOutside)
}

// decoded is the live entries of a manifest.
type decoded struct {
	entries []entry
	stats   bool
	weight  int
}

// Files returns the live data and delete files of snapshot, or none if snapshot is nil. The files' maps must not be
// modified.
func (t *Table) Files(ctx context.Context, snapshot *Snapshot) ([]DataFile, error) {
	list, err := t.Storage.Manifests(ctx, snapshot)
	if err != nil {
		return nil, err
	}
	var all [][]DataFile
	read := func(ctx context.Context, m Manifest) (files []DataFile, _ error) {
		f, err := t.Storage.fetch(ctx, m, true)
		if err == nil {
			err = t.Storage.decode(f, cacheIfRoom, func(e entry) error {
				files = append(files, e.file)
				return nil
			})
		}
		return files, err
	}
	for files, err := range limit.Ordered(ctx, limit.Window[Manifest]{Items: readers}, limit.Each(list), read) {
		if err != nil {
			return nil, err
		}
		all = append(all, files)
	}
	return slices.Concat(all...), nil
}

// EachFile visits the live files of the manifests in list, in order, passing each with the index of its manifest.
// Memory use does not grow with the number of files. The files' maps must not be modified.
func (s *Storage) EachFile(ctx context.Context, list []Manifest, scan Scan, visit func(int, DataFile) error) error {
	return s.eachEntry(ctx, list, scan, func(at int, e entry) error { return visit(at, e.file) })
}

func (s *Storage) eachEntry(ctx context.Context, list []Manifest, scan Scan, visit func(int, entry) error) error {
	policy := cacheAlways
	if LiveFiles(list) > maxCachedEntries { // a large scan would evict the manifests that each commit needs
		policy = cacheNever
	}
	window := limit.Window[Manifest]{Items: readers, Bytes: readBytes, Size: func(m Manifest) int64 { return m.Length }}
	fetch := func(ctx context.Context, m Manifest) (fetched, error) { return s.fetch(ctx, m, scan.Stats) }
	at := -1
	for f, err := range limit.Ordered(ctx, window, limit.Each(list), fetch) {
		at++
		if scan.SkipMissing && IsMissing(err) {
			continue
		}
		if err == nil {
			err = s.decode(f, policy, func(e entry) error { return visit(at, e) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fetched holds the content of a manifest: either its cached entries or its undecoded bytes.
type fetched struct {
	*Manifest
	cached *decoded
	data   []byte
	stats  bool
}

func (s *Storage) fetch(ctx context.Context, m Manifest, stats bool) (fetched, error) {
	// Always decode the statistics of delete files, because their file_path bounds may identify the data file.
	f := fetched{Manifest: &m, stats: stats || m.Content != 0 || m.LiveFiles()+int(m.DeletedFiles) <= fewFiles}
	s.mu.Lock()
	cached := s.manifests[m.Path]
	s.mu.Unlock()
	if cached != nil && (cached.stats || !f.stats) {
		f.cached = cached
		return f, nil
	}
	key, err := s.Key(m.Path)
	if err != nil {
		return f, err
	}
	if f.data, err = s.readSized(ctx, key, m.Length); err != nil {
		return f, fmt.Errorf("read the manifest %s: %w", m.Path, err)
	}
	return f, nil
}

type cachePolicy int

const (
	cacheNever cachePolicy = iota
	cacheIfRoom
	cacheAlways
)

// decode visits the entries of a manifest that are not deleted, with inherited values filled in.
func (s *Storage) decode(f fetched, policy cachePolicy, visit func(entry) error) (failure error) {
	if f.cached != nil {
		for _, e := range f.cached.entries {
			if err := visit(e.inherit(f.Manifest)); err != nil {
				return err
			}
		}
		return nil
	}
	d := &decoded{stats: f.stats, weight: 1}
	err := decodeManifest(f.data, f.stats, func(e entry) error {
		if e.status == statusDeleted {
			return nil
		}
		if d.weight += 1 + len(e.file.ValueCounts)/cachedColumns; d.weight > maxCachedEntries {
			policy, d.entries = cacheNever, nil
		} else if policy != cacheNever {
			d.entries = append(d.entries, e)
		}
		failure = visit(e.inherit(f.Manifest))
		return failure
	})
	switch {
	case failure != nil:
		return failure
	case err != nil:
		return fmt.Errorf("read the manifest %s: %w", f.Path, err)
	case policy != cacheNever:
		s.remember(f.Path, d, policy)
	}
	return nil
}

func (s *Storage) remember(path string, d *decoded, policy cachePolicy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	forget := func(path string) {
		if old := s.manifests[path]; old != nil {
			s.cached -= old.weight
			delete(s.manifests, path)
		}
	}
	full := func() bool { return s.cached+d.weight > maxCachedEntries }
	forget(path)
	if policy == cacheAlways && full() {
		// Evict the oldest first: firn's manifest names sort by creation time.
		for _, other := range slices.Sorted(maps.Keys(s.manifests)) {
			if full() {
				forget(other)
			}
		}
	}
	if !full() {
		s.manifests[path], s.cached = d, s.cached+d.weight
	}
}
