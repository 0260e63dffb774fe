package settings

import (
	"strconv"
	"strings"
	"time"
)

// DeadLetters is the topic setting that lets share groups write dead letters to a topic.
const DeadLetters = "errors.deadletterqueue.group.enable"

// Delivery holds the settings that control how a partition leader delivers records to one share group.
type Delivery struct {
	LockDuration  time.Duration
	CountLimit    int16
	MaxLocks      int
	OffsetReset   string
	ReadCommitted bool
	ForbidRenew   bool
	// DeadLetterTopic is the group's dead-letter topic, or "" if it has none. If CopyRecord is true, a dead letter
	// includes the original record's key and value.
	DeadLetterTopic string
	CopyRecord      bool
}

// ResetAge returns the duration in an OffsetReset such as by_duration:PT1H, capped at a century. ok is false if
// OffsetReset does not have that form.
func (d *Delivery) ResetAge() (age time.Duration, ok bool) {
	text, timed := strings.CutPrefix(d.OffsetReset, "by_duration:")
	parts := isoDuration.FindStringSubmatch(text)
	if !timed || parts == nil {
		return 0, false
	}
	const day, century = 86400, 36525 * 86400
	seconds := 0.0
	for group, unit := range []float64{1: day, 3: 3600, 4: 60, 5: 1} {
		if part := parts[group]; unit > 0 && part != "" {
			number, _ := strconv.ParseFloat(strings.Replace(part[:len(part)-1], ",", ".", 1), 64) // +Inf if too large
			seconds += number * unit
		}
	}
	return time.Duration(min(seconds, century) * float64(time.Second)), true
}
