package settings

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// groupRow is a row of the group settings table. standard is Kafka's default, or null. synonym is the broker setting
// that it inherits from, or "". min and max name the broker settings that limit it.
type groupRow struct {
	name     string
	kind     Type
	standard string
	synonym  string
	min, max string
	check    func(string) error
	effect   Effect
	doc      string
}

// groupRows are the settings of GroupConfig in Kafka 4.4.
func groupRows() []groupRow {
	const (
		here = "Assignors run on the group's coordinator and are never offloaded."
	)
	of := func(kind, name string) string { return "group." + kind + "." + name }
	bounded := func(kind, name, standard string, least int64, effect Effect, doc string) groupRow {
		return groupRow{kind + "." + name, Int, standard, of(kind, name), of(kind, "min."+name), of(kind, "max."+name),
			atLeast(least), effect, doc}
	}
	return []groupRow{
		bounded("consumer", "session.timeout.ms", "45000", 1, Acts,
			"Session timeout in milliseconds for members of the consumer protocol (KIP-848)."),
		bounded("consumer", "heartbeat.interval.ms", "5000", 1, Acts,
			"Heartbeat interval in milliseconds for members of the consumer protocol (KIP-848)."),
		bounded("consumer", "assignment.interval.ms", "1000", 0, Acts,
			"Minimum milliseconds between two assignments of a consumer protocol group (KIP-848)."),
		{"consumer.assignor.offload.enable", Boolean, "true", of("consumer", "assignor.offload.enable"), "", "", nil,
			NoEffect, here},

		bounded("share", "session.timeout.ms", "45000", 1, Acts,
			"Session timeout in milliseconds for members of share groups."),
		bounded("share", "heartbeat.interval.ms", "5000", 1, Acts,
			"Heartbeat interval in milliseconds for members of share groups."),
		bounded("share", "assignment.interval.ms", "1000", 0, NoEffect,
			"Share groups are assigned immediately, because nothing is revoked."),
		bounded("share", "record.lock.duration.ms", "30000", 1000, Acts,
			"Milliseconds for which a member of a share group holds a record without acknowledging it."),
		bounded("share", "delivery.count.limit", "5", 2, Acts,
			"Number of deliveries after which a share group gives up on a record."),
		bounded("share", "partition.max.record.locks", "2000", 100, Acts,
			"Maximum number of unfinished records that a share group has in a partition."),
		{"share.auto.offset.reset", String, "latest", "", "", "", shareOffsetReset, Acts,
			"Where a share group starts in a new topic: earliest, latest, or by_duration:PT1H."},
		{"share.isolation.level", String, "read_uncommitted", "", "", "", oneOf("read_committed", "read_uncommitted"), Acts,
			"With read_committed, a share group skips aborted transactions and waits for open ones."},
		{"share.renew.acknowledge.enable", Boolean, "true", "", "", "", nil, Acts,
			"Whether members of a share group may renew their locks (KIP-1222)."},
		{"share.assignor.offload.enable", Boolean, "true", of("share", "assignor.offload.enable"), "", "", nil, NoEffect,
			here},
		{"errors.deadletterqueue.topic.name", String, "", "", "", "", deadLetterTopic, Acts,
			"Topic for the records that a share group rejects or gives up on (KIP-1191)."},
		{"errors.deadletterqueue.copy.record.enable", Boolean, "false", "", "", "", nil, Acts,
			"Whether a dead letter includes the record's key and value."},

		bounded("streams", "session.timeout.ms", "45000", 1, Acts,
			"Session timeout in milliseconds for members of streams groups."),
		bounded("streams", "heartbeat.interval.ms", "5000", 1, Acts,
			"Heartbeat interval in milliseconds for members of streams groups."),
		bounded("streams", "assignment.interval.ms", "1000", 0, Acts,
			"Minimum milliseconds between two assignments of a streams group."),
		{"streams.num.standby.replicas", Int, "0", of("streams", "num.standby.replicas"), "",
			of("streams", "max.standby.replicas"), atLeast(0), Acts,
			"Number of standby replicas of each stateful task of a streams group."},
		{"streams.num.warmup.replicas", Int, "2", of("streams", "num.warmup.replicas"), "",
			of("streams", "max.warmup.replicas"), atLeast(0), NoEffect,
			"The sticky assignor assigns no warm-up tasks."},
		{"streams.task.offset.interval.ms", Int, "60000", of("streams", "task.offset.interval.ms"),
			of("streams", "min.task.offset.interval.ms"), "", atLeast(1), Acts,
			"Milliseconds between two reports of task offsets by a member of a streams group."},
		{"streams.initial.rebalance.delay.ms", Int, "3000", of("streams", "initial.rebalance.delay.ms"), "", "",
			atLeast(0), Acts,
			"Milliseconds that an empty streams group waits for more members."},
		{"streams.acceptable.recovery.lag", Long, "10000", of("streams", "acceptable.recovery.lag"), "", "", atLeast(0),
			Acts, "Changelog lag up to which members of a streams group consider a task caught up."},
		{"streams.rack.aware.assignment.tags", List, "", of("streams", "rack.aware.assignment.tags"), "", "", noRepetition,
			Acts, "Members of a streams group that lack these client tags get a warning. The assignor ignores tags."},
		{"streams.assignor.name", String, null, of("streams", "assignors"), "", "", nil, NoEffect,
			"Streams groups always use the sticky assignor."},
		{"streams.assignor.offload.enable", Boolean, "true", of("streams", "assignor.offload.enable"), "", "", nil, NoEffect,
			here},
	}
}

func (r groupRow) setting() Setting {
	s := row{r.name, r.kind, r.standard, ClusterWide, r.check, r.effect, r.doc}.setting()
	if r.synonym != "" {
		s.Synonyms = []string{r.synonym}
	}
	// A group setting is internal if its broker synonym is.
	broker, _ := brokerIndex.lookup(r.synonym)
	s.Internal = broker.Internal
	return s
}

// shareOffsetReset validates share.auto.offset.reset.
func shareOffsetReset(value string) error {
	word, duration, timed := strings.Cut(value, ":")
	switch {
	case !timed && (word == "earliest" || word == "latest"):
		return nil
	case timed && word == "by_duration" && isoDuration.MatchString(duration) &&
		strings.ContainsAny(duration, "0123456789"):
		return nil
	}
	return errors.New("must be earliest, latest, or by_duration: with an ISO 8601 duration, such as by_duration:PT1H")
}

// isoDuration matches a non-negative duration in the format of java.time.Duration.
var isoDuration = regexp.MustCompile(`(?i)^\+?p(\+?\d+d)?(t(\+?\d+h)?(\+?\d+m)?(\+?\d+([.,]\d{0,9})?s)?)?$`)

// noRepetition rejects lists with duplicates.
func noRepetition(value string) error {
	if len(ParseList(value)) < strings.Count(value, ",")+1 && value != "" {
		return errors.New("must not have duplicate entries")
	}
	return nil
}

// deadLetterTopic validates the name of a dead-letter topic. It rejects the "__" prefix of internal topics.
func deadLetterTopic(value string) error {
	if strings.HasPrefix(value, "__") {
		return fmt.Errorf("must not start with __")
	}
	return nil
}
