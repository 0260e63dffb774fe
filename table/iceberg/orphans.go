package iceberg

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// maxCommitDelay is the maximum age, by the time in its NamePrefix, at which a file may still be added to the table.
	maxCommitDelay = 24 * time.Hour
	// orphanAge is how much older than the current snapshot an unreferenced file must be, by the time in its NamePrefix,
	// to count as an orphan. It exceeds maxCommitDelay, so any in-flight commit that adds the file was prepared before
	// that snapshot and will fail with a conflict.
	orphanAge = 2 * maxCommitDelay
)

// ownPrefix returns a file name prefix derived from the table's UUID, which distinguishes tables that share a location.
func (m *Metadata) ownPrefix() string {
	sum := sha256.Sum256([]byte(m.UUID))
	return fmt.Sprintf("firn-%x-", sum[:6])
}

// NamePrefix returns the prefix for the name of a new file. It encodes the table and the time, so that the file can be
// deleted as an orphan if it is never committed.
func (m *Metadata) NamePrefix() string { return m.ownPrefix() + strconv.FormatInt(m.now(), 10) + "-" }

// Named reports whether a file has a NamePrefix of this table.
func (m *Metadata) Named(file string) bool { return strings.HasPrefix(path.Base(file), m.ownPrefix()) }

// MayBeOfOther reports whether a file may belong to another table at the same location: it has another table's
// NamePrefix, or is an Avro file without any NamePrefix.
func (m *Metadata) MayBeOfOther(file string) bool {
	return (strings.HasPrefix(path.Base(file), "firn-") || path.Ext(file) == ".avro") && !m.Named(file)
}

// namedBefore reports whether a file has a NamePrefix of this table whose time is before ms.
func (m *Metadata) namedBefore(file string, ms int64) bool {
	rest, own := strings.CutPrefix(path.Base(file), m.ownPrefix())
	digits, _, _ := strings.Cut(rest, "-")
	named, err := strconv.ParseInt(digits, 10, 64)
	return own && err == nil && named < ms
}

// Settled visits the paths of the files that have this table's NamePrefix and are too old for any commit to add them.
// Such a file is an orphan unless a snapshot of t refers to it.
func (t *Table) Settled(ctx context.Context, visit func(path string)) error {
	current := t.Current()
	if current == nil {
		return nil
	}
	// The snapshot's writer may have had a clock that was ahead, and a catalog may set the time of the update itself.
	settledMs := min(current.TimestampMs, t.LastUpdatedMs, time.Now().UnixMilli()) - orphanAge.Milliseconds()
	for _, directory := range []string{"data/", metadataPrefix} {
		err := t.Storage.Bucket.List(ctx, directory+t.ownPrefix(), "", func(info objectstore.ObjectInfo) error {
			if t.namedBefore(info.Key, settledMs) {
				visit(t.Storage.Path(info.Key))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
