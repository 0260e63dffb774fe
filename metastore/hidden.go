package metastore

import (
	"fmt"
	"math"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func (t *transition) hideRecords(cmd command.HideRecords) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tier, err
	}
	visible, undo := tier.VisibleStart(), tier.Undo
	switch {
	case cmd.From > visible:
		return tier, fmt.Errorf("the log start offset has moved back from %d to %d: %w", cmd.From, visible,
			command.ErrTierMoved)
	case cmd.WaitMs < 0 || cmd.WaitMs > math.MaxInt64-max(cmd.ElapsedMs, t.image.ElapsedMs):
		return tier, fmt.Errorf("invalid wait of %d ms: %w", cmd.WaitMs, kafka.InvalidRequest)
	case cmd.To > visible:
		undo = undo.WithHidden(image.HiddenRange{End: cmd.To, DueMs: t.observe(cmd.ElapsedMs) + cmd.WaitMs})
		if cmd.ForTable && !undo.ForTable {
			undo.ForTable, undo.TableFrom = true, visible
		}
	}
	if !cmd.ForTable {
		undo = undo.WithoutTableBelow(cmd.To)
	}
	if undo == tier.Undo {
		return tier, nil
	}
	tier.Undo = undo
	return t.setTier(cmd.Partition, cmd.LeaderEpoch, tier), nil
}

// advanceVisibleStart applies AdvanceStart. It refuses to advance the start of a partition with hidden records, which
// must expire first, unless a cluster link is skipping a gap in its source's log (see crossesGap).
func (t *transition) advanceVisibleStart(cmd command.AdvanceStart) (any, error) {
	if tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch); err == nil && tier.Undo.Hides() && cmd.Start > tier.Start &&
		!t.crossesGap(cmd, tier) {
		return tier, hiddenError(tier)
	}
	return t.advanceStart(cmd)
}

// crossesGap reports whether cmd is a cluster link's removal of all records before a gap in the source's log. A link
// removes them if they include a transaction whose outcome is unknown, and cannot continue until they are gone.
func (t *transition) crossesGap(cmd command.AdvanceStart, tier image.TierState) bool {
	topic, _ := t.image.TopicInfoByID(cmd.Partition.ID)
	return topic.Link.Is(image.LinkCopying) && !topic.Link.Keep && cmd.Start >= max(tier.End, tier.VisibleStart()) &&
		t.image.Supports(feature.LinkGaps)
}

func hiddenError(tier image.TierState) error {
	return fmt.Errorf("the offsets [%d, %d) are hidden and must expire first: %w", tier.Start, tier.VisibleStart(),
		command.ErrTierMoved)
}

func (t *transition) expireHidden(cmd command.ExpireHidden) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	if err != nil || cmd.Start <= tier.Start {
		return tier, err
	}
	if cmd.Start > tier.Undo.DueEnd(max(cmd.ElapsedMs, t.image.ElapsedMs)) && !breakage.ExpireEarly {
		return tier, fmt.Errorf("the records below offset %d are not all hidden and due: %w", cmd.Start, command.ErrTierMoved)
	}
	return t.advanceStart(command.AdvanceStart(cmd))
}

// checkEmptyTier rejects the removal of all of a partition's remote segments if it has hidden records or, from feature
// level 3, if tiered storage is enabled. The proposer may have waited days for hidden records to expire, and the topic
// may have been tiered again meanwhile.
func (t *transition) checkEmptyTier(tp kafka.TopicIDPartition, tier image.TierState) error {
	if tier.Undo.Hides() {
		return hiddenError(tier)
	}
	if topic, _ := t.image.TopicInfoByID(tp.ID); t.image.Supports(feature.Undo) && settings.IsTiered(topic.Configs) {
		return fmt.Errorf("tiered storage is enabled: %w", command.ErrTierMoved)
	}
	return nil
}

func (t *transition) showRecords(cmd command.ShowRecords) error {
	topic, found := t.image.TopicInfoByID(cmd.TopicID)
	if !found {
		return fmt.Errorf("topic %s: %w", cmd.TopicID, kafka.UnknownTopicID)
	}
	elapsedMs, held := max(cmd.ElapsedMs, t.image.ElapsedMs), t.image.Forbids(topic, image.RemoveRecords)
	changed := t.changeHidden(cmd.TopicID, func(tier *image.TierState) image.Undo {
		if held {
			return tier.Undo.Within(tier.Start, tier.Start)
		}
		return tier.Undo.Within(tier.Start, tier.Undo.DueEnd(elapsedMs))
	})
	if !changed {
		return fmt.Errorf("topic %q has no hidden records that can be brought back: %w", topic.Name, command.ErrTierMoved)
	}
	t.observe(elapsedMs)
	return nil
}

func (t *transition) dropRecords(cmd command.DropRecords) error {
	if _, found := t.image.TopicInfoByID(cmd.TopicID); !found {
		return fmt.Errorf("topic %s: %w", cmd.TopicID, kafka.UnknownTopicID)
	}
	// Use a due time of 0, which has passed even on nodes whose clocks lag behind this one.
	t.observe(cmd.ElapsedMs)
	t.changeHidden(cmd.TopicID, func(tier *image.TierState) image.Undo {
		return tier.Undo.DueBy(0).WithoutTableBelow(math.MaxInt64)
	})
	return nil
}

// changeHidden replaces the undo state of each of a topic's partitions with the result of change, and reports whether
// any state changed.
func (t *transition) changeHidden(id kafka.TopicID, change func(*image.TierState) image.Undo) (changed bool) {
	topic, _ := t.image.TopicByID(id)
	for i, partition := range topic.Partitions {
		tier := tierOf(partition)
		if undo := change(&tier); undo != tier.Undo {
			tier.Undo, changed = undo, true
			t.setTier(kafka.TopicIDPartition{ID: id, Partition: int32(i)}, tier.LeaderEpoch, tier)
		}
	}
	return changed
}

func (t *transition) clampHidden(cmd command.ClampHidden) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	undo := tier.Undo.Within(tier.Start, max(cmd.LogEnd, tier.End))
	if err != nil || undo == tier.Undo {
		return tier, err
	}
	tier.Undo = undo
	return t.setTier(cmd.Partition, cmd.LeaderEpoch, tier), nil
}

func (t *transition) delayCleaner(cmd command.DelayCleaner) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tier, err
	}
	tier.Undo.CleanAfterMs = cmd.CleanAfterMs
	t.storeTier(cmd.Partition, tier)
	return tier, nil
}

// applyHidden runs a command about hidden records.
func (t *transition) applyHidden(cmd command.Command) (result any, rejection error) {
	switch cmd := cmd.(type) {
	case command.HideRecords:
		return t.hideRecords(cmd)
	case command.ExpireHidden:
		return t.expireHidden(cmd)
	case command.ShowRecords:
		return nil, t.showRecords(cmd)
	case command.DropRecords:
		return nil, t.dropRecords(cmd)
	case command.ClampHidden:
		return t.clampHidden(cmd)
	default:
		return t.delayCleaner(cmd.(command.DelayCleaner))
	}
}

// restoredUndo returns a restored partition's hidden ranges below the offset end, with their expiry times converted to
// this cluster's elapsed-time clock. It returns none if the feature level does not support undo.
func (t *transition) restoredUndo(p *command.RestoredPartition, end int64) image.Undo {
	if !t.image.Supports(feature.Undo) {
		return image.Undo{}
	}
	return image.Undo(p.Undo).Within(p.Start, end).Shifted(t.image.ElapsedMs)
}
