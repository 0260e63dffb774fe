package group

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

const (
	// slotBytes estimates the memory of a group, excluding its state machine.
	slotBytes = 512
	// routineBytes is the request size up to which existing members bypass the memory limit, so that they can stay or
	// leave.
	routineBytes = 4 << 10
	// patternBytes estimates the memory that even a short regular expression can take once it is compiled.
	patternBytes = 256 << 10
	// recordExpansion is about how much larger an assignment is in memory than in its record.
	recordExpansion = 16
)

// footprint tracks the memory of one group. Measuring takes time proportional to the group's size, so it is repeated
// only when the estimated changes reach half of the last measured size.
type footprint struct {
	account memory.Account
	user    string // the principal charged for the group: that of the first member this broker saw
	size    int64  // the last measured size in bytes; 0 until it is measured
	changed int64  // the bytes of requests and records since the last measurement
}

// admit rejects a join or a large request if groups have reached their memory limit.
func (t turn) admit(request kmsg.Request, user string, joins bool) error {
	c, f := t.coordinator, &t.slot.footprint
	size := memory.SizeOf(request)
	if h, ok := request.(*kmsg.ConsumerGroupHeartbeatRequest); ok && *cmp.Or(h.SubscribedTopicRegex, new("")) != "" {
		size += patternBytes
	}
	f.user = cmp.Or(f.user, user)
	if joins || size > routineBytes {
		if err := c.options.Memory.Admit(f.user, size, !joins); err != nil {
			if allowed, _ := c.fullLog.Allow(); allowed {
				c.options.Logger.Warn("rejected a request because groups cannot grow", "group", shortened(t.slot.id),
					"user", f.user, "err", err)
			}
			return fmt.Errorf("groups cannot grow, because %w: %w", err, kafka.CoordinatorNotAvailable)
		}
	}
	f.changed += size
	return nil
}

// wrote adds appended records to the estimate of how much the group's size has changed.
func (s *slot) wrote(records []coordinator.Record) {
	if _, whole := s.group.(*classic.Group); whole && len(records) > 0 { // one record replaces all members
		s.footprint.changed += s.footprint.size
	}
	expansion := recordExpansion
	if s.isShare() { // most records only replace a partition's state after an acknowledgement
		expansion = 1
	}
	for _, r := range records {
		s.footprint.changed += int64(expansion * (len(r.Key) + len(r.Value)))
		if r.Value == nil { // The size of what a tombstone deletes is unknown, so assume a small fraction of the group.
			s.footprint.changed += s.footprint.size / 32
		}
	}
}

// measure returns the group's estimated memory in bytes. It reuses the last measurement unless the group may have
// changed substantially.
func (s *slot) measure() int64 {
	f := &s.footprint
	if f.changed >= f.size/2 {
		f.size, f.changed = slotBytes+memory.SizeOf(s.group), 0
	}
	return f.size
}

func (r *registry) charge(s *slot, bytes int64) {
	r.coordinator.options.Memory.Set(&s.footprint.account, s.footprint.user, bytes)
}
