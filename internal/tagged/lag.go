package tagged

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

const followerSize = 28 // bytes of an encoded Follower

// Follower describes a follower's replication lag, as measured by its leader.
type Follower struct {
	Broker    int32
	EndOffset int64 // the follower's log end offset; −1 if it has not fetched from this leader
	Records   int64
	Millis    int64 // time since the follower was last caught up; 0 if it is caught up now, and −1 if it never was
}

// AddFollowers puts the followers of a partition into a ListOffsets response.
func AddFollowers(partition *kmsg.ListOffsetsResponseTopicPartition, followers []Follower) {
	var value []byte
	for _, f := range followers {
		value = binary.BigEndian.AppendUint32(value, uint32(f.Broker))
		for _, number := range [...]int64{f.EndOffset, f.Records, f.Millis} {
			value = binary.BigEndian.AppendUint64(value, uint64(number))
		}
	}
	if value != nil {
		partition.UnknownTags.Set(tag, value)
	}
}

// FollowersIn returns the followers that AddFollowers put into a ListOffsets response.
func FollowersIn(partition *kmsg.ListOffsetsResponseTopicPartition) (followers []Follower) {
	for rest := kafka.Tagged(&partition.UnknownTags, tag); len(rest) >= followerSize; rest = rest[followerSize:] {
		followers = append(followers, Follower{
			Broker: int32(binary.BigEndian.Uint32(rest)), EndOffset: int64(binary.BigEndian.Uint64(rest[4:])),
			Records: int64(binary.BigEndian.Uint64(rest[12:])), Millis: int64(binary.BigEndian.Uint64(rest[20:])),
		})
	}
	return followers
}
