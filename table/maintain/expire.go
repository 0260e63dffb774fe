package maintain

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// noteKey is the key of the object that lists expired snapshots until their files are deleted, so that the next run
	// can finish the deletion after a crash.
	noteKey = "_firn/expiring.json"
	// maxExpiredPerCommit limits the snapshots that one commit expires, which bounds its size and the file deletions that
	// follow.
	maxExpiredPerCommit = 1000
)

type note struct {
	TableUUID string              `json:"table_uuid"`
	Snapshots []*iceberg.Snapshot `json:"snapshots"`
}

func (o Options) tooOld(t *iceberg.Table) ([]*iceberg.Snapshot, error) {
	var needed int64
	if o.Needed != nil {
		needed = o.Needed(t)
	}
	return planExpiry(t, time.Now().UnixMilli(), needed)
}

// MakeRoom expires the snapshots that are due if a table's metadata is too close to its catalog's limit, where the
// catalog may reject any other commit. It returns the updated table, or table itself if there was nothing to do.
func MakeRoom(ctx context.Context, catalog iceberg.Catalog, table *iceberg.Table, options Options) (
	*iceberg.Table, error,
) {
	if table.MaxMetadataBytes == 0 || table.Size() <= table.MaxMetadataBytes*limitPercent/100 {
		return table, nil
	}
	r := &run{Options: options, catalog: catalog, table: table, expiring: options.tooOld}
	err := r.expire(ctx)
	return r.table, err
}

func (r *run) planExpiry(t *iceberg.Table) ([]*iceberg.Snapshot, error) {
	expired, err := r.expiring(t)
	return expired[max(0, len(expired)-maxExpiredPerCommit):], err
}

func (r *run) expire(ctx context.Context) error {
	due, err := r.planExpiry(r.table)
	if err != nil || r.table.SharesFiles() {
		return err
	}
	pending, err := readNote(ctx, r.table)
	if err != nil || len(due)+len(pending.gone(r.table)) == 0 {
		return err
	}
	table, err := iceberg.Transact(ctx, r.catalog, func(t *iceberg.Table) (*iceberg.Commit, error) {
		expired, err := r.planExpiry(t)
		if len(expired) == 0 || t.UUID != pending.TableUUID {
			return nil, err
		}
		commit := &iceberg.Commit{Requirements: t.Unchanged(slices.Collect(maps.Keys(t.Refs))...)}
		for _, s := range expired { // older catalogs take only one snapshot in an update
			commit.Updates = append(commit.Updates,
				iceberg.TableUpdate{Action: iceberg.RemoveSnapshots, SnapshotIDs: []int64{s.ID}})
		}
		// Keep the pending snapshots that an earlier attempt has really expired, and add the new ones.
		pending.Snapshots = append(pending.gone(t), expired...)
		data, err := json.Marshal(pending)
		if err != nil {
			return nil, err
		}
		return commit, t.Storage.Write(ctx, noteKey, data)
	})
	if err != nil {
		return err
	}
	r.table = table
	gone := pending.gone(table)
	r.report.ExpiredSnapshots = len(gone)
	if r.report.DeletedFiles, err = purge(ctx, table, gone); err != nil {
		return err
	}
	return table.Storage.Bucket.Delete(ctx, noteKey)
}

// readNote reads the object at noteKey, or returns an empty note if there is no valid one. Losing it only leaves unused
// files behind.
func readNote(ctx context.Context, t *iceberg.Table) (*note, error) {
	data, err := t.Storage.Read(ctx, noteKey)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return nil, err
	}
	var n note
	if json.Unmarshal(data, &n) != nil || n.TableUUID != t.UUID || slices.Contains(n.Snapshots, nil) {
		n = note{TableUUID: t.UUID}
	}
	return &n, nil
}

// gone returns the snapshots in the note that have actually been removed from t.
func (n *note) gone(t *iceberg.Table) []*iceberg.Snapshot {
	return slices.DeleteFunc(slices.Clone(n.Snapshots), func(s *iceberg.Snapshot) bool {
		return t.UUID != n.TableUUID || t.Snapshot(s.ID) != nil || s.SequenceNumber > t.LastSequenceNumber
	})
}
