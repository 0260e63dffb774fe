package group

import (
	"time"

	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/share"
)

// Config holds the broker's group settings.
type Config struct {
	Classic  classic.Settings
	Consumer consumer.Settings
	Share    share.Settings

	CommitTimeout          time.Duration // offsets.commit.timeout.ms: how long a request waits for its records to commit
	MaxMetadataLength      int           // offset.metadata.max.bytes; counted in UTF-16 units, as Java does
	OffsetsRetention       time.Duration // offsets.retention.minutes
	RetentionCheckInterval time.Duration // offsets.retention.check.interval.ms
}
