package health

import (
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

const (
	// tableFailures is the number of consecutive export failures at which a table is reported. It is high enough to ignore
	// the failures caused by a leader change.
	tableFailures = 3
	// tableLate is how far a table's lag may exceed its export interval before the table is reported, whatever the topic's
	// retention.
	tableLate = time.Hour
)

// Table is an Iceberg table that a broker exports.
type Table struct {
	Topic         string
	Lag, Interval time.Duration
	RetentionMs   int64 // the topic's retention.ms; negative if records do not expire by age, or if it is unknown
	Failures      int   // number of consecutive failed exports
	Waiting       bool  // the export is waiting because it has reached hidden records
	Reason        string
	Misfits       int64 // number of misfits; 0 if the user has accepted them
	InheritsSSEC  bool  // the table inherits SSE-C encryption from the object store

	InFormerWarehouse bool // the table stays in a warehouse that the broker's settings no longer name
}

func (t Table) failing() bool { return t.Failures >= tableFailures }

func (t Table) behind() bool {
	return t.RetentionMs >= 0 && t.Lag.Milliseconds() > t.RetentionMs/2 || t.Lag > t.Interval+tableLate
}

// Troubled reports whether the table causes a health finding other than the one for InheritsSSEC.
func (t Table) Troubled() bool {
	return t.failing() || t.behind() || t.Waiting || t.Misfits > 0 || t.InFormerWarehouse
}

// tablesWith returns the tables that satisfy has, and a phrase that names them, such as "The {table|tables} of topic
// a".
func (j *judge) tablesWith(has func(Table) bool) (s *subject, the string) {
	s = j.topicsWith(func(r *Report) (troubles []Trouble) {
		for _, t := range r.Tables {
			if has(t) {
				troubles = append(troubles, Trouble{Name: t.Topic, Count: 1, For: t.Lag, Reason: t.Reason})
			}
		}
		return troubles
	})
	return s, "The {table|tables} of " + s.topics.text("topic")
}

// pausedTables reports firn.export.paused. Without a table it is a notice, because only future tables are affected.
func (j *judge) pausedTables() {
	if !settings.ExportsPaused(j.Image.BrokerConfig("")) {
		return
	}
	s := &subject{}
	for topic := range j.Image.TopicInfos() {
		if settings.ExportOf(topic.Configs).Table != "" {
			j.addTopic(s, topic.Name, "")
		}
	}
	severity, what := view.Warning, "The {table|tables} of "+s.topics.text("topic")+" {gets|get} no updates or erasures"
	if s.count == 0 {
		s.count, severity, what = 1, view.Notice, "Managed tables are paused"
	}
	j.find("tables_paused", severity, s, what+", because `"+settings.ExportPaused+"` is set, as after a drill.",
		"If no other cluster writes to the same tables, resume them with `"+settings.ResumeExports+"`.")
}

// waitingForTables returns the topics that have records waiting for their table. It omits tables that keep up, for
// which some records may wait until the next export.
func (j *judge) waitingForTables(of func(*Report) []Trouble) *subject {
	stuck := map[string]bool{}
	for i := range j.Reports {
		for _, t := range j.Reports[i].Tables {
			stuck[t.Topic] = stuck[t.Topic] || t.failing() || t.behind() || t.Waiting
		}
	}
	s := j.topicsWith(func(r *Report) (troubles []Trouble) {
		for _, kept := range of(r) {
			exporting, found := j.Image.Partition(kafka.TopicPartition{Topic: kept.Name})
			if stuck[kept.Name] || found && exporting.Leader == kafka.NoBroker {
				troubles = append(troubles, kept)
			}
		}
		return troubles
	})
	s.count = len(s.topics.all)
	return s
}

// keptForTables reports the records that retention and compaction keep for a table.
func (j *judge) keptForTables() {
	advice := func(s *subject) string {
		return "Repair the export: `firn topic describe " + s.topics.first("TOPIC") + "` shows its state. To give the " +
			"records up instead, set `" + settings.UndoMs + "=0` on the topic, or remove `" + settings.ExportTable + "`."
	}
	s := j.waitingForTables(func(r *Report) []Trouble { return r.KeptForTables })
	j.find("tables_delay_retention", view.Warning, s,
		"Retention keeps "+human.Bytes(s.amount)+" of expired records until the {table|tables} of "+s.topics.text("topic")+
			" {has|have} them.", advice(s))
	s = j.waitingForTables(func(r *Report) []Trouble { return r.HeldForTables })
	j.find("tables_delay_compaction", view.Warning, s,
		"Compaction keeps tombstones or replaced records in "+human.Bytes(s.amount)+" of segments until the "+
			"{table|tables} of "+s.topics.text("topic")+" {has|have} them.", advice(s))
}

func (j *judge) tables() {
	j.pausedTables()
	describe := func(s *subject) string { return "`firn topic describe " + s.topics.first("TOPIC") + "`" }
	s, the := j.tablesWith(Table.failing)
	j.find("tables_failing", view.Warning, s, the+" cannot be updated"+because(s.example.Reason)+".",
		describe(s)+" shows the error. The export is retried at least once a minute.")
	s, the = j.tablesWith(func(t Table) bool { return t.Waiting })
	j.find("tables_waiting", view.Warning, s, the+" {waits|wait} at deleted records that can still be brought back.",
		"`firn undo records "+s.topics.first("TOPIC")+"` brings them back. After `firn undo drop "+s.topics.first("TOPIC")+
			"` the table continues without them.")
	s, the = j.tablesWith(Table.behind)
	j.find("tables_behind", view.Warning, s, the+" {is|are up to} "+span(s.longest)+" behind.",
		describe(s)+" shows its state.")
	j.keptForTables()
	s, the = j.tablesWith(func(t Table) bool { return t.Misfits > 0 })
	j.find("tables_misfits", view.Warning, s,
		the+" {lacks|lack} records, values or changes, so queries can give wrong results.",
		describe(s)+" shows which, and what to do. The topic setting `firn.export.max.misfits` accepts a number of them.")
	s, the = j.tablesWith(func(t Table) bool { return t.InFormerWarehouse })
	j.find("tables_former_warehouse", view.Warning, s,
		the+" {stays|stay} in a former warehouse, which the built-in catalog does not serve.",
		"Correct `"+settings.ExportWarehouse+"`, or set `"+settings.ExportRelocate+"=true` on each topic to start its table "+
			"again from the records that the topic still has. "+describe(s)+" shows the location.")
	s, the = j.tablesWith(func(t Table) bool { return t.InheritsSSEC })
	j.find("tables_sse_c", view.Notice, s,
		the+" {inherits|inherit} SSE-C from the object store, so query engines need the key that also decrypts all topics.",
		"Set `firn.export.warehouse` on all brokers to another location, without `sse=c`, and `"+settings.ExportRelocate+
			"=true` on each topic. The cluster creates the tables there from the records that the topics still have.")
}
