package export

import (
	"context"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

// currentOnly lists no snapshot but the current one, as Nessie does.
type currentOnly struct{ iceberg.Catalog }

func (c currentOnly) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	if commit.Updates[0].Action == iceberg.AddSnapshot {
		hide := iceberg.TableUpdate{Action: iceberg.RemoveSnapshots}
		for _, s := range base.Snapshots {
			hide.SnapshotIDs = append(hide.SnapshotIDs, s.ID)
		}
		commit.Updates = append(commit.Updates, hide)
	}
	return c.Catalog.Commit(ctx, base, commit)
}

func TestErasureLeavesNoTraceIfTheCatalogListsOnlyTheCurrentSnapshot(t *testing.T) {
	w := newSecretWorld(t, ModeUpsert)
	w.wrap = func(catalog iceberg.Catalog) iceberg.Catalog { return currentOnly{catalog} }
	_, err := w.erase(w.bucket, w.order())
	must(t, err)
	w.checkErased()
}
