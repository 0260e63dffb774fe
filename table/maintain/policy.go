package maintain

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/table/iceberg"
)

const (
	// Files below smallBytes are merged once there are mergeCount of similar size, meaning within a factor of mergeCount.
	// Each merge thus multiplies the file size, and a row is rewritten only a few times. All files below tinyBytes count
	// as similar.
	mergeCount  = 8
	tinyBytes   = 1 << 20
	smallBytes  = 32 << 20
	targetBytes = 128 << 20
	// deletedPercent is the share of deleted rows at which a file is rewritten.
	deletedPercent = 30
	// maxRunBytes and maxRunFiles bound the input of one run, so that a backlog does not delay the next export for long.
	maxRunBytes = 1 << 30
	maxRunFiles = 10_000
	// maxSmallManifests is the number of small manifests that triggers a merge. A manifest is small if it lists fewer than
	// smallManifestFiles live files.
	maxSmallManifests  = 100
	smallManifestFiles = 1000
)

// planRewrites returns groups of data files, each of which is to be rewritten together. It skips a data file unless
// usable accepts both the file and its delete files.
func planRewrites(files []iceberg.DataFile, usable func(*iceberg.DataFile) bool) (groups [][]iceberg.DataFile) {
	if hasEqualityDeletes(files) { // equality deletes would not apply to a rewritten file
		return nil
	}
	deletes := iceberg.DeletesOf(files)
	partitions := map[iceberg.Partition][]iceberg.DataFile{}
	for _, f := range files {
		unreadable := slices.ContainsFunc(deletes[f.Path], func(d iceberg.DataFile) bool { return !usable(&d) })
		if f.Content == iceberg.Data && usable(&f) && !unreadable {
			partitions[f.Partition()] = append(partitions[f.Partition()], f)
		}
	}
	for _, partition := range slices.SortedFunc(maps.Keys(partitions), func(a, b iceberg.Partition) int {
		return a.Values.Compare(b.Values)
	}) {
		merges, rest := planMerges(partitions[partition])
		groups = append(groups, merges...)
		for _, f := range rest {
			if hasManyDeleted(f.Rows, deletedRows(deletes[f.Path])) {
				groups = append(groups, []iceberg.DataFile{f})
			}
		}
	}
	var bytes int64
	count := 0
	for i, group := range groups {
		for _, f := range group {
			bytes, count = bytes+f.Size, count+1
		}
		if bytes >= maxRunBytes || count >= maxRunFiles {
			return groups[:i+1]
		}
	}
	return groups
}

// alikeBelow returns the exclusive size limit for the files that may be merged with a file of the given size.
func alikeBelow(size int64) int64 { return min(smallBytes, max(tinyBytes, size*mergeCount+1)) }

func hasManyDeleted(rows, deleted int64) bool {
	return deleted > 0 && deleted*100 >= rows*deletedPercent
}

// planMerges divides the files of one partition into groups of small files to merge, each sorted oldest first, and the
// rest.
func planMerges(files []iceberg.DataFile) (groups [][]iceberg.DataFile, rest []iceberg.DataFile) {
	slices.SortFunc(files, func(a, b iceberg.DataFile) int {
		return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(a.Path, b.Path))
	})
	for len(files) > 0 {
		alike, _ := slices.BinarySearchFunc(files, alikeBelow(files[0].Size), func(f iceberg.DataFile, size int64) int {
			return cmp.Compare(f.Size, size)
		})
		if alike < mergeCount {
			rest, files = append(rest, files[0]), files[1:]
			continue
		}
		n, bytes := 0, int64(0)
		for ; n < min(alike, maxRunFiles) && bytes+files[n].Size <= targetBytes; n++ {
			bytes += files[n].Size
		}
		group := files[:n:n]
		slices.SortStableFunc(group, func(a, b iceberg.DataFile) int {
			return cmp.Compare(a.SequenceNumber, b.SequenceNumber)
		})
		groups, files = append(groups, group), files[n:]
	}
	return groups, rest
}

// deletedRows sums the rows of the delete files that have a ReferencedDataFile. It ignores delete files that may cover
// several data files.
func deletedRows(deletes []iceberg.DataFile) (rows int64) {
	for _, d := range deletes {
		if d.ReferencedDataFile != "" {
			rows += d.Rows
		}
	}
	return rows
}

func hasEqualityDeletes(files []iceberg.DataFile) bool {
	return slices.ContainsFunc(files, func(f iceberg.DataFile) bool { return f.Content == iceberg.EqualityDeletes })
}

// danglingDeletes returns the position delete files that apply to none of the data files, and that can be removed.
func danglingDeletes(m *iceberg.Metadata, files []iceberg.DataFile) (dangling []iceberg.DataFile) {
	used := map[string]bool{}
	for _, deletes := range iceberg.DeletesOf(files) {
		for _, d := range deletes {
			used[d.Path] = true
		}
	}
	for _, f := range files {
		if f.Content == iceberg.PositionDeletes && !used[f.Path] && m.Writable(f.SpecID) {
			dangling = append(dangling, f)
		}
	}
	return dangling
}

// planManifests returns the paths of the manifests to merge.
func planManifests(m *iceberg.Metadata, list []iceberg.Manifest) (paths []string) {
	for _, manifest := range list {
		if manifest.AddedFiles+manifest.ExistingFiles < smallManifestFiles && m.Writable(int(manifest.SpecID)) {
			paths = append(paths, manifest.Path)
		}
	}
	if len(paths) < maxSmallManifests {
		return nil
	}
	return paths
}
