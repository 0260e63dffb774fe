package api

import (
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/tagged"
)

// followersOf returns the lag of a partition's followers for ListOffsets.
func followersOf(p *replica.Partition) (followers []tagged.Follower) {
	for _, lag := range p.FollowerLags() {
		follower := tagged.Follower{
			Broker: int32(lag.Follower), EndOffset: lag.EndOffset, Records: lag.Records, Millis: -1,
		}
		if lag.Time >= 0 {
			follower.Millis = lag.Time.Milliseconds()
		}
		followers = append(followers, follower)
	}
	return followers
}
