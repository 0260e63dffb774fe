package restore

import (
	"slices"
	"time"

	"github.com/firnlog/firn/internal/verdict"
	plan "github.com/firnlog/firn/tiering/restore"
)

// RestoreReport describes what was restored or, in a dry run, what would be restored.
type RestoreReport struct {
	DryRun bool   `json:"dry_run"`
	From   string `json:"from_cluster"` // the old cluster's id, in hexadecimal as in object keys
	// The id of the cluster that was created or added to; "" in a dry run.
	Cluster        string          `json:"cluster"`
	CheckpointAt   string          `json:"checkpoint_at"`
	Checkpoint     uint64          `json:"checkpoint_index"`
	Damaged        []string        `json:"damaged_checkpoints"` // newer checkpoints that cannot be read
	Topics         []RestoredTopic `json:"topics"`
	Groups         int             `json:"groups"`
	Offsets        int             `json:"offsets"`
	Clamps         []RestoreClamp  `json:"clamps"`
	NotCommitted   []string        `json:"not_committed"` // groups whose offsets were rejected, with the reason
	NextProducerID int64           `json:"next_producer_id"`
	Seconds        float64         `json:"seconds"`

	// State is "whole" if only records that were not overdue for the bucket are lost. Otherwise it is "behind", "unknown"
	// or "damaged", for the given Reasons.
	State   string          `json:"state"`
	Reasons []RestoreReason `json:"reasons"`
	// LostOffsets counts the offsets that are known to be lost or unreadable, without deleted records. LostAgeMs is an
	// upper bound on the age of the oldest one at its leader's last report: 0 if there is none, and -1 if it is unknown.
	LostOffsets int64 `json:"lost_offsets"`
	LostAgeMs   int64 `json:"lost_age_ms"`
	// CheckpointAgeMs is the time from CheckpointAt to this report.
	CheckpointAgeMs int64 `json:"checkpoint_age_ms"`
	// PassedCheckpoints describes the newer, readable checkpoints that were skipped because objects are missing.
	PassedCheckpoints []string `json:"passed_checkpoints"`
	// ObjectsChecked is true if the names and sizes of all needed objects were checked.
	ObjectsChecked bool `json:"objects_checked"`
	// GroupsConsistent is true if the committed offsets match the restored records, so that groups need no rewind.
	GroupsConsistent bool `json:"groups_consistent"`

	ACLs        int `json:"acls,omitempty"`
	Credentials int `json:"credentials,omitempty"`
	Quotas      int `json:"quotas,omitempty"`
	// The number of ACLs not restored because topics were added to an existing cluster.
	ACLsLeftOut int `json:"acls_left_out,omitempty"`

	// CompleteUntil is the time up to which every partition with remote storage is complete. It is "" if no such time is
	// known, for example because objects or checkpoint shards are missing.
	CompleteUntil string `json:"complete_until"`
	GroupsRewound bool   `json:"groups_rewound"`
	// RewoundTo is the time of the checkpoint that the rewound offsets come from. It is "" if groups were not rewound, or
	// were rewound to the log start offsets.
	RewoundTo string         `json:"rewound_to"`
	Rewinds   []RestoreClamp `json:"rewinds"`
	// ChangelogsAhead lists the Kafka Streams applications whose changelog topics are newer than their rewound offsets.
	// They would apply some input records to their state stores twice.
	ChangelogsAhead []RestoreChangelog `json:"changelogs_ahead"`

	// DeletedTopics lists the topics that are restored as deleted. Their deletion can still be undone in the restored
	// cluster.
	DeletedTopics []RestoredTopic `json:"deleted_topics"`
	// OrphanedFolders lists the old cluster's topic folders in the bucket that the restored cluster neither serves nor
	// deletes.
	OrphanedFolders []string `json:"orphaned_folders,omitempty"`

	// OffsetsReused is the reason why new records reuse the offsets of lost ones: ReuseRequested, or "" if they do not.
	OffsetsReused string `json:"offsets_reused"`
	// OffsetGapWarning describes the risk of offset reuse if any partition skips fewer offsets than it would by default.
	// OffsetGap is the smallest such gap.
	OffsetGapWarning string `json:"offset_gap_warning,omitempty"`
	OffsetGap        int64  `json:"offset_gap,omitempty"`
	// Limits lists the settings under which the restored node deletes, or may delete, more records than the old cluster
	// did.
	Limits []RestoreLimit `json:"limits"`
	// AddedToNode is true if the topics are added to an existing cluster. OtherNodes is true if a new cluster is created
	// instead, and the node's settings name other nodes, which will join it.
	AddedToNode bool `json:"added_to_node"`
	OtherNodes  bool `json:"other_nodes"`
	// RestoredBefore is true if the old cluster was itself created by a restore, and has uploaded nothing since.
	RestoredBefore bool `json:"restored_before"`
	// LostShards describes the missing or corrupt shards of the checkpoint, and the consequences. If a partition's
	// manifest had to be rebuilt, RestoredPartition.Damaged notes that.
	LostShards []string `json:"lost_shards,omitempty"`
	// Backup describes the data recovered from the continuous backup. It is nil if the cluster had no restore point, or
	// SkipBackup is set.
	Backup *RestoredBackup `json:"backup,omitempty"`
	// Drill is true if the restore is a drill, by request or because it was forced.
	Drill bool `json:"drill"`
	// Paused is nil if the restored cluster continues everything that the old one did.
	Paused *RestorePaused `json:"paused,omitempty"`
	// CheckpointKey is the bucket key of the checkpoint that the records and committed offsets come from.
	CheckpointKey string `json:"checkpoint_key"`
	// Times lists times that RestoreOptions.At can go back to, newest first. Only a dry run sets it.
	Times []RestoreTime `json:"times,omitempty"`
}

// RestoreReason is one cause of a RestoreReport.State other than "whole".
type RestoreReason struct {
	Kind  string `json:"kind"` // a stable name, such as "objects_damaged"
	State string `json:"state"`
	Text  string `json:"text"` // one sentence, whose wording may change
	// Topics names the first ten affected topics. It is empty if the reason is about the whole cluster.
	Topics []string `json:"topics"`
}

// ReuseRequested is the value of RestoreReport.OffsetsReused after RestoreOptions.ReuseOffsets.
const ReuseRequested = "requested"

// RestoreLimit describes a broker default, such as the retention time, under which the restored node may delete records
// that the old cluster kept.
type RestoreLimit struct {
	Name         string `json:"name"`
	TopicSetting string `json:"topic_setting"` // the topic setting that inherits from Name
	Value        string `json:"value"`         // the value on the restored node
	// Safe is the old cluster's value of the setting if Known is true, and otherwise a value under which no records are
	// deleted.
	Safe  string `json:"safe_value"`
	Known bool   `json:"known"`
	// Kept is always true: the restore applies the value Safe to the topics in KeptOn or, if that is empty, as the
	// cluster's default.
	Kept   bool     `json:"kept"`
	KeptOn []string `json:"kept_on_topics"`
	// Expiring is always empty.
	Expiring []string `json:"expiring_topics"`
}

// RestoreRange is the offsets from Start (inclusive) to End (exclusive).
type RestoreRange struct {
	Start int64 `json:"start_offset"`
	End   int64 `json:"end_offset"`
}

// RestoredTopic describes a restored topic. A topic that is not tiered is restored with its settings but no records.
type RestoredTopic struct {
	Name       string              `json:"topic"`
	ID         string              `json:"topic_id"`
	Tiered     bool                `json:"tiered"`
	Partitions []RestoredPartition `json:"partitions"`
	// TieredAgain is true if tiered storage was being disabled for the topic, and the restore enables it again.
	TieredAgain bool `json:"tiered_again,omitempty"`
	// MayForgetProducers is true if the topic is added to an existing node, and loses the state of producers whose ids
	// that node's producers may also have. Their retries may be stored twice.
	MayForgetProducers bool `json:"may_forget_producers,omitempty"`
}

// RestoredPartition is a partition that is restored with the offsets [Start, End).
type RestoredPartition struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start_offset"`
	End       int64 `json:"end_offset"`
	// The remote end in the checkpoint; segments beyond it were found by listing the bucket.
	CheckpointEnd int64    `json:"checkpoint_end_offset"`
	Segments      int64    `json:"segments"`
	Found         int      `json:"found_segments"`
	Bytes         int64    `json:"bytes"`
	LeaderEpoch   int32    `json:"leader_epoch"`
	Damaged       []string `json:"damaged_objects"`
	// CompleteUntil is the time up to which the partition's records are restored, or "" if no such time is known. Any
	// later records are lost.
	CompleteUntil string `json:"complete_until"`
	// Lost lists the offset ranges that are known to be lost. ReportedAt is when the old cluster last recorded the
	// partition's progress in the bucket; later records may be lost too. If ReportedAt is "", the extent of the loss is
	// unknown.
	Lost       []RestoreRange `json:"lost"`
	ReportedAt string         `json:"reported_at"`
	NextOffset int64          `json:"next_offset"` // the offset of the first new record
	// Unreadable lists the offsets between Start and End whose records are missing, corrupt or archived.
	Unreadable []RestoreRange `json:"unreadable"`
	// Unchecked is why the partition's objects could not be checked, or "".
	Unchecked string `json:"unchecked,omitempty"`
}

// RestoreClamp is a committed offset that is lowered, because the restored log ends before it or groups are rewound.
type RestoreClamp struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed_offset"`
	Restored  int64  `json:"restored_offset"`
}

func (r *restoration) report() *RestoreReport {
	report := newReport(r.plan)
	r.reportVerdict(report)
	r.reportAccess(report)
	r.reportGap(report)
	r.reportChangelogs(report)
	report.Backup = r.reportBackup()
	report.Drill, report.Paused = r.drill, r.reportPaused()
	report.DryRun, report.GroupsRewound = r.options.DryRun, r.options.RewindGroups
	report.NotCommitted, report.OffsetsReused = r.notCommitted, r.reuse
	report.AddedToNode, report.OtherNodes = r.addsTopics(), !r.addsTopics() && !r.files.Config.Alone()
	for _, limit := range r.limits {
		report.Limits = append(report.Limits, RestoreLimit{
			Name: limit.Name, TopicSetting: limit.TopicSetting, Value: limit.Value, Safe: limit.Safe, Known: limit.Known,
			Kept: true, KeptOn: append([]string{}, limit.KeptOn...), Expiring: []string{},
		})
	}
	if !r.options.DryRun {
		report.Cluster = r.cluster.Hex()
	}
	return report
}

func (r *restoration) reportVerdict(report *RestoreReport) {
	v := r.plan.Verdict()
	report.State, report.Reasons, report.LostOffsets, report.LostAgeMs = v.State, []RestoreReason{}, v.Lost, v.AgeMs
	for _, reason := range v.Reasons {
		report.Reasons = append(report.Reasons, RestoreReason(reason))
	}
	report.CheckpointAgeMs = ageMs(r.plan.Checkpoint.WrittenAt)
	report.PassedCheckpoints = append([]string{}, r.plan.Passed...)
	report.ObjectsChecked = r.plan.Checked && !v.Has(verdict.PartitionsUnchecked)
	report.GroupsConsistent = r.plan.Consistent()
}

// ageMs returns the time since a Unix time in milliseconds, or 0 if the clocks disagree about their order.
func ageMs(ms int64) int64 { return max(time.Now().UnixMilli()-ms, 0) }

func newReport(from *plan.Plan) *RestoreReport {
	report := &RestoreReport{
		From: from.Cluster.Hex(), Checkpoint: from.Checkpoint.Index,
		CheckpointAt: time.UnixMilli(from.Checkpoint.WrittenAt).UTC().Format(time.RFC3339),
		Damaged:      from.Damaged, Topics: []RestoredTopic{}, Clamps: []RestoreClamp{}, NotCommitted: []string{},
		Groups: len(from.Groups), NextProducerID: from.NextProducerID,
		CompleteUntil: timeText(from.CompleteUntil), RewoundTo: timeText(from.RewoundAt), Rewinds: []RestoreClamp{},
		DeletedTopics: []RestoredTopic{}, Limits: []RestoreLimit{}, RestoredBefore: from.RepeatsRestore(),
	}
	if report.LostShards = from.LostShards; len(report.LostShards) > 0 {
		report.CompleteUntil = ""
	}
	if report.Damaged == nil {
		report.Damaged = []string{}
	}
	for i := range from.Topics {
		report.Topics = append(report.Topics, restoredTopic(from, &from.Topics[i]))
		if slices.ContainsFunc(from.Topics[i].Partitions, func(p plan.Partition) bool { return p.Incomplete }) {
			report.CompleteUntil = ""
		}
	}
	for i := range from.Deleted {
		report.DeletedTopics = append(report.DeletedTopics, restoredTopic(from, &from.Deleted[i].Topic))
	}
	for _, group := range from.Groups {
		report.Offsets += len(group.Offsets) + len(group.Shares)
	}
	for _, clamp := range from.Clamps {
		report.Clamps = append(report.Clamps, RestoreClamp(clamp))
	}
	for _, rewind := range from.Rewinds {
		report.Rewinds = append(report.Rewinds, RestoreClamp(rewind))
	}
	return report
}

// timeText formats a Unix time in milliseconds as RFC 3339 in UTC, truncated to seconds. It returns "" for 0.
func timeText(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}

func restoreRanges(ranges []plan.Range) []RestoreRange {
	converted := []RestoreRange{}
	for _, offsets := range ranges {
		converted = append(converted, RestoreRange(offsets))
	}
	return converted
}

func restoredTopic(from *plan.Plan, topic *plan.Topic) RestoredTopic {
	restored := RestoredTopic{
		Name: topic.Name, ID: topic.ID.String(), Tiered: topic.Tiered, Partitions: []RestoredPartition{},
		TieredAgain: topic.TieredAgain, MayForgetProducers: topic.MayForgetProducers(),
	}
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		damaged := slices.Clone(p.Damaged)
		for _, lost := range p.Lost {
			damaged = append(damaged, lost.String())
		}
		if damaged == nil {
			damaged = []string{}
		}
		restored.Partitions = append(restored.Partitions, RestoredPartition{
			Partition: int32(i), Start: p.VisibleStart(), End: p.End, CheckpointEnd: p.CheckpointEnd, Segments: p.Segments,
			Found: p.Found, Bytes: p.Bytes, LeaderEpoch: int32(p.LeaderEpoch), Damaged: damaged,
			CompleteUntil: timeText(p.CompleteUntil), ReportedAt: timeText(p.LastReport().ReportedAt),
			Lost: restoreRanges(from.LostRanges(topic, i)), Unreadable: restoreRanges(p.UnreadableRanges()),
			NextOffset: max(p.End, p.Ceiling), Unchecked: p.Unchecked,
		})
		if p.Incomplete {
			restored.Partitions[i].CompleteUntil = ""
		}
	}
	return restored
}
