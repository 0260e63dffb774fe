package cli

import (
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The API key of ListOffsets, and the versions that introduced the local log start offset (KIP-405) and the last tiered
// offset (KIP-1005). Older brokers would treat the special values -4 and -5 as timestamps.
const (
	listOffsetsKey         = 2
	LocalStartSinceVersion = 8
	LastTieredSinceVersion = 9
)

// ListedOffsets holds the results of one ListOffsets query. Partitions may be missing, and are then shown as unknown.
type ListedOffsets kadm.ListedOffsets

// Of returns one partition's offset, or nil if the broker returned an error or no offset for it.
func (l ListedOffsets) Of(topic string, partition int32) *int64 {
	listed, ok := l[topic][partition]
	if !ok || listed.Err != nil || listed.Offset < 0 {
		return nil
	}
	offset := listed.Offset
	return &offset
}

// TopicOffsets holds the start, end and tiered storage offsets of partitions.
type TopicOffsets struct {
	Start, End, LocalStart, LastTiered ListedOffsets
}

// ListTopicOffsets lists every kind of offset in TopicOffsets that the cluster supports.
func ListTopicOffsets(client *Session, topics []string) TopicOffsets {
	offsets := ListStartsAndEnds(client, topics)
	version := client.listOffsetsVersion()
	if version >= LocalStartSinceVersion {
		local, _ := client.Admin.ListLocalLogStartOffsets(client.Ctx, topics...)
		offsets.LocalStart = ListedOffsets(local)
	}
	if version >= LastTieredSinceVersion {
		tiered, _ := client.Admin.ListLatestRemoteOffsets(client.Ctx, topics...)
		offsets.LastTiered = ListedOffsets(tiered)
	}
	return offsets
}

// ListStartsAndEnds is like ListTopicOffsets, but lists only the log start offsets and end offsets.
func ListStartsAndEnds(client *Session, topics []string) TopicOffsets {
	// Errors are ignored: partial results are used, and missing offsets are shown as unknown.
	start, _ := client.Admin.ListStartOffsets(client.Ctx, topics...)
	var end kadm.ListedOffsets
	_ = client.Retry(func() (err error) { // retry while a new leader catches up, but not for an offline partition
		end, _ = client.Admin.ListEndOffsets(client.Ctx, topics...)
		end.Each(func(listed kadm.ListedOffset) {
			if errors.Is(listed.Err, kerr.OffsetNotAvailable) {
				err = listed.Err
			}
		})
		return err
	})
	return TopicOffsets{Start: ListedOffsets(start), End: ListedOffsets(end)}
}

// listOffsetsVersion returns the highest ListOffsets version, up to LastTieredSinceVersion, that all responding brokers
// support. It returns 0 if none responds.
func (s *Session) listOffsetsVersion() int16 {
	brokers, err := s.Admin.ApiVersions(s.Ctx)
	maps.DeleteFunc(brokers, func(_ int32, broker kadm.BrokerApiVersions) bool { return broker.Err != nil })
	if err != nil || len(brokers) == 0 {
		return 0
	}
	lowest := int16(LastTieredSinceVersion)
	for _, broker := range brokers {
		highest, ok := broker.KeyMaxVersion(listOffsetsKey)
		if !ok {
			return 0
		}
		lowest = min(lowest, highest)
	}
	return lowest
}
