package settings

import (
	"fmt"
	"path/filepath"
	"slices"
)

// CordonedLogDirs is the setting that lists the log directories in which a broker places no new replicas (KIP-1066).
const CordonedLogDirs = "cordoned.log.dirs"

// IsCordoned reports whether the entries of CordonedLogDirs include a directory.
func IsCordoned(entries []string, dir string) bool {
	return slices.ContainsFunc(entries, func(entry string) bool { return entry == "*" || SameDirectory(entry, dir) })
}

// CheckCordoned returns an error if an entry of CordonedLogDirs is not one of logDirs. "*" is valid only as the sole
// entry.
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

// SameDirectory reports whether a and b are the same path once made absolute. It does not follow symbolic links.
func SameDirectory(a, b string) bool {
	x, errA := filepath.Abs(a)
	y, errB := filepath.Abs(b)
	return a == b || errA == nil && errB == nil && x == y
}
