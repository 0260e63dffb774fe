package node

import (
	"net/url"
	"slices"
	"syscall"

	"github.com/firnlog/firn"
)

// storeName returns the object store's URL for logging, "none" if tiered storage is disabled, or "(hidden)" if the
// setting must not be shown.
func storeName(cfg *firn.Config) string {
	switch {
	case !cfg.Tier.Enabled:
		return "none"
	case cfg.Settings.Hides("firn.object.store"):
		return "(hidden)"
	}
	return cfg.ObjectStore
}

// storeSharesDisk reports whether the object store is a directory in the same file system as the node's data.
func storeSharesDisk(cfg *firn.Config) bool {
	store, err := url.Parse(cfg.ObjectStore)
	if err != nil || store.Scheme != "file" || !cfg.Tier.Enabled {
		return false
	}
	var bucket, own syscall.Stat_t
	return syscall.Stat(store.Path, &bucket) == nil &&
		slices.ContainsFunc(append([]string{cfg.MetadataDir}, cfg.LogDirs...), func(dir string) bool {
			return syscall.Stat(dir, &own) == nil && own.Dev == bucket.Dev
		})
}
