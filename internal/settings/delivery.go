package settings

import (
	"strconv"
	"strings"
	"time"
)

// DeadLetters is the topic setting that lets share groups write dead letters to a topic.
const DeadLetters = "errors.deadletterqueue.group.enable"

// Delivery holds the settings by which a partition leader serves one share group.
type Delivery struct {
	LockDuration  time.Duration
	CountLimit    int16
	MaxLocks      int
	OffsetReset   string
	ReadCommitted bool
	ForbidRenew   bool
	// DeadLetterTopic is empty if the group has none. CopyRecord adds keys and values to its records.
	DeadLetterTopic string
	CopyRecord      bool
}

// ResetAge returns the duration in an OffsetReset of the form by_duration:PT1H, at most a century.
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
