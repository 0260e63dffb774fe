package group

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

func TestARestoredOffsetWithLongMetadataIsKept(t *testing.T) {
	inBubble(t, func(h *harness) {
		long := strings.Repeat("m", wirestring.MaxBytes+1)
		err := h.coordinator.RestoreCopies(h.t.Context(), "g", []Committed{{
			TopicPartition: kafka.TopicPartition{Topic: "a"}, Group: "g", TopicID: topicA, Offset: 7,
			LeaderEpoch: kafka.NoLeaderEpoch, Metadata: long,
		}})
		if err != nil {
			h.t.Fatal(err)
		}
		h.restart()
		h.expect("g", a(0, 0), fetched{offset: 7, epoch: -1, metadata: wirestring.Truncate(long)})
	})
}
