package settings

import "strings"

// The settings for undo, legal holds and packing.
const (
	UndoMs        = Prefix + "undo.ms"
	DefaultUndoMs = Prefix + "tier.undo.ms"
	Hold          = Prefix + "hold"
	RemotePack    = Prefix + "remote.pack"
)

// Undo holds the minimum and maximum undo period: the time for which removed records of a topic can be brought back.
// The zero value keeps nothing.
type Undo struct {
	// MaxMs is firn.undo.ms. MinMs is firn.tier.gc.grace.ms, capped at MaxMs.
	MinMs, MaxMs int64
}

// UndoOf returns the limits of a topic's undo period. They are zero if the topic is not tiered, or if firn.undo.ms is
// 0, which is the default for a Kafka Streams repartition topic.
func UndoOf(topic string, overrides map[string]string, broker BrokerLookup) Undo {
	if !IsTiered(overrides) {
		return Undo{}
	}
	return UndoOfRemote(topic, overrides, broker)
}

// UndoOfRemote is like UndoOf, but does not require tiered storage to be enabled, because a topic can still have remote
// segments just after it was disabled.
func UndoOfRemote(topic string, overrides map[string]string, broker BrokerLookup) Undo {
	// Undo is off by default for repartition topics, which Kafka Streams purges continuously and can rebuild.
	if _, set := overrides[UndoMs]; !set && strings.HasSuffix(topic, "-repartition") {
		return Undo{}
	}
	// Both values were validated when they were set.
	limit, _ := ParseLong(topicValue(UndoMs, overrides, broker))
	grace, _ := ParseLong(brokerValue("firn.tier.gc.grace.ms", broker))
	return Undo{MinMs: min(grace, limit), MaxMs: limit}
}

// On reports whether undo is enabled.
func (u Undo) On() bool { return u.MaxMs > 0 }

// WaitMs returns the undo period of records that are removed at nowMs: a tenth of the oldest record's age, clamped to
// [MinMs, MaxMs]. Both times are Unix milliseconds. A negative timestamp is unknown, and gets MaxMs.
func (u Undo) WaitMs(nowMs, oldestTimestampMs int64) int64 {
	if oldestTimestampMs < 0 {
		return u.MaxMs
	}
	return min(max((nowMs-oldestTimestampMs)/10, u.MinMs), u.MaxMs)
}

// longestUndoMs is the maximum undo period, ten years with their leap days. The limit ensures that adding the period to
// a timestamp cannot overflow.
const longestUndoMs = (10*365 + 3) * 24 * 3_600_000
