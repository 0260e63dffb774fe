package maintain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/table/iceberg"
)

const (
	// defaultMaxAge is how long a snapshot of firn stays after the next one has replaced it, if the table does not set
	// propertyMaxAge. maxSnapshots and maxSnapshotBytes can expire it sooner.
	defaultMaxAge = 24 * time.Hour
	// icebergMaxAge is Iceberg's own default for propertyMaxAge.
	icebergMaxAge = 5 * 24 * time.Hour
	// foreverMs is an age that no snapshot reaches, and that leaves room for additions.
	foreverMs = 1 << 60
	// maxSnapshots and maxSnapshotBytes limit firn's own snapshots so that the table's metadata, which every commit
	// rewrites, stays under about 2 MB. They do not apply if the table sets propertyMaxAge.
	maxSnapshots     = 1000
	maxSnapshotBytes = 1_600_000
	// limitPercent is the share of a catalog's size limit that a table's metadata may use before snapshots expire. The
	// rest is for the commits until the next expiry, and for the catalog's own formatting.
	limitPercent = 75
	// snapshotOverhead is about the size of a snapshot's JSON and log entry without summary and path.
	snapshotOverhead = 260
	// batchShare makes snapshots expire in batches instead of one per commit: the snapshot age, count and size limits each
	// have a slack of 1/batchShare.
	batchShare = 10

	expiryProperties = "history.expire."
	propertyMaxAge   = iceberg.PropertyMaxSnapshotAge
	propertyMinCount = iceberg.PropertyMinSnapshots
)

// snapshotBudget returns the size that firn's snapshots may have. Under a catalog's limit, they share the space with
// the schemas, the properties and the snapshots of other engines.
func snapshotBudget(t *iceberg.Table) int {
	if t.MaxMetadataBytes == 0 {
		return maxSnapshotBytes
	}
	budget := t.MaxMetadataBytes*limitPercent/100 - t.Size()
	for _, s := range t.Snapshots {
		if s.ByFirn() {
			budget += sizeOf(s)
		}
	}
	return min(budget, maxSnapshotBytes)
}

// foreignMaxAge returns the age at which the snapshots of other engines expire. They do so only if the table has a
// property for expiry, and then by Iceberg's rules. tableMaxAge is the value of propertyMaxAge, or 0.
func foreignMaxAge(m *iceberg.Metadata, tableMaxAge int64) int64 {
	for name := range m.Properties {
		if strings.HasPrefix(name, expiryProperties) {
			return cmp.Or(tableMaxAge, icebergMaxAge.Milliseconds())
		}
	}
	return foreverMs
}

// planExpiry returns the snapshots to expire. If needed is the id of a snapshot on the main branch, that snapshot and
// all later ones on the branch are kept.
func planExpiry(t *iceberg.Table, nowMs, needed int64) (expired []*iceberg.Snapshot, err error) {
	m := t.Metadata
	if m.SharesFiles() {
		return nil, nil
	}
	ownMaxAge, err := numberProperty(m, propertyMaxAge)
	if err != nil {
		return nil, err
	}
	minCount, err := numberProperty(m, propertyMinCount)
	if err != nil {
		return nil, err
	}
	maxAge := cmp.Or(ownMaxAge, defaultMaxAge.Milliseconds())
	newestFirst := slices.SortedFunc(slices.Values(m.Snapshots), func(a, b *iceberg.Snapshot) int {
		return cmp.Or(cmp.Compare(b.SequenceNumber, a.SequenceNumber), cmp.Compare(b.TimestampMs, a.TimestampMs))
	})
	// A snapshot's age counts from the next commit, because new queries could start on it until then.
	ages, replacedMs := make(map[int64]int64, len(newestFirst)), nowMs
	for _, s := range newestFirst {
		ages[s.ID], replacedMs = nowMs-replacedMs, s.TimestampMs
	}
	held := heldSnapshots(m, ages, maxAge, minCount, needed)
	foreignAge, budget := foreignMaxAge(m, ownMaxAge), snapshotBudget(t)
	for _, s := range sinceForeign(m, func(s *iceberg.Snapshot) bool { return ages[s.ID] <= foreignAge }) {
		held[s.ID] = true
	}
	count, bytes, due := 0, 0, false
	for _, s := range newestFirst {
		age, limited := foreignAge, false
		if s.ByFirn() {
			count, bytes = count+1, bytes+sizeOf(s)
			age, limited = maxAge, ownMaxAge == 0
		}
		nearLimit := count > maxSnapshots-maxSnapshots/batchShare || bytes > budget-budget/batchShare
		if !held[s.ID] && (ages[s.ID] > age || limited && nearLimit) {
			expired = append(expired, s)
			due = due || limited && (count > maxSnapshots || bytes > budget) || ages[s.ID] > age+age/batchShare
		}
	}
	if !due {
		return nil, nil
	}
	return expired, nil
}

// sinceForeign returns the main branch back to the oldest snapshot of another engine that stays, newest first.
//
// None of them may expire, because that snapshot would no longer be an ancestor of the branch. When its owner then
// expires it, Iceberg's Java library up to 1.9 takes it for one that was rolled back, and deletes its live data files.
func sinceForeign(m *iceberg.Metadata, stays func(*iceberg.Snapshot) bool) []*iceberg.Snapshot {
	history, end := slices.Collect(m.Ancestors()), 0
	for i, s := range history {
		if !s.ByFirn() && stays(s) {
			end = i + 1
		}
	}
	return history[:end]
}

// CheckGrowth returns an error if so many of firn's snapshots wait for one of another engine that they exceed its
// limits. A table that sets propertyMaxAge has no such limits.
func CheckGrowth(t *iceberg.Table) error {
	if _, chosen := t.Properties[propertyMaxAge]; chosen || t.SharesFiles() {
		return nil
	}
	waiting := sinceForeign(t.Metadata, func(*iceberg.Snapshot) bool { return true })
	count, bytes := 0, 0
	for _, s := range waiting {
		if s.ByFirn() {
			count, bytes = count+1, bytes+sizeOf(s)
		}
	}
	if count == 0 || count <= maxSnapshots && bytes <= snapshotBudget(t) {
		return nil
	}
	return fmt.Errorf("the table's metadata grows, because %d of firn's snapshots cannot expire before snapshot %d of "+
		"another engine: expire it with that engine, or set the table's property %s", count,
		waiting[len(waiting)-1].ID, propertyMaxAge)
}

// heldSnapshots returns the ids of the snapshots that must not expire: those retained by a branch or tag, and the main
// branch back to the snapshot with the id needed.
func heldSnapshots(m *iceberg.Metadata, ages map[int64]int64, maxAge, minCount, needed int64) map[int64]bool {
	held := map[int64]bool{}
	for name, ref := range m.Refs {
		held[ref.SnapshotID] = true
		if ref.Type == iceberg.Tag {
			continue
		}
		history := slices.Collect(m.AncestorsOf(m.Snapshot(ref.SnapshotID)))
		count, age := cmp.Or(int64(ref.MinSnapshotsToKeep), minCount), ref.MaxSnapshotAgeMs
		if name == iceberg.Main {
			count = max(count, int64(1+slices.IndexFunc(history, func(s *iceberg.Snapshot) bool { return s.ID == needed })))
		} else {
			age = cmp.Or(age, maxAge)
		}
		for i, s := range history {
			if int64(i) < count || age > 0 && ages[s.ID] <= age {
				held[s.ID] = true
			}
		}
	}
	return held
}

// numberProperty parses a numeric table property. It returns 0 if the property is not set, and otherwise at least 1.
func numberProperty(m *iceberg.Metadata, name string) (int64, error) {
	text, ok := m.Properties[name]
	if !ok {
		return 0, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("the table's property %s is %.40q: set it to a positive number, or remove it", name, text)
	}
	return min(max(n, 1), foreverMs), nil
}

func sizeOf(s *iceberg.Snapshot) int {
	size := snapshotOverhead + len(s.ManifestList)
	for name, value := range s.Summary {
		size += len(name) + len(value) + len(`"":"",`)
	}
	return size
}

// witnesses returns the remaining snapshots that must be read to learn which files of the expired snapshots are still
// in use.
//
// Apart from the current snapshot, it omits any that firn wrote after all expired ones and whose parent remains: its
// files are either the parent's, or newer than the expired snapshots. This does not hold for other writers, which may
// bring back an old file, as a cherry-pick does.
func witnesses(m *iceberg.Metadata, expired []*iceberg.Snapshot) (list []*iceberg.Snapshot) {
	var newest int64
	for _, s := range expired {
		newest = max(newest, s.SequenceNumber)
	}
	for _, s := range m.Snapshots {
		if !s.ByFirn() || m.Parent(s) == nil || s.SequenceNumber <= newest || s == m.Current() {
			list = append(list, s)
		}
	}
	return list
}
