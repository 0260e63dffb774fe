package maintain

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/firnlog/firn/table/iceberg"
)

// maxRunEntries bounds the manifest rewriting that a compaction causes: a run chooses no more data files once the
// manifests of the chosen files have this many entries.
const maxRunEntries = 50_000

// census finds the files that are due for maintenance. It keeps about 50 bytes for each delete file, and for each data
// file that is small or has many deleted rows.
type census struct {
	usable   func(*iceberg.DataFile) bool
	fullRows int64 // see Options.FullRows

	deleted  map[digest]int64 // deleted row counts by data file path; seeData removes the paths that it finds
	shared   []sharedDeletes
	oldest   map[digest]int64 // the lowest data file sequence number in each partition that has sharedDeletes
	equality bool             // true if the table has equality deletes, which would not apply to a rewritten file

	small, sparse []candidate // small data files, and data files with many deleted rows
}

// sharedDeletes is a position delete file that may apply to any data file of its partition.
type sharedDeletes struct {
	path, partition digest
	sequence        int64
}

type candidate struct {
	path, partition digest
	size            int64
	manifest        int
}

func partitionOf(f *iceberg.DataFile) digest {
	return digestOf(strconv.Itoa(f.SpecID) + ":" + string(f.Values))
}

// selectFiles chooses the files to compact from the manifests whose sequence number is above after, or from all
// manifests if after is 0.
func selectFiles(ctx context.Context, t *iceberg.Table, list []iceberg.Manifest, after int64, c census) (
	*selection, error,
) {
	s := &selection{planned: t.Current(), chosen: map[digest]bool{}, unaffected: map[string]bool{}}
	s.data = iceberg.Where(list, func(m iceberg.Manifest) bool {
		return m.Content == 0 && (after == 0 || m.SequenceNumber > after)
	})
	oldest := int64(math.MaxInt64)
	for _, m := range s.data {
		oldest = min(oldest, m.MinSequenceNumber)
	}
	for _, m := range list { // skip delete manifests that are older than all candidate data files, since they cannot apply
		s.unaffected[m.Path] = m.Content == 0 || after > 0 && m.SequenceNumber < oldest
	}
	c.deleted, c.oldest = map[digest]int64{}, map[digest]int64{}
	if err := t.Storage.EachFile(ctx, s.affected(list), iceberg.Scan{}, c.seeDeletes); err != nil {
		return nil, err
	}
	if err := t.Storage.EachFile(ctx, s.data, iceberg.Scan{}, c.seeData); err != nil {
		return nil, err
	}
	c.chooseData(s)
	if after == 0 { // after a partial scan, a delete file's data file may be in an unread manifest
		c.chooseDangling(s)
	}
	return s, nil
}

func (c *census) seeDeletes(_ int, f iceberg.DataFile) error {
	switch {
	case f.Content == iceberg.EqualityDeletes:
		c.equality = true
	case f.ReferencedDataFile != "":
		c.deleted[digestOf(f.ReferencedDataFile)] += f.Rows
	default:
		c.shared = append(c.shared, sharedDeletes{digestOf(f.Path), partitionOf(&f), f.SequenceNumber})
		c.oldest[partitionOf(&f)] = math.MaxInt64
	}
	return nil
}

func (c *census) seeData(manifest int, f iceberg.DataFile) error {
	// A file with many rows does not count as small: the row limit per file would split the merged result again.
	small := f.Size < smallBytes && (c.fullRows == 0 || f.Rows < c.fullRows/mergeCount)
	if !small && len(c.deleted)+len(c.oldest) == 0 {
		return nil
	}
	file := candidate{digestOf(f.Path), partitionOf(&f), f.Size, manifest}
	sparse := hasManyDeleted(f.Rows, c.deleted[file.path])
	delete(c.deleted, file.path)
	if oldest, has := c.oldest[file.partition]; has {
		c.oldest[file.partition] = min(oldest, f.SequenceNumber)
	}
	if c.equality || !c.usable(&f) {
		return nil
	}
	if small {
		c.small = append(c.small, file)
	}
	if sparse {
		c.sparse = append(c.sparse, file)
	}
	return nil
}

// chooseData adds to s, up to its limits, the data files worth rewriting: groups of mergeCount small files of similar
// size in one partition, and files with many deleted rows.
func (c *census) chooseData(s *selection) {
	slices.SortFunc(c.small, func(a, b candidate) int {
		return cmp.Or(bytes.Compare(a.partition[:], b.partition[:]), cmp.Compare(a.size, b.size),
			cmp.Compare(a.manifest, b.manifest))
	})
	for i := 0; i+mergeCount <= len(c.small); i++ {
		if first, last := c.small[i], c.small[i+mergeCount-1]; first.partition == last.partition &&
			last.size < alikeBelow(first.size) {
			s.choose(c.small[i : i+mergeCount]...)
		}
	}
	for _, file := range c.sparse {
		s.choose(file)
	}
}

// chooseDangling adds to s the position delete files that apply to no data file, choosing at most maxRunFiles paths.
func (c *census) chooseDangling(s *selection) {
	var paths []digest
	for missing := range c.deleted {
		paths = append(paths, missing)
	}
	for _, d := range c.shared {
		if d.sequence < c.oldest[d.partition] {
			paths = append(paths, d.path)
		}
	}
	for _, path := range paths[:min(len(paths), maxRunFiles)] {
		s.chosen[path] = true
	}
	s.incomplete = s.incomplete || len(paths) > maxRunFiles
}
