package records

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Unlimited is the value of a limit in TopicRules that does not apply.
const Unlimited = math.MaxInt64

// TopicRules holds the settings that can make a topic reject, change or delete produced records.
type TopicRules struct {
	Compacted  bool
	AppendTime bool // the topic replaces the timestamps of records (LogAppendTime)
	Assumed    bool // the topic's settings could not be read; see AssumedRules

	RetentionMs, RetentionBytes, BeforeMaxMs, AfterMaxMs int64
}

// RulesOf extracts the rules from a topic's configs. A limit that is missing, negative or not applicable to the topic
// is set to Unlimited.
func RulesOf(configs []kadm.Config) (r TopicRules) {
	settings := map[string]string{}
	for _, config := range configs {
		settings[config.Key] = config.MaybeValue()
	}
	limit := func(name string, applies bool) int64 {
		if value, err := strconv.ParseInt(settings[name], 10, 64); err == nil && value >= 0 && applies {
			return value
		}
		return Unlimited
	}
	deletes := strings.Contains(settings["cleanup.policy"], "delete")
	r.Compacted = strings.Contains(settings["cleanup.policy"], "compact")
	r.AppendTime = settings["message.timestamp.type"] == "LogAppendTime"
	r.RetentionMs, r.RetentionBytes = limit("retention.ms", deletes), limit("retention.bytes", deletes)
	r.BeforeMaxMs = limit("message.timestamp.before.max.ms", !r.AppendTime)
	r.AfterMaxMs = limit("message.timestamp.after.max.ms", !r.AppendTime)
	return r
}

// AssumedRules returns the rules for a topic whose settings cannot be read: Kafka's default retention of a week. A user
// without DescribeConfigs can then write recent records.
func AssumedRules() TopicRules {
	r := RulesOf(nil)
	r.Assumed, r.RetentionMs = true, (7 * 24 * time.Hour).Milliseconds()
	return r
}

// HistoryConfigs returns the topic settings for keeping old records indefinitely, overridden by the settings in chosen.
// ownTimestamps is true if the records carry their original timestamps. maxBytes is the max.message.bytes of the topic
// that they come from, or 0.
func HistoryConfigs(ownTimestamps bool, maxBytes int32, chosen map[string]string) map[string]string {
	const defaultMaxBytes = 1048588
	configs := map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}
	if ownTimestamps {
		configs["message.timestamp.type"] = "CreateTime"
	}
	if maxBytes > defaultMaxBytes {
		configs["max.message.bytes"] = fmt.Sprint(maxBytes)
	}
	maps.Copy(configs, chosen)
	return configs
}

// UncheckedNote returns the note for a user who writes records with their own timestamps under AssumedRules.
func UncheckedNote(topic string) string {
	return "the retention of topic " + topic + " cannot be read, and records that are older than it are deleted at " +
		"once: allow DescribeConfigs on the topic to have the timestamps checked"
}

// HasTimestamp reports whether timestamp is neither the zero time, which the producer replaces, nor Kafka's "no
// timestamp" value of -1.
func HasTimestamp(timestamp time.Time) bool {
	return !timestamp.IsZero() && timestamp.UnixMilli() != noTimestamp
}

// CheckAge returns an error if a record with the given timestamp is already older than the topic's retention.ms. It
// returns nil for a topic with LogAppendTime.
func (r *TopicRules) CheckAge(topic string, timestamp, now time.Time) error {
	if r.AppendTime || !HasTimestamp(timestamp) || now.UnixMilli()-timestamp.UnixMilli() <= r.RetentionMs {
		return nil
	}
	if r.Assumed {
		return fmt.Errorf("topic %s may delete a record of %s at once, and its retention cannot be read: allow "+
			"DescribeConfigs on it", topic, timestamp.UTC().Format(time.RFC3339))
	}
	return fmt.Errorf("topic %s can delete a record of %s at its next retention check, because its retention.ms is %d: "+
		"run `firn topic alter %[1]s -c retention.ms=-1`", topic, timestamp.UTC().Format(time.RFC3339), r.RetentionMs)
}

// CheckTimestamp returns an error if the topic would overwrite the timestamp, reject it as out of range, or treat the
// record as already expired.
func (r *TopicRules) CheckTimestamp(topic string, timestamp, now time.Time) error {
	var setting string
	switch age := now.UnixMilli() - timestamp.UnixMilli(); {
	case !HasTimestamp(timestamp):
		return nil
	case r.AppendTime:
		return fmt.Errorf("topic %s overwrites timestamps (LogAppendTime): run `firn topic alter %[1]s -c "+
			"message.timestamp.type=CreateTime`", topic)
	case age > r.BeforeMaxMs:
		setting = "message.timestamp.before.max.ms"
	case -age > r.AfterMaxMs:
		setting = "message.timestamp.after.max.ms"
	default:
		return r.CheckAge(topic, timestamp, now)
	}
	return fmt.Errorf("topic %s rejects a record of %s: run `firn topic alter %[1]s -c %[3]s=%d`", topic,
		timestamp.UTC().Format(time.RFC3339), setting, int64(Unlimited))
}

// CheckSize returns an error if bytes, spread evenly over the given number of partitions, exceeds the topic's
// retention.bytes.
func (r *TopicRules) CheckSize(topic string, bytes int64, partitions int) error {
	if bytes/int64(max(partitions, 1)) <= r.RetentionBytes {
		return nil
	}
	return fmt.Errorf("topic %s would not retain %d bytes, because its retention.bytes is %d per partition: run `firn "+
		"topic alter %[1]s -c retention.bytes=-1`", topic, bytes, r.RetentionBytes)
}
