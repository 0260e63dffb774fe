package group

import (
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

func TestStoredGroupsLoadBeyondTheMemoryLimit(t *testing.T) {
	inBubble(t, func(h *harness) {
		epoch := h.beat("g", "m", 0).MemberEpoch
		h.ledger = memory.NewLedger(500)
		h.restart()
		used := h.ledger.Used()
		h.restart()
		if used <= 500 || h.ledger.Used() != used {
			h.t.Errorf("%d bytes are counted, and %d after another restart", used, h.ledger.Used())
		}
		h.expectCode("a stored member", h.beat("g", "m", epoch).ErrorCode, kafka.None)
		h.expectCode("a new group", h.beat("other", "m", 0).ErrorCode, kafka.CoordinatorNotAvailable)
		h.expectCode("leaving", h.beat("g", "m", -1).ErrorCode, kafka.None)
		time.Sleep(h.intervals.Session + time.Second) // an empty group stays in memory until its last timer
		h.expectCode("a new group afterwards", h.beat("other", "m", 0).ErrorCode, kafka.None)
	})
}

func TestOffsetsInOpenTransactionsAreBounded(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.maxStaged = 1
		h.restart()
		h.expectCode("the first", int16(h.commitInTransaction("g", a(0, 1))), kafka.None)
		h.expectCode("the second", int16(h.commitInTransaction("g", a(1, 1))), kafka.CoordinatorNotAvailable)
		h.endTransaction(record.Commit)
		h.expectCode("after the end", int16(h.commitInTransaction("g", a(1, 1))), kafka.None)
	})
}
