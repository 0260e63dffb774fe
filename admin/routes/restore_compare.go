package routes

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
	planning "github.com/firnlog/firn/tiering/restore"
)

// restoreRow is a topic in the restore preview. losses holds the first lost offset of each partition that would lose
// records.
type restoreRow struct {
	view.RestoreTopic
	losses []survey.Place
}

// compareTopics compares a restore plan with the cluster's current topics. It returns rows for the topics for which
// counts returns true.
func compareTopics(
	plan *planning.Plan, img *image.Image, logs *survey.Logs, counts func(string) bool,
) (rows []*restoreRow) {
	planned, converted := map[kafka.TopicID]*planning.Topic{}, convertedBytes(plan)
	for i := range plan.Topics {
		topic := &plan.Topics[i]
		planned[topic.ID] = topic
		if _, exists := img.TopicByID(topic.ID); !exists && counts(topic.Name) {
			rows = append(rows, comingBack(topic, "revived", converted))
		}
	}
	for topic := range img.Topics() {
		if topic.Internal || topic.Attached() || !counts(topic.Name) {
			continue
		}
		back, fate := planned[topic.ID], "restored"
		if back == nil {
			back, fate = &planning.Topic{Name: topic.Name}, "missing"
		} else if !back.Tiered {
			fate = "empty"
		}
		one := comingBack(back, fate, converted)
		for i := range topic.Partitions {
			log, end := logs.Of(topic.ID, int32(i)), int64(0)
			if i < len(back.Partitions) {
				end = back.Partitions[i].End
			}
			if tier := topic.Partitions[i].Tier; tier != nil {
				end = planning.FirstLost(end, tier.Ceiling, log.End)
			}
			lost := log.Lag(end)
			one.Lost = survey.Sum(one.Lost, lost)
			if lost > 0 {
				one.losses = append(one.losses, survey.Place{Topic: topic.Name, Partition: int32(i), Offset: log.End - lost})
			}
		}
		rows = append(rows, one)
	}
	return rows
}

// judge adds what the nodes know. They may know of corrupt contents, which a plan does not read.
func (r *restoreRow) judge(risk *survey.Risk, estimated bool) {
	damaged := risk.Facts.Count(verdict.ObjectsDamaged, r.Name)
	if damaged > r.Damaged {
		r.Lost = -1
	}
	if estimated && r.Lost < 0 {
		r.Offsets, r.Bytes = -1, -1
	}
	r.State, r.Damaged = risk.TopicState(r.Name), damaged
}

// sortByLoss puts unknown losses first, and then the largest.
func sortByLoss(rows []*restoreRow) {
	slices.SortFunc(rows, func(a, b *restoreRow) int {
		return cmp.Or(cmp.Compare(uint64(b.Lost), uint64(a.Lost)), strings.Compare(a.Name, b.Name))
	})
}

// defectsOf lists the objects that a plan cannot read, and the partitions that it could not check.
func defectsOf(plan *planning.Plan, counts func(topic string) bool) []view.RestoreDefect {
	defects := []view.RestoreDefect{}
	for i := range plan.Topics {
		topic := &plan.Topics[i]
		for j := range topic.Partitions {
			details := topic.Partitions[j].Damaged
			if why := topic.Partitions[j].Unchecked; why != "" {
				details = append([]string{"its objects could not be checked: " + why}, details...)
			}
			for _, detail := range details {
				if len(defects) < maxListed && counts(topic.Name) {
					defects = append(defects, view.RestoreDefect{Topic: topic.Name, Partition: int32(j), Detail: detail})
				}
			}
		}
	}
	return defects
}

// convertedBytes returns, by topic, the bytes that exist only in backup objects, which a restore converts to segments.
func convertedBytes(plan *planning.Plan) map[kafka.TopicID]int64 {
	converted := map[kafka.TopicID]int64{}
	if plan.Backup != nil {
		for _, c := range plan.Backup.Conversions {
			converted[c.Entry.Partition.ID] += c.Entry.BytesFrom(c.From)
		}
	}
	return converted
}

func comingBack(topic *planning.Topic, fate string, converted map[kafka.TopicID]int64) *restoreRow {
	one := &restoreRow{RestoreTopic: view.RestoreTopic{
		Name: topic.Name, Fate: fate, Bytes: converted[topic.ID], LostFrom: -1,
	}}
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		var unreadable int64
		for _, lost := range p.UnreadableRanges() {
			unreadable += lost.End - lost.Start
		}
		one.Offsets, one.Unreadable = one.Offsets+p.End-p.VisibleStart()-unreadable, one.Unreadable+unreadable
		one.Lost = survey.Sum(one.Lost, unreadable)
		if p.Unchecked != "" || p.Incomplete && unreadable == 0 {
			one.Lost = -1
		}
		one.Bytes, one.Damaged = one.Bytes+p.Bytes, one.Damaged+len(p.Damaged)
	}
	return one
}

// withTimes converts rows for the response. It sets each topic's LostFrom to the timestamp of its first lost record,
// which it gets from the partition leaders. They do not know that of an unreadable record.
func withTimes(ctx context.Context, look *survey.Look, rows []*restoreRow) []view.RestoreTopic {
	var places []survey.Place
	for _, one := range rows {
		places = append(places, one.losses...)
	}
	stamps, shown := look.Stamps(ctx, places), make([]view.RestoreTopic, len(rows))
	for i, one := range rows {
		for _, place := range one.losses {
			if stamp, known := stamps[place]; known && one.Lost > 0 && one.Unreadable == 0 {
				one.LostFrom = survey.Earlier(one.LostFrom, stamp.Ms)
			}
		}
		shown[i] = one.RestoreTopic
	}
	return shown
}

// compareGroups compares a plan's committed offsets with the current ones.
func compareGroups(plan *planning.Plan, present []survey.Group, counts func(group, topic string) bool,
) []view.RestoreGroup {
	type key struct {
		group, topic string
		partition    int32
	}
	rows := map[key]view.RestoreGroup{}
	change := func(at key, how func(*view.RestoreGroup)) {
		one, found := rows[at]
		if !found {
			one = view.RestoreGroup{Group: at.group, Topic: at.topic, Partition: at.partition, Committed: -1, Restored: -1}
		}
		how(&one)
		if counts(at.group, at.topic) && !kafka.IsImportPosition(at.group) {
			rows[at] = one
		}
	}
	for _, group := range present {
		for _, at := range group.Offsets {
			change(key{group.Name, at.Topic, at.Partition}, func(one *view.RestoreGroup) { one.Committed = at.Offset })
		}
	}
	names := map[kafka.TopicID]string{}
	for i := range plan.Topics {
		names[plan.Topics[i].ID] = plan.Topics[i].Name
	}
	for _, group := range plan.Groups {
		for _, at := range group.Shares {
			if topic, restored := names[at.ID]; restored {
				change(key{group.Name, topic, at.Partition}, func(one *view.RestoreGroup) { one.Restored = at.Start })
			}
		}
		for _, at := range group.Offsets {
			change(key{group.Name, at.Topic, at.Partition}, func(one *view.RestoreGroup) { one.Restored = at.Offset })
		}
	}
	for _, clamp := range plan.Clamps {
		change(key{clamp.Group, clamp.Topic, clamp.Partition}, func(one *view.RestoreGroup) { one.MovedBack = true })
	}
	return slices.SortedFunc(maps.Values(rows), func(a, b view.RestoreGroup) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Topic, b.Topic),
			cmp.Compare(a.Partition, b.Partition))
	})
}
