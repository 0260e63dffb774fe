package cgroup

import (
	"io/fs"
	"path"
	"strings"
)

// MemoryLimit is the least of the limits that hold for this process; files is the root of the file system. Without a
// limit, or where there are no control groups, it finds none.
func MemoryLimit(files fs.FS) (bytes int64, found bool) {
	return controller{"memory", limitV1, limitV2}.least(files)
}

// limitV2 also goes by memory.high, above which the kernel slows a group down until it hardly moves.
func limitV2(files fs.FS, folder string) int64 {
	return min(readLimit(files, folder, "memory.max"), readLimit(files, folder, "memory.high"))
}

// limitV1 asks for the group's own limit, and for what the kernel makes of those above it, seen from here or not.
func limitV1(files fs.FS, folder string) int64 {
	least := readLimit(files, folder, "memory.limit_in_bytes")
	stat, _ := fs.ReadFile(files, path.Join(folder, "memory.stat"))
	for line := range strings.Lines(string(stat)) {
		if limit, found := strings.CutPrefix(line, "hierarchical_memory_limit "); found {
			least = min(least, parseLimit(limit))
		}
	}
	return least
}
