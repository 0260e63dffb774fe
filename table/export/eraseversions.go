package export

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/tiering/objectstore"
)

var (
	// tableDirectories are the subdirectories of a table's location to which firn writes.
	tableDirectories = []string{"data/", "metadata/", LedgerDir + "/"}
	// nestedManifest matches the key of a metadata file written by firn, and captures the location of its table.
	nestedManifest = regexp.MustCompile(`^(.+/)metadata/firn-[^/]+$`)
	// nestedCluster matches the key of a firn cluster's checkpoint or owner object, and captures the cluster's key prefix.
	nestedCluster = regexp.MustCompile(`^((?:.+/)?[0-9a-f]{32}/)(?:meta/ckpt|owner)/[^/]+$`)
)

// purgeVersions deletes the noncurrent object versions under the table's whole location, because other engines can
// write anywhere in it. It skips any other firn tables and clusters nested there, whose versions may be the only way to
// recover a deleted object.
func (t *Table) purgeVersions(ctx context.Context) error {
	nested, err := t.nestedPrefixes(ctx)
	if err == nil {
		_, err = objectstore.Purge(ctx, t.ledger().Bucket, "", func(key string) bool { return !isUnder(key, nested) })
	}
	return err
}

// nestedPrefixes returns the key prefixes of other firn tables and clusters, including deleted ones, that are stored
// under this table's location.
func (t *Table) nestedPrefixes(ctx context.Context) (prefixes []string, err error) {
	bucket, elsewhere := t.ledger().Bucket, false
	visit := func(key string) {
		if isUnder(key, tableDirectories) || isUnder(key, prefixes) {
			return
		}
		elsewhere = true
		if match := nestedCluster.FindStringSubmatch(key); match != nil {
			prefixes = append(prefixes, match[1])
		} else if match := nestedManifest.FindStringSubmatch(key); match != nil && !t.loaded.Named(key) {
			for _, directory := range tableDirectories {
				prefixes = append(prefixes, match[1]+directory)
			}
		}
	}
	err = objectstore.VersionsOf(bucket).ListVersions(ctx, "", func(version objectstore.Version) error {
		visit(version.Key)
		return nil
	})
	if err == nil && elsewhere {
		err = bucket.List(ctx, "", "", func(info objectstore.ObjectInfo) error {
			visit(info.Key)
			return nil
		})
	}
	return prefixes, err
}

func isUnder(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}
