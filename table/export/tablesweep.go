package export

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	workPrefix = LedgerDir + "/work/"
	// openPlanPrefix is the key prefix of uncommitted plans. It sorts after the plans' work directories, so a listing that
	// sees a plan's receipts also sees the plan.
	openPlanPrefix = workPrefix + "plan-"
	// droppedPrefix is the key prefix of the markers for plans that will never be committed. It is followed by the time in
	// Unix milliseconds and the plan's id. A marker contains the UUID of the plan's table, because a catalog may give
	// several tables the same location.
	droppedPrefix = workPrefix + "unused-"
	// droppedGrace is how long the files of a dropped plan are kept, so that any commit already in flight has finished
	// before they are deleted.
	droppedGrace = 24 * time.Hour
)

// dataPrefix returns the key prefix of the data files written for the plan with the given id.
func dataPrefix(plan string) string { return "data/" + plan + "-" }

// drop abandons an open plan. Unless the plan was ever committed, it writes a marker under droppedPrefix, so that the
// plan's files are deleted later.
func (t *Table) drop(ctx context.Context, plan *Plan) error {
	if wasCommitted(t.loaded, plan.ID) { // the plan's run may have been killed between the commit and its cleanup
		t.deleteUnused(ctx, plan, 0)
	} else {
		note := fmt.Sprintf("%s%d-%s", droppedPrefix, time.Now().UnixMilli(), plan.ID)
		if err := t.ledger().write(ctx, note, plan.Table.UUID); err != nil {
			return err
		}
	}
	return t.closePlan(ctx, plan)
}

// closePlan removes a plan's document, unless another plan has taken its place.
func (t *Table) closePlan(ctx context.Context, plan *Plan) error {
	key := openPlanKey(plan.Table.Previous)
	if open, err := t.openPlan(ctx, key); open == nil || open.ID != plan.ID {
		return err
	}
	return t.ledger().remove(ctx, key)
}

// sweepUnlisted removes a committed plan's document, pin and receipts by their keys, for stores that do not allow
// listing.
func (t *Table) sweepUnlisted(ctx context.Context, plan *Plan) {
	if plan.Table == nil || t.closePlan(ctx, plan) != nil || t.SelfMaintained {
		return
	}
	keys := []string{pinKey(plan)}
	for _, r := range plan.Ranges() {
		keys = append(keys, receiptKey(plan, r))
	}
	_ = t.ledger().Bucket.Delete(ctx, keys...) // leftovers are harmless
}

// sweep deletes the plan documents, pins and receipts that a committed plan and its predecessors have left under
// workPrefix, and the files of plans that were dropped more than droppedGrace ago. It ignores errors, because the next
// commit sweeps again.
func (t *Table) sweep(ctx context.Context, plan *Plan) {
	keys, err := t.list(ctx, workPrefix)
	if isUnsupported(err) {
		t.sweepUnlisted(ctx, plan)
	}
	if err != nil {
		return
	}
	var others []*Plan
	for _, key := range keys {
		if !strings.HasPrefix(key, openPlanPrefix) {
			continue
		}
		switch open, err := t.openPlan(ctx, key); {
		case err != nil:
			return
		case open == nil:
		case open.ID == plan.ID:
			_ = t.ledger().remove(ctx, key)
		default:
			others = append(others, open)
		}
	}
	if others, err = t.dropStale(ctx, others); err != nil {
		return
	}
	keys = slices.DeleteFunc(keys, func(key string) bool {
		if note, ok := strings.CutPrefix(key, droppedPrefix); ok {
			return !t.purge(ctx, note)
		}
		return strings.HasPrefix(key, openPlanPrefix) ||
			slices.ContainsFunc(others, func(open *Plan) bool { return strings.HasPrefix(key, open.workFolder()) })
	})
	_ = t.ledger().Bucket.Delete(ctx, keys...)
}

// dropStale drops the plans that belong to this table but do not start at its current export position, and returns the
// remaining plans.
func (t *Table) dropStale(ctx context.Context, plans []*Plan) (open []*Plan, err error) {
	if len(plans) == 0 {
		return nil, nil
	}
	table, err := t.Catalog.Load(ctx) // the plans may be newer than the loaded table
	if err != nil {
		return nil, err
	}
	t.loaded = table
	p, _, err := positionOf(table)
	for _, plan := range plans {
		if plan.Table.Previous == p.plan || plan.Table.UUID != table.UUID {
			open = append(open, plan)
		} else if err == nil {
			err = t.drop(ctx, plan)
		}
	}
	return open, err
}

// purge deletes the files of a dropped plan once droppedGrace has passed. It reports whether the plan's entry under
// droppedPrefix can be deleted.
func (t *Table) purge(ctx context.Context, note string) bool {
	digits, plan, _ := strings.Cut(note, "-")
	droppedMs, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || plan == "" || time.Since(time.UnixMilli(droppedMs)) < droppedGrace {
		return false
	}
	var owner string
	if _, err := t.ledger().read(ctx, droppedPrefix+note, &owner); err != nil || owner != t.loaded.UUID {
		return false
	}
	table, err := t.Catalog.Load(ctx) // the loaded table may be older than the plan's commit
	if err != nil || table.UUID != owner {
		return false
	}
	t.loaded = table
	if wasCommitted(table, plan) {
		return true
	}
	// The plan may have been committed by a snapshot that has expired. Its files are then listed in the oldest snapshot of
	// a branch.
	unused, err := t.list(ctx, dataPrefix(plan))
	for _, s := range t.loaded.Snapshots {
		if err != nil || len(unused) == 0 || t.loaded.Parent(s) != nil {
			continue
		}
		unused, err = t.unlisted(ctx, s, 0, unused)
	}
	return err == nil && t.ledger().Bucket.Delete(ctx, unused...) == nil
}

// unlisted returns the keys whose files are not in snapshot s. It considers only the manifests with a sequence number
// of at least from.
func (t *Table) unlisted(ctx context.Context, s *iceberg.Snapshot, from int64, keys []string) ([]string, error) {
	storage, missing := t.loaded.Storage, map[string]bool{}
	list, err := storage.Manifests(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		missing[key] = true
	}
	list = iceberg.Where(list, func(m iceberg.Manifest) bool { return m.SequenceNumber >= from })
	err = storage.EachFile(ctx, list, iceberg.Scan{}, func(_ int, f iceberg.DataFile) error {
		key, _ := storage.Key(f.Path) // a file outside the table's location matches no key
		delete(missing, key)
		return nil
	})
	return slices.DeleteFunc(keys, func(key string) bool { return !missing[key] }), err
}

func (t *Table) list(ctx context.Context, prefix string) (keys []string, err error) {
	err = t.ledger().Bucket.List(ctx, prefix, "", func(info objectstore.ObjectInfo) error {
		keys = append(keys, info.Key)
		return nil
	})
	return keys, err
}
