package settings

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// CheckTopic validates the overrides of a new topic as CheckTopicChange does, assuming default broker settings.
func CheckTopic(overrides map[string]string) error {
	return CheckTopicChange(nil, overrides, NoBroker)
}

// CheckTopicChange validates a change of a topic's overrides. before is nil for a new topic. The error names the
// setting, the value and what is allowed, and carries INVALID_CONFIG.
func CheckTopicChange(before, after map[string]string, broker BrokerLookup) error {
	for _, name := range slices.Sorted(maps.Keys(after)) {
		setting, ok := topicIndex.lookup(name)
		if !ok {
			return invalid("%s", UnknownTopic(name))
		}
		if err := setting.Validate(after[name]); err != nil {
			return invalid("%w", err)
		}
	}
	next, err := resolveUncapped(after, broker)
	if err != nil {
		return invalid("%w", err)
	}
	if next.MinCompactionLagMs > next.MaxCompactionLagMs {
		return invalid("min.compaction.lag.ms (%d) must not exceed max.compaction.lag.ms (%d)",
			next.MinCompactionLagMs, next.MaxCompactionLagMs)
	}
	if next.RemoteStorageEnable {
		return checkRemote(next, broker, func(name string) bool {
			value, set := after[name]
			return set && (after[RemoteStorageEnable] != TieredByDefault || IsTiered(before) && before[name] != value)
		})
	}
	if isTrue(before["remote.storage.enable"]) && !next.RemoteLogDeleteOnDisable {
		return invalid("remote.storage.enable cannot be disabled without deleting the remote segments: also set " +
			"remote.log.delete.on.disable=true to do so, which deletes the records beyond local.retention.*. To stop " +
			"uploads but keep serving the remote segments, set remote.log.copy.disable=true instead")
	}
	return nil
}

// checkRemote applies Kafka's rules for a tiered topic, except that the topic may be compacted. It rejects too long a
// local retention or lag only if the client has chosen that value for a tiered topic. ResolveTopic caps the others.
func checkRemote(next TopicConfig, broker BrokerLookup, chosen func(name string) bool) error {
	if value, explicit := broker("remote.log.storage.system.enable"); explicit && !isTrue(value) {
		return invalid("remote.storage.enable requires remote.log.storage.system.enable, which is false on this broker")
	}
	for _, limit := range retentionLimits(next) {
		if err := limit.checkLocal(); err != nil {
			if chosen("local.retention." + limit.unit) {
				return err
			}
			limit.effective = limit.total
		}
		if next.RemoteCopyDisable && limit.effective != limit.total {
			return invalid("with remote.log.copy.disable=true, local.retention.%s (%d) and retention.%s (%d) must be equal, "+
				"because nothing more is uploaded", limit.unit, limit.local, limit.unit, limit.total)
		}
		if limit.effective != noLimit && limit.lag > limit.effective && chosen("remote.copy.lag."+limit.unit) {
			return invalid("remote.copy.lag.%s (%d) must not exceed local.retention.%s (%d)",
				limit.unit, limit.lag, limit.unit, limit.effective)
		}
	}
	return nil
}

// retentionLimit holds a topic's total retention, local retention and upload lag in one unit, ms or bytes. effective is
// the local retention with -2 replaced by the total.
type retentionLimit struct {
	unit                         string
	total, local, effective, lag int64
}

func retentionLimits(next TopicConfig) []retentionLimit {
	return []retentionLimit{
		{"ms", next.RetentionMs, next.LocalRetentionMs, next.EffectiveLocalRetentionMs(), next.RemoteCopyLagMs},
		{"bytes", next.RetentionBytes, next.LocalRetentionBytes, next.EffectiveLocalRetentionBytes(),
			next.RemoteCopyLagBytes},
	}
}

// checkLocal checks that local retention does not exceed total retention.
func (l retentionLimit) checkLocal() error {
	switch {
	case !exceeds(l.local, l.total):
		return nil
	case l.local == noLimit:
		return invalid("local.retention.%s must not be -1 (no limit) while retention.%s is %d", l.unit, l.unit, l.total)
	}
	return invalid("local.retention.%s (%d) must not exceed retention.%s (%d)", l.unit, l.local, l.unit, l.total)
}

func isTrue(value string) bool {
	b, err := ParseBool(value)
	return err == nil && b
}

// codedError is an error message for the client, with its Kafka error code.
type codedError struct {
	cause error
	code  kafka.Errno
}

func (e *codedError) Error() string   { return e.cause.Error() }
func (e *codedError) Unwrap() []error { return []error{e.cause, e.code} }

func invalid(format string, args ...any) error {
	return &codedError{fmt.Errorf(format, args...), kafka.InvalidConfig}
}

func rejected(format string, args ...any) error {
	return &codedError{fmt.Errorf(format, args...), kafka.InvalidRequest}
}
