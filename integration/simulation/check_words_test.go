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
		{"a local log without the newest records of the object store is given up", lossAllowed},
		{"a request's handler panicked", nil},
		{"a log takes no records, as it ends before the remote end", diskHarmed},
		{"a partition takes no records", diskHarmed},
		{"a segment is corrupt", diskHarmed},
		{"a segment is missing", diskHarmed},
		{"a segment's indexes do not fit it", diskHarmed},
		{"a log has gone offline", diskHarmed},
		{"a log cannot be opened", diskHarmed},
		{"a log cannot be compacted", diskHarmed},
		{"pebble found damaged data", nil},
		{"topic settings do not fit any more", nil},
		{"a checkpoint in the bucket cannot be read", nil},
		{"an object is damaged or missing", nil},
		{"the bucket is not as it should be", func(a *actor, _ *node, record slog.Record) bool {
			return attribute(record, "finding") == "unknown" && a.observer.wasReset()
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
	name := attribute(record, "partition")
	dash := strings.LastIndex(name, "-")
	number, err := strconv.ParseInt(name[dash+1:], 10, 32)
	a.must("find the partition of a log line", err)
	return a.mayHaveLost(name[:dash], int32(number))
}

// diskHarmed reports whether a disk of the node has failed, lost flushed data or been full at some time.
func diskHarmed(a *actor, n *node, _ slog.Record) bool {
	return slices.ContainsFunc(a.conditions(), func(c condition) bool {
		return c.node == n && (c.kind == diskFailed || c.kind == diskFull)
	})
}
