package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

const (
	// maxKeyPasses limits the passes in which readKeys catches up with the end of the log. Transaction markers look like
	// compacted offsets, so the passes might otherwise never end. To be missed, a key would have to be written and
	// compacted again during every pass.
	maxKeyPasses = 8
	// defaultDeleteRetention is the delete.retention.ms that a first run assumes if it cannot read the topic's settings.
	defaultDeleteRetention = 24 * time.Hour
)

// errUnknownKeys means that the set of live keys cannot be determined from the log. The table may hold the only copy of
// some keys.
var errUnknownKeys = errors.New("the topic no longer shows all its keys")

// checkCompaction handles tombstones that compaction may have removed before they were read. That is possible only if
// delete.retention.ms has passed since current, the time at which the table was last up to date. It then rereads the
// topic to find the keys that still exist, or failing that, reports the affected ranges as gaps.
func (u *upsertJob) checkCompaction(ctx context.Context, current time.Time) error {
	if len(u.sparse)+len(u.totals.Gaps)+len(u.plan.Gaps) == 0 {
		return nil
	}
	policy, err := Compaction{}, errors.ErrUnsupported
	if u.Compaction != nil {
		policy, err = u.Compaction(ctx)
	}
	switch {
	case err != nil && u.plan.Table.Previous != "":
		return fmt.Errorf("read the topic's cleanup policy, to check for missed tombstones: %w", err)
	case err != nil:
		u.note("assuming that tombstones stay for a day, because the topic's cleanup policy cannot be read: %s", err)
		policy = Compaction{Compacts: true, Deletes: true, DeleteRetention: defaultDeleteRetention}
	case policy.Compacts && u.plan.Layout.Mode == ModeDebezium:
		ends, err := u.Source.Ends(ctx)
		if err != nil {
			return err
		}
		u.changes.Compacted(ends)
	}
	if !policy.Compacts || u.unprotectedUntil().Sub(current) < policy.DeleteRetention {
		return nil
	}
	const late = "the table was last current more than delete.retention.ms ago, so compaction may have removed tombstones"
	if !policy.Deletes {
		if err = u.checkStarts(ctx); err == nil {
			u.note("%s: reading the whole topic again", late)
			err = u.readKeys(ctx)
		}
		if !errors.Is(err, errUnknownKeys) {
			return err
		}
		u.note("the table keeps its rows: %s", err)
	}
	if len(u.sparse) > 0 {
		u.note("%s: the table may keep rows of deleted keys, and the affected offsets count as a gap", late)
		u.totals.Gaps = append(u.totals.Gaps, u.sparse...)
	}
	return nil
}

// unprotectedUntil returns the last time at which compaction may have removed a tombstone that the plan needs. It does
// not wait for records that the table has had before a rollback, or whose offsets it has had before a loss.
func (u *upsertJob) unprotectedUntil() time.Time {
	rolledBack := u.Table.loaded.Properties[keyPlan] != u.plan.Table.Previous
	if u.TombstonesKeptSince.IsZero() || rolledBack || len(u.plan.Table.Diverged) > 0 {
		return time.Now()
	}
	return u.TombstonesKeptSince
}

// checkKeptRows warns about rows that remain in the table although their keys may have been deleted. It returns any
// offset ranges that must therefore be reported as gaps.
func (u *upsertJob) checkKeptRows(result *upsert.Result) []Range {
	if u.changes.MayMissVanished(u.repartitioned) {
		u.warn("the table may keep rows of deleted keys, because an expired tombstone may have had another partition or " +
			"key schema than its record: repeat recent deletions, and export more often than delete.retention.ms")
	}
	if result.Unchecked > 0 {
		u.warn("deleted keys may have returned: the run adds %s from before a deletion that the table no longer "+
			"remembers. If a key can have records in several partitions, repeat its deletion",
			human.Count(result.Unchecked, "row"))
	}
	if result.Outranked > 0 {
		u.warn("the table keeps %s that may be of the earlier topic, because the new records with their keys are in other "+
			"partitions and have older timestamps: produce those records again with the current time",
			human.Count(result.Outranked, "row"))
	}
	if result.Undecided == 0 {
		return nil
	}
	u.warn("the table keeps %s whose keys the topic no longer has, because the log may have lost their records. If "+
		"they were deleted instead, repeat the deletions. The affected offsets count as a gap",
		human.Count(result.Undecided, "row"))
	return u.sparse
}

// checkStarts returns errUnknownKeys if a partition's first records were deleted, as under an earlier cleanup policy.
func (u *upsertJob) checkStarts(ctx context.Context) error {
	var starts []Reading
	for partition, next := range u.plan.Next[u.plan.TopicID] {
		starts = append(starts, Reading{Range: Range{Partition: partition, To: min(next, 1)}, Glance: true})
	}
	for gaps, err := range limit.Ordered(ctx, limit.Window[Reading]{Items: glancesAtATime}, limit.Each(starts),
		func(ctx context.Context, first Reading) ([]Range, error) {
			return readPastGaps(ctx, u.Source, first, func(record.Batch, Range) error { return nil })
		}) {
		if err != nil {
			return err
		}
		if len(gaps) > 0 {
			return fmt.Errorf("%w: the first records of partition %d were deleted", errUnknownKeys, gaps[0].Partition)
		}
	}
	return nil
}

// readKeys rereads the topic to find the keys that still exist, so that the rows of vanished keys can be removed.
// Compaction may remove a record during the read in favor of a newer one, so readKeys continues to the new end of the
// log until a pass finds no offsets missing, for at most maxKeyPasses.
func (u *upsertJob) readKeys(ctx context.Context) error {
	u.divert = u.witness
	read, sparse := map[int32]int64{}, true
	for pass := 0; sparse && pass < maxKeyPasses; pass++ {
		ends, err := u.Source.Ends(ctx)
		if err != nil {
			return err
		}
		var ranges []Range
		planned := u.plan.Next[u.plan.TopicID]
		for _, partition := range slices.Sorted(maps.Keys(planned)) {
			end, listed := ends[partition]
			if !listed {
				return fmt.Errorf("partition %d has no end offset: repeat the export", partition)
			}
			if end = max(end, planned[partition]); read[partition] < end {
				ranges = append(ranges, Range{Partition: partition, From: read[partition], To: end})
				read[partition] = end
			}
		}
		sparse = false
		if err := u.readRanges(ctx, ranges, func(r Range) error {
			sparse = sparse || u.records < r.To-r.From
			if len(u.made.Gaps) > 0 {
				return fmt.Errorf("%s were deleted while the topic was read again: repeat the export", u.made.Gaps[0])
			}
			return nil
		}); err != nil {
			return err
		}
	}
	u.changes.RemoveVanished()
	return nil
}

func (u *upsertJob) witness(r *columns.Record) error {
	u.records++
	switch reason, err := u.changes.Witness(r); {
	case errors.Is(reason, schema.ErrNotFound):
		return fmt.Errorf("%w: the schema of some is not in the registry", errUnknownKeys)
	case typed.EndsRun(reason):
		return reason
	default:
		return err
	}
}
