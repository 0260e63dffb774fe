package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// epochStartsTag is a firn-specific tagged field in a Fetch response, with which the leader of a compacted partition
// tells a follower where leader epochs start. It holds pairs of epoch (int32) and start offset (int64).
const (
	epochStartsTag = 10_001
	epochStartSize = 4 + 8
)

func (e *fetchEncoder) epochStarts(starts epochs.History) {
	e.tag(epochStartsTag, len(starts)*epochStartSize)
	for _, start := range starts {
		e.int32(int32(start.Epoch))
		e.int64(start.StartOffset)
	}
}

// EpochStarts returns the leader epoch start offsets in a partition of a Fetch response, or nil if it has none.
func EpochStarts(tags *kmsg.Tags) (starts epochs.History) {
	for value := kafka.Tagged(tags, epochStartsTag); len(value) >= epochStartSize; value = value[epochStartSize:] {
		starts = append(starts, epochs.Start{
			Epoch: kafka.LeaderEpoch(binary.BigEndian.Uint32(value)), StartOffset: int64(binary.BigEndian.Uint64(value[4:])),
		})
	}
	return starts
}
