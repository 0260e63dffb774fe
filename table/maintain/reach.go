package maintain

import (
	"context"
	"crypto/sha256"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/iceberg"
)

const (
	// readers is the number of manifest lists that are read at a time.
	readers = 32
	// deletedAtOnce is the number of paths per bulk deletion.
	deletedAtOnce = 10_000
)

// digest is a hash of a path or a partition, used to save memory.
type digest [16]byte

func digestOf(text string) digest {
	sum := sha256.Sum256([]byte(text))
	return digest(sum[:len(digest{})])
}

// pathSet is a set of paths that treats different spellings of a path as equal.
type pathSet map[digest]struct{}

func (s pathSet) has(path string) bool {
	_, has := s[digestOf(iceberg.Canonical(path))]
	return has
}

// add adds path to the set, and reports whether it was absent.
func (s pathSet) add(path string) bool {
	before := len(s)
	s[digestOf(iceberg.Canonical(path))] = struct{}{}
	return len(s) > before
}

// reach holds the manifest lists and manifests that are reachable from a set of snapshots.
type reach struct {
	storage   *iceberg.Storage
	scan      iceberg.Scan
	lists     []string
	manifests []iceberg.Manifest
}

// reachOf reads the manifest lists of some snapshots. It omits the paths that are in seen, and adds the new ones to
// seen.
func reachOf(ctx context.Context, t *iceberg.Table, snapshots []*iceberg.Snapshot, scan iceberg.Scan, seen pathSet) (
	*reach, error,
) {
	r := &reach{storage: t.Storage, scan: scan}
	for _, s := range snapshots {
		if seen.add(s.ManifestList) {
			r.lists = append(r.lists, s.ManifestList)
		}
	}
	window := limit.Window[*iceberg.Snapshot]{Items: readers}
	for list, err := range limit.Ordered(ctx, window, limit.Each(snapshots), t.Storage.Manifests) {
		if err != nil && !(scan.SkipMissing && iceberg.IsMissing(err)) {
			return nil, err
		}
		for _, m := range list {
			if seen.add(m.Path) {
				r.manifests = append(r.manifests, m)
			}
		}
	}
	return r, nil
}

// eachFile visits the paths of the data and delete files, some of them more than once.
func (r *reach) eachFile(ctx context.Context, visit func(path string) error) error {
	return r.storage.EachFile(ctx, r.manifests, r.scan, func(_ int, f iceberg.DataFile) error { return visit(f.Path) })
}

func (r *reach) addFiles(ctx context.Context, to pathSet) error {
	return r.eachFile(ctx, func(path string) error {
		to.add(path)
		return nil
	})
}

func (r *reach) manifestPaths() (paths []string) {
	for _, m := range r.manifests {
		paths = append(paths, m.Path)
	}
	return paths
}

// usedPaths returns the paths of all manifest lists, manifests, data files and delete files that the table's snapshots
// refer to.
func usedPaths(ctx context.Context, t *iceberg.Table) (pathSet, error) {
	used := pathSet{}
	all, err := reachOf(ctx, t, t.Snapshots, iceberg.Scan{}, used)
	if err != nil {
		return nil, err
	}
	return used, all.addFiles(ctx, used)
}

// purge deletes the files that only the expired snapshots refer to, and returns their number.
func purge(ctx context.Context, t *iceberg.Table, expired []*iceberg.Snapshot) (deleted int, _ error) {
	seen := pathSet{}
	used, err := reachOf(ctx, t, witnesses(t.Metadata, expired), iceberg.Scan{}, seen)
	if err != nil {
		return 0, err
	}
	unused, err := reachOf(ctx, t, expired, iceberg.Scan{SkipMissing: true}, seen)
	if err == nil && len(unused.manifests) > 0 {
		err = used.addFiles(ctx, seen)
	}
	if err != nil {
		return 0, err
	}
	remove := func(paths []string) error {
		err := t.Storage.Delete(ctx, paths...)
		if err == nil {
			deleted += len(paths)
		}
		return err
	}
	var files []string
	err = unused.eachFile(ctx, func(path string) (err error) {
		if seen.add(path) {
			files = append(files, path)
		}
		if len(files) == deletedAtOnce {
			files, err = nil, remove(files)
		}
		return err
	})
	// Delete files before the manifests and lists that refer to them, so that an interrupted purge can be repeated.
	for _, paths := range [][]string{files, unused.manifestPaths(), unused.lists} {
		if err == nil {
			err = remove(paths)
		}
	}
	return deleted, err
}
