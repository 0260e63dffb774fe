package settings

import (
	"fmt"
	"path/filepath"
	"slices"
)

// CordonedLogDirs names the log directories of a broker that get no new replicas (KIP-1066).
const CordonedLogDirs = "cordoned.log.dirs"

// IsCordoned reports whether the entries of CordonedLogDirs include a directory.
func IsCordoned(entries []string, dir string) bool {
	return slices.ContainsFunc(entries, func(entry string) bool { return entry == "*" || SameDirectory(entry, dir) })
}

// CheckCordoned reports an entry of CordonedLogDirs that names none of the log directories.
func CheckCordoned(entries, logDirs []string) error {
	for _, entry := range entries {
		if entry == "*" && len(entries) == 1 {
			continue
		}
		if !slices.ContainsFunc(logDirs, func(dir string) bool { return SameDirectory(entry, dir) }) {
			return fmt.Errorf("%s: %s is not in log.dirs: list some of those directories, or only *", CordonedLogDirs, entry)
		}
	}
	return nil
}

// SameDirectory reports whether two settings name the same directory. It does not follow links.
func SameDirectory(a, b string) bool {
	x, errA := filepath.Abs(a)
	y, errB := filepath.Abs(b)
	return a == b || errA == nil && errB == nil && x == y
}
