package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/verdict"
)

// Risk describes the records of the whole cluster that a restore from the bucket would lose.
type Risk struct {
	// Oldest is the age of the oldest record that a restore would lose, among the checked partitions. Topic is that
	// record's topic.
	Oldest time.Duration
	Topic  string
	// Unchecked counts the partitions that could not be checked, Untiered the topics without tiered storage, and Uncovered
	// the tiered topics that the enabled backup does not cover.
	Unchecked, Untiered, Uncovered int
	// Leaders holds the losses that the partition leaders report, and the partitions that could not be checked.
	Leaders verdict.Facts
	// ControllerUnchecked is true if the controller has not reported.
	ControllerUnchecked bool
	// BackupNotTaken is true if the backup is on for some node, but off for the controller, which takes restore points.
	BackupNotTaken bool

	Interval time.Duration // time between backups; 0 while the backup is off
	// State of the controller's backup rounds; nil while the backup is off, or if the controller has not responded.
	Rounds *Rounds
	Setup  BackupSetup
}

// BackupSetup summarizes a node's settings for the continuous backup.
type BackupSetup struct {
	HasStore bool // firn.object.store is set
	Uploads  bool // it is set, tiered storage is enabled, and the store is not that of an attached cluster
	// Undecided is true if the backup is off despite Uploads, and firn.backup.interval.ms is not set.
	Undecided bool
	Locked    bool             // the backup is off by default because the bucket locks new objects
	Waiting   []kafka.BrokerID // the other brokers that have not verified the object store
	Dollars   float64          // the monthly price of the backup's requests at the recommended interval
}

// Rounds is the state of the controller's periodic backup rounds. It is sent with Gob, so do not rename its fields.
type Rounds struct {
	SinceComplete time.Duration
	Problem       string // why the last round was not complete; it may name a partition
	PurgeFailure  string
	Damaged       bool // an object of the backup is missing or corrupt, and not replaced yet
	Objects       int
	Bytes         int64
	// SetAside has an entry for each object with backed-up records that a leader lacks. Amount counts its offsets.
	SetAside []Trouble
}

// View returns the JSON document with the verdict on facts, which Risk.Facts has returned. It names only topics that
// the caller may see.
func (r *Risk) View(facts *verdict.Facts, seesTopic func(name string) bool) *view.Risk {
	v := verdict.Of(facts, seesTopic)
	shown := &view.Risk{
		State: v.State, Reasons: []view.RiskReason{}, Lost: v.Lost, AgeMs: v.AgeMs, Summary: r.summary(v, seesTopic),
		Unchecked: r.Unchecked, Untiered: r.Untiered, Uncovered: r.Uncovered,
		Backup: view.BackupStatus{
			Enabled: r.Interval > 0, IntervalMs: r.Interval.Milliseconds(), CompleteAgeMs: -1, Objects: -1, Bytes: -1,
		},
	}
	for _, reason := range v.Reasons {
		shown.Reasons = append(shown.Reasons, view.RiskReason(reason))
	}
	if b := &shown.Backup; r.Rounds != nil {
		b.CompleteAgeMs, b.Objects, b.Bytes = r.Rounds.SinceComplete.Milliseconds(), r.Rounds.Objects, r.Rounds.Bytes
	}
	return shown
}

// cost describes the records that are not in the bucket yet. It promises that there are none only if v is whole.
func (r *Risk) cost(v verdict.Verdict, seesTopic func(string) bool) string {
	records := "records"
	if v.Lost > 0 {
		records = "up to " + human.Count(v.Lost, "record")
	}
	records += " of the last " + span((r.Oldest + time.Second - 1).Truncate(time.Second))
	if seesTopic(r.Topic) {
		records += " (topic " + sanitized(r.Topic) + ")"
	}
	const start = " If all disks were lost now, a restore would "
	switch {
	case r.Oldest > 0 && (v.State == verdict.Damaged || v.State == verdict.Unknown):
		return start + "also lack " + records + "."
	case r.Oldest > 0:
		return start + "lack " + records + "."
	case v.State != verdict.Whole:
		return ""
	case r.Interval > 0:
		return start + "lack no records of tiered topics, and no committed offsets."
	}
	return start + "lack no records of tiered topics."
}

func (r *Risk) summary(v verdict.Verdict, seesTopic func(string) bool) string {
	text := strings.TrimSpace("Restore state: "+v.State+". "+verdict.Explain(v.Reasons)) + r.cost(v, seesTopic)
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

func (j *judge) backup() {
	r, one := j.Risk, &subject{count: 1}
	if r == nil {
		return
	}
	if r.Interval == 0 && r.Setup.Undecided {
		j.backupOff(r.Setup)
	}
	j.untieredTopics(r.Setup)
	if j.hasReason(verdict.BackupNotTaken) {
		j.find("backup_not_taken", view.Warning, one,
			"The continuous backup is on for some nodes, but not for the controller, so nobody takes restore points.",
			"Turn it on for all nodes: `firn broker config -c "+settings.BackupIntervalMs+"=5000`.")
	}
	if r.Rounds == nil {
		return
	}
	if j.hasReason(verdict.BackupBehind) {
		j.find("backup_behind", view.Warning, one,
			"The continuous backup has taken no complete restore point for "+span(r.Rounds.SinceComplete)+
				because(j.unlessHidden(r.Rounds.Problem))+". A restore may lack the records since then, and may not be "+
				"consistent across partitions.",
			"A restore point needs the object store, and a leader for every partition that it covers. Fix the other findings "+
				"first, and check the controller's log. `firn tier status` shows what is at risk.")
	}
	j.setAside(r.Rounds.SetAside)
	if r.Rounds.PurgeFailure != "" {
		j.find("backup_versions_kept", view.Warning, one,
			"Old versions of backup objects cannot be deleted"+because(r.Rounds.PurgeFailure)+
				". They are billed, and keep copies of records.",
			"Allow the nodes to list and delete object versions. With Object Lock, the versions stay until their retention "+
				"ends.")
	}
}

func (j *judge) setAside(objects []Trouble) {
	s := &subject{}
	for _, object := range objects {
		s.count, s.amount = s.count+object.Count, s.amount+object.Amount
		if s.topics.add(object.Name, j.sight.Topic) && s.example.Name == "" {
			s.example = object
		}
	}
	j.find("backup_set_aside", view.Warning, s,
		"A leader lacks up to "+human.Count(s.amount, "record")+" of "+s.topics.text("topic")+" that the continuous "+
			"backup had. The backup is set aside in "+human.Count(s.count, "object")+because(s.example.Reason)+".",
		"Download the {object|objects}, and print the records with `firn log dump FILE`. Produce again those that you "+
			"need, then delete the {object|objects}. Otherwise the records expire with the topic's retention.")
}

func (j *judge) backupOff(setup BackupSetup) {
	text := "The continuous backup is off, so a restore would lack all records that are not in remote segments yet: by " +
		"default, up to an hour."
	switch {
	case setup.Locked:
		text += " It was not enabled by default, because the bucket locks new objects (Object Lock): a second copy of " +
			"all records would be billed until its retention ends."
	case len(setup.Waiting) > 0:
		text += " It is enabled by default " + setup.waitsFor() + "."
	}
	j.find("backup_off", view.Notice, &subject{count: 1}, text,
		fmt.Sprintf("To lose at most about 10 seconds, run `firn broker config -c %s=5s`. With constant writes, its "+
			"requests cost about $%.0f a month at Amazon S3's prices, plus $1.50 for each MB/s. Set it to 0 to dismiss "+
			"this notice.", settings.BackupIntervalMs, setup.Dollars))
}

func (s BackupSetup) waitsFor() string {
	return "once all brokers run this release and have verified the same `firn.object.store` (waiting for " +
		ids("broker", s.Waiting) + ")"
}

// untieredTopics names the topics whose records are not in the cluster's object store.
func (j *judge) untieredTopics(setup BackupSetup) {
	if !setup.Uploads {
		return
	}
	s := &subject{}
	for topic := range j.Image.Topics() {
		if !topic.Internal && !topic.Attached() && !settings.IsTiered(topic.Configs) {
			s.count++
			s.topics.add(topic.Name, j.sight.Topic)
		}
	}
	advice := "`firn topic alter " + s.topics.first("TOPIC") + " -c " + settings.RemoteStorageEnable +
		"=true` enables it{| for one of them}."
	if len(setup.Waiting) > 0 {
		advice += " Unless a setting says otherwise, it is enabled " + setup.waitsFor() + "."
	}
	j.find("topics_untiered", view.Notice, s,
		"Tiered storage is off for "+s.topics.text("topic")+", so the backup leaves {it|them} out, and a restore would "+
			"bring {it|them} back empty.", advice)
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
