package importer

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

// expiry describes what keeps a topic's records after their timestamps have passed its retention.ms.
type expiry struct {
	deletes     bool // retention applies to the topic, and counts from the timestamps that a producer sets
	finite      bool
	segmentMs   int64
	lateMarkers bool // transaction markers carry the broker's time, as on Apache Kafka
}

func expiryOf(client *cli.Session, settings []kadm.Config, rules records.TopicRules) expiry {
	level, _, _ := client.FeatureLevel(client) // 0 for Apache Kafka
	return expiry{
		deletes: !rules.AppendTime && strings.Contains(textIn(settings, "cleanup.policy"), "delete"),
		finite:  rules.RetentionMs != records.Unlimited, segmentMs: numberIn(settings, "segment.ms"),
		lateMarkers: level == 0,
	}
}

// notes explains the delays to a user who writes old records. It mentions segment.ms if that is above the
// default of a week, and matters already or was just chosen.
func (e expiry) notes(created bool) (notes []string) {
	if !e.deletes {
		return nil
	}
	if e.lateMarkers {
		notes = append(notes, "transaction markers delay retention: on Apache Kafka, they carry today's time, so "+
			"retention.ms counts from now for these records; `firn topic trim` deletes them sooner")
	}
	if e.segmentMs > 7*dayMs && (e.finite || e.lateMarkers || created) {
		notes = append(notes, "retention deletes whole segments, so expired records can stay for another "+
			human.Count(int((e.segmentMs-1)/dayMs+1), "day")+" (segment.ms)")
	}
	return notes
}

func textIn(settings []kadm.Config, key string) string {
	if at := slices.IndexFunc(settings, func(c kadm.Config) bool { return c.Key == key }); at >= 0 {
		return settings[at].MaybeValue()
	}
	return ""
}

// numberIn returns the value of a setting, or 0 if it is missing.
func numberIn(settings []kadm.Config, key string) int64 {
	value, _ := strconv.ParseInt(textIn(settings, key), 10, 64)
	return value
}
