package wire

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// corruptTag is a firn-specific tagged field in a partition of a follower's Fetch request. It has no content: its
// presence means that the follower cannot serve all of its records. Brokers that do not know the field ignore it.
const corruptTag = 10_003

// SetCorrupt tags a partition of a Fetch request to tell the leader that the follower's log is corrupt.
func SetCorrupt(tags *kmsg.Tags) { tags.Set(corruptTag, nil) }

// Corrupt reports whether a partition of a Fetch request was tagged by SetCorrupt.
func Corrupt(tags *kmsg.Tags) bool {
	_, found := kafka.LookUpTag(tags, corruptTag)
	return found
}
