package verdict

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/human"
)

// The states of a Verdict.
const (
	Whole   = "whole"   // only records that are not overdue for the bucket are lost
	Behind  = "behind"  // the backup, uploads or checkpoints are overdue
	Unknown = "unknown" // something could not be checked
	Damaged = "damaged" // a needed object is missing, corrupt or archived
)

// States returns all states, from best to worst.
func States() []string { return []string{Whole, Behind, Unknown, Damaged} }

// The kinds of Reason. They appear in JSON, so do not change their values.
const (
	ObjectsDamaged      = "objects_damaged"
	RecordsCorrupt      = "records_corrupt"
	BackupDamaged       = "backup_damaged"
	CheckpointDamaged   = "checkpoint_damaged"
	BucketWrong         = "bucket_wrong"
	PartitionsUnchecked = "partitions_unchecked"
	ControllerUnchecked = "controller_unchecked"
	UploadsStopped      = "uploads_stopped"
	UploadsBehind       = "uploads_behind"
	BackupNotTaken      = "backup_not_taken"
	BackupBehind        = "backup_behind"
	BackupInexact       = "backup_inexact"
	CheckpointsOld      = "checkpoints_old"
	CheckpointMissing   = "checkpoint_missing"
	CheckpointsSkipped  = "checkpoints_skipped"
	TopicsMissing       = "topics_missing"
)

// BackupTolerance is how far the newest complete restore point may be behind. It equals the time that segment uploads
// wait for a restore point.
const BackupTolerance = time.Minute

// maxTopics limits Reason.Topics.
const maxTopics = 10

// rule maps one kind of observation to a state. In text, {count} is the count followed by noun, and {time} the longest
// duration. If tolerated is set, only a longer duration counts.
type rule struct {
	kind, state, noun, text string
	tolerated               time.Duration
}

// rules returns the rules, worst state first.
func rules() []rule {
	return []rule{
		{BucketWrong, Damaged, "", "The object store lacks objects that the cluster has written.", 0},
		{CheckpointDamaged, Damaged, "", "The checkpoint is damaged, so topics or records may be missing.", 0},
		{ObjectsDamaged, Damaged, "object", "Missing, corrupt or archived in the bucket: {count}.", 0},
		{BackupDamaged, Damaged, "", "An object of the continuous backup is missing or corrupt.", 0},
		{RecordsCorrupt, Damaged, "partition", "Records of {count} were corrupt before their upload.", 0},
		{PartitionsUnchecked, Unknown, "partition", "{count} could not be checked.", 0},
		{ControllerUnchecked, Unknown, "", "The controller has not reported the state of checkpoints and the backup.", 0},
		{UploadsStopped, Behind, "", "Uploads have stopped, because another cluster has written to the bucket.", 0},
		{CheckpointMissing, Behind, "", "The bucket has no checkpoint of the cluster.", 0},
		{BackupNotTaken, Behind, "", "The continuous backup is configured, but there are no restore points.", 0},
		{BackupBehind, Behind, "", "The restore point is {time} behind.", BackupTolerance},
		{UploadsBehind, Behind, "partition", "Uploads of {count} are {time} behind.", 0},
		{CheckpointsOld, Behind, "", "The checkpoint is {time} behind.", 0},
		{CheckpointsSkipped, Behind, "newer checkpoint", "{count} cannot be used.", 0},
		{TopicsMissing, Behind, "topic", "The chosen checkpoint lacks {count} that a newer one has.", 0},
		{BackupInexact, Behind, "partition", "The restore is not exact in {count}.", 0},
	}
}

// Verdict says what a restore loses, and whether that is more than it should be. A restore stores it as JSON, so do not
// rename its fields.
type Verdict struct {
	State   string   `json:"state"`   // the worst state of the reasons, or Whole if there are none
	Reasons []Reason `json:"reasons"` // worst first
	// AgeMs is an upper bound on the age of the oldest lost record at the time of the disaster. It is 0 if no record is
	// lost, and -1 if that is unknown. Lost is the number of offsets that are known to be lost.
	AgeMs int64 `json:"age_ms"`
	Lost  int64 `json:"lost_offsets"`
}

// Reason is one cause of a state other than Whole.
type Reason struct {
	Kind  string `json:"kind"`
	State string `json:"state"`
	Text  string `json:"text"` // one sentence, which names no topic and whose wording may change
	// Topics names the first ten affected topics. It is empty if the reason is about the whole cluster.
	Topics []string `json:"topics"`
}

// Has reports whether the verdict has a reason of the given kind.
func (v Verdict) Has(kind string) bool {
	return slices.ContainsFunc(v.Reasons, func(r Reason) bool { return r.Kind == kind })
}

// Explain returns the sentences of reasons as one text.
func Explain(reasons []Reason) string {
	texts := make([]string, len(reasons))
	for i, reason := range reasons {
		texts[i] = reason.Text
	}
	return strings.Join(texts, " ")
}

// Of returns the verdict on facts. It names only the topics that sees accepts, but counts all. sees may be nil.
func Of(facts *Facts, sees func(topic string) bool) Verdict {
	v := Verdict{State: Whole, Reasons: []Reason{}}
	for _, rule := range rules() {
		if reason, found := rule.apply(facts.problems[rule.kind], sees); found {
			v.Reasons = append(v.Reasons, reason)
		}
	}
	if len(v.Reasons) > 0 {
		v.State = v.Reasons[0].State
	}
	unknown := v.Has(PartitionsUnchecked)
	for _, loss := range facts.losses {
		v.AgeMs, v.Lost = max(v.AgeMs, loss.age.Milliseconds()), v.Lost+loss.offsets
		unknown = unknown || loss.ageUnknown
	}
	if unknown {
		v.AgeMs = -1
	}
	return v
}

func (r *rule) apply(byTopic map[string]problem, sees func(string) bool) (reason Reason, found bool) {
	reason = Reason{Kind: r.kind, State: r.state, Topics: []string{}}
	var total problem
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		one := byTopic[topic]
		if r.tolerated > 0 && one.longest <= r.tolerated {
			continue
		}
		total = problem{total.count + one.count, max(total.longest, one.longest)}
		if topic != Cluster && len(reason.Topics) < maxTopics && (sees == nil || sees(topic)) {
			reason.Topics = append(reason.Topics, topic)
		}
	}
	if total.count == 0 {
		return reason, false
	}
	reason.Text = strings.NewReplacer("{count}", human.Count(total.count, r.noun), "{time}", human.Span(total.longest)).
		Replace(r.text)
	return reason, true
}
