package cgroup

import (
	"io/fs"
	"path"
	"strings"
)

// MemoryLimit returns the lowest cgroup memory limit of this process, if it has one. files is the root file system.
func MemoryLimit(files fs.FS) (bytes int64, found bool) {
	return controller{"memory", limitV1, limitV2}.least(files)
}

// limitV2 returns the lower of memory.max and memory.high. memory.high counts as a limit because the kernel severely
// throttles a group that exceeds it.
func limitV2(files fs.FS, folder string) int64 {
	return min(readLimit(files, folder, "memory.max"), readLimit(files, folder, "memory.high"))
}

// limitV1 returns the lower of the group's own memory limit and its hierarchical limit, which also covers parent groups
// above the mount point.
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
