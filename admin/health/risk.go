package health

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

// backupLate is how long the continuous backup may go without a complete restore point before it is reported. It equals
// the time that segment uploads wait for a restore point.
const backupLate = time.Minute

// Risk describes the records of the whole cluster that a restore from the bucket would lose.
type Risk struct {
	// Oldest is the age of the oldest record that a restore would lose, among the checked partitions. Topic is that
	// record's topic.
	Oldest time.Duration
	Topic  string
	// Unchecked counts the partitions that could not be checked, Untiered the topics without tiered storage, and Uncovered
	// the tiered topics that the enabled backup does not cover.
	Unchecked, Untiered, Uncovered int

	Interval time.Duration // time between backups; 0 while the backup is off
	// State of the controller's backup rounds; nil while the backup is off, or if the controller has not responded.
	Rounds *Rounds
	Setup  BackupSetup
}

// BackupSetup summarizes a node's settings for the continuous backup.
type BackupSetup struct {
	HasStore bool // firn.object.store is set
	Wanted   bool // firn.backup.interval.ms is above 0
	// Undecided is true if the health check should suggest enabling the backup: firn.backup.interval.ms is not set,
	// although tiered storage is enabled and the cluster has an object store of its own.
	Undecided bool
}

// Rounds is the state of the controller's periodic backup rounds. It is sent with Gob, so do not rename its fields.
type Rounds struct {
	SinceComplete time.Duration
	Problem       string // why the last round was not complete; it may name a partition
	PurgeFailure  string
	Objects       int
	Bytes         int64
}

// View converts the risk to its JSON document, naming only topics that the caller may see. It returns nil for a nil
// Risk.
func (r *Risk) View(seesTopic func(name string) bool) *view.Risk {
	if r == nil {
		return nil
	}
	shown := &view.Risk{
		AgeMs: r.Oldest.Milliseconds(), Summary: r.summary(seesTopic), Unchecked: r.Unchecked, Untiered: r.Untiered,
		Uncovered: r.Uncovered,
		Backup: view.BackupStatus{
			Enabled: r.Interval > 0, IntervalMs: r.Interval.Milliseconds(), CompleteAgeMs: -1, Objects: -1, Bytes: -1,
		},
	}
	if r.Unchecked > 0 {
		shown.AgeMs = -1
	}
	if b := &shown.Backup; r.Rounds != nil {
		b.CompleteAgeMs, b.Objects, b.Bytes = r.Rounds.SinceComplete.Milliseconds(), r.Rounds.Objects, r.Rounds.Bytes
	}
	return shown
}

func (r *Risk) summary(seesTopic func(string) bool) string {
	const start = "If all disks were lost now, a restore would lack "
	age := span((r.Oldest + time.Second - 1).Truncate(time.Second))
	if seesTopic(r.Topic) {
		age += " (topic " + sanitized(r.Topic) + ")"
	}
	var text string
	switch {
	case r.Unchecked > 0:
		text = "What a restore would lack is unknown: " + human.Count(r.Unchecked, "partition") + " could not be checked."
		if r.Oldest > 0 {
			text += " Of the others, it would lack records of the last " + age + "."
		}
	case r.Oldest > 0:
		text = start + "records of the last " + age + "."
	case r.Interval > 0:
		text = start + "no records of tiered topics, and no committed offsets."
	default:
		text = start + "no records of tiered topics."
	}
	if r.Uncovered > 0 {
		text += " The backup leaves out " + human.Count(r.Uncovered, "tiered topic") + "."
	}
	if r.Untiered > 0 {
		text += " Not counted: " + human.Count(r.Untiered, "topic") + " without tiered storage, which would come back empty."
	}
	if !r.Setup.HasStore {
		text += " `firn.object.store` is not set, so the bucket would be lost with the data directory."
	}
	return text
}

// risk returns the view of j.Risk, which counts every uploaded record as safe. Its summary says so if the findings show
// that the bucket lacks some.
func (j *judge) risk() *view.Risk {
	shown := j.Risk.View(j.sight.Topic)
	if shown != nil && slices.ContainsFunc(j.findings, func(f view.HealthFinding) bool {
		return f.Check == "objects_damaged" || f.Check == "bucket_wrong"
	}) {
		shown.Summary += " However, objects in the bucket are missing or corrupt, and a restore would lack their records."
	}
	return shown
}

func (j *judge) backup() {
	r, one := j.Risk, &subject{count: 1}
	if r == nil {
		return
	}
	switch level := j.Image.FeatureLevel(command.Feature); {
	case level < feature.Backup && r.Setup.Wanted:
		j.find("backup_needs_level", view.Notice, one,
			fmt.Sprintf("`%s` is set, but the continuous backup is off: it requires feature level %d, and the cluster is "+
				"at level %d.", settings.BackupIntervalMs, feature.Backup, level),
			"When you no longer need to downgrade to an older release, raise it: `"+
				command.RaiseCommand(feature.Backup)+"`.")
	case level >= feature.Backup && r.Interval == 0 && r.Setup.Undecided:
		j.find("backup_off", view.Notice, one,
			"The continuous backup is off, so a restore would lack all records that are not in remote segments yet: by "+
				"default, up to an hour.",
			"Set `"+settings.BackupIntervalMs+"=5000` for all brokers to lose at most about 10 seconds. That adds requests "+
				"to the object store, and uploads records twice. Set it to 0 to dismiss this notice.")
	}
	if r.Rounds == nil {
		return
	}
	if r.Rounds.SinceComplete > backupLate {
		j.find("backup_behind", view.Warning, one,
			"The continuous backup has taken no complete restore point for "+span(r.Rounds.SinceComplete)+
				because(j.unlessHidden(r.Rounds.Problem))+". A restore may lack the records since then, and may not be "+
				"consistent across partitions.",
			"A restore point needs the object store, and a leader for every partition that it covers. Fix the other findings "+
				"first, and check the controller's log. `firn tier status` shows what is at risk.")
	}
	if r.Rounds.PurgeFailure != "" {
		j.find("backup_versions_kept", view.Warning, one,
			"Old versions of backup objects cannot be deleted"+because(r.Rounds.PurgeFailure)+
				". They are billed, and keep copies of records.",
			"Allow the nodes to list and delete object versions. With Object Lock, the versions stay until their retention "+
				"ends.")
	}
}

// unlessHidden returns text, or "" if text names a partition of a topic that the caller may not see.
func (j *judge) unlessHidden(text string) string {
	for topic := range j.Image.Topics() {
		if strings.Contains(text, topic.Name+"-") && !j.sight.Topic(topic.Name) {
			return ""
		}
	}
	return text
}
