//go:build integration

package simulation

import (
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"
)

// alarm is a log message that reports a fault of the product, unless the run has given it a reason.
type alarm struct {
	begins  string
	excused func(a *actor, n *node, record slog.Record) bool // nil: never
}

func alarms() []alarm {
	return []alarm{
		{"committed records are lost", lossAllowed},
		{"discarding local log that lacks the newest records in tiered storage", discardAllowed},
		{"hidden records are lost", lossAllowed},
		{"log was shorter than the continuous backup", lossAllowed},
		{"request handler panicked", nil},
		{"log rejects appends because it ends before the remote end offset", diskHarmed},
		{"partition rejects appends", diskHarmed},
		{"found corrupt segment", diskHarmed},
		{"segment file is missing", diskHarmed},
		{"segment indexes do not match the segment", diskHarmed},
		{"log went offline", diskHarmed},
		{"failed to open log", diskHarmed},
		{"failed to compact log", func(a *actor, n *node, record slog.Record) bool {
			return diskHarmed(a, n, record) || namesDamagedObject(a, n, record)
		}},
		{"pebble found corrupt data", nil},
		{"nodes have different metadata", nil},
		{"topic settings are no longer valid", nil},
		{"failed to read a checkpoint in the bucket", namesDamagedObject},
		{"stopped uploading to tiered storage and deleting from it", nil},
		{"objects of the backup are missing", nil},
		{"failed to read the newest restore point", nil},
		{"remote segment is corrupt or missing", namesDamagedObject},
		{"bucket verification found a problem", func(a *actor, n *node, record slog.Record) bool {
			return attribute(record, "finding") == "unknown" &&
				a.excuse("unknown-leftover", a.isLeftover(attribute(record, "key"))) || namesDamagedObject(a, n, record)
		}},
	}
}

// ownWords fails the run if a node logs an alarm. process.supervise does so if a node exits, and a panic ends the run.
func ownWords(a *actor) {
	known := alarms()
	a.onLog = append(a.onLog, func(n *node, record slog.Record) {
		for _, alarm := range known {
			if !strings.HasPrefix(record.Message, alarm.begins) {
				continue
			}
			record := record.Clone()
			a.behind.Go(func() {
				time.Sleep(a.session) // the model may learn of the reason later than the node
				if alarm.excused == nil || !alarm.excused(a, n, record) {
					a.failf("%v has logged %q: %v", n, record.Message, slices.Collect(record.Attrs))
				}
			})
		}
	})
}

// attribute returns "" if a log line has no attribute with the key.
func attribute(record slog.Record, key string) string {
	for attr := range record.Attrs {
		if attr.Key == key {
			return attr.Value.Resolve().String()
		}
	}
	return ""
}

func lossAllowed(a *actor, _ *node, record slog.Record) bool {
	since := a.excusedSince()
	return a.excuse("reported-loss",
		a.loggedPartitionIs(record, func(h *history) bool { return h.lost(anyOffset, since) }))
}

// discardAllowed also accepts a log of which nothing was left to keep: its end is at the remote end, and retention or
// DeleteRecords has removed all offsets below that. The ledgers check that the settings have allowed this.
func discardAllowed(a *actor, n *node, record slog.Record) bool {
	end, err := strconv.ParseInt(attribute(record, "end"), 10, 64)
	a.must("find the end offset in a log line", err)
	removed := attribute(record, "end") == attribute(record, "remote_end") &&
		a.loggedPartitionIs(record, func(h *history) bool { return h.spec.Tier != nil && end <= h.spec.Tier.Start })
	return removed || lossAllowed(a, n, record)
}

// loggedPartitionIs tests the history of the partition that a log line names.
func (a *actor) loggedPartitionIs(record slog.Record, matches func(*history) bool) bool {
	name := attribute(record, "partition")
	if topic := attribute(record, "topic"); topic != "" {
		name = topic + "-" + name
	}
	dash := strings.LastIndex(name, "-")
	number, err := strconv.ParseInt(name[dash+1:], 10, 32)
	a.must("find the partition of a log line", err)
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	return slices.ContainsFunc(a.model.historiesOf(name[:dash]), func(h *history) bool {
		return h.name.Partition == int32(number) && matches(h)
	})
}

// excusedSince returns the time before which a fault excuses no alarm: the cluster has been calm for long enough since.
func (s *simulation) excusedSince() time.Time { return s.lastCalm(15 * s.session) }

// diskHarmed reports whether a disk of the node has recently failed, lost flushed data or been full, or whether the
// line is about a log that was damaged on it.
func diskHarmed(a *actor, n *node, record slog.Record) bool {
	since := a.excusedSince()
	harmed := slices.ContainsFunc(a.conditions(), func(c condition) bool {
		return c.node == n && (c.kind == diskFailed || c.kind == diskFull) &&
			(c.until.IsZero() || !c.until.Before(since))
	}) || a.loggedPartitionIs(record, func(h *history) bool { return h.corrupt[n.brokerID()] })
	return a.excuse("harmed-disk", harmed)
}
