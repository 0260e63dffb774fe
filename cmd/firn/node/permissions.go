package node

import (
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/firnlog/firn"
)

// warnOfOpenDirectories logs a warning if other users of the machine can access the node's data directories. It does
// not change their permissions, because the owner may share them on purpose.
func warnOfOpenDirectories(logger *slog.Logger, cfg firn.Config) {
	dirs := append([]string{
		cfg.MetadataDir, filepath.Join(cfg.DataDir, "cache"), filepath.Join(cfg.DataDir, "compaction"),
	}, cfg.LogDirs...)
	if store, err := url.Parse(cfg.ObjectStore); err == nil && store.Scheme == "file" {
		dirs = append(dirs, store.Path)
	}
	if dirs = slices.DeleteFunc(dirs, closedToOthers); len(dirs) > 0 {
		logger.Warn("data directories are readable by all users: run `chmod o-rwx` on them",
			"directories", dirs)
	}
}

// closedToOthers reports whether other users cannot enter dir, because it or one of its parents lacks execute
// permission for others. It also returns true if dir is missing or cannot be examined.
func closedToOthers(dir string) bool {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return true
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err != nil || info.Mode()&0o001 == 0 {
			return true
		}
	}
	return false
}
