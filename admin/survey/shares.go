package survey

import (
	"context"
	"maps"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/sharestate"
)

// sharesRPC returns what a broker knows about a share group's progress. The request is the group's name.
const sharesRPC = rpc.Method[string, Share](rpc.SurveyShares)

// Holding describes a share group's in-flight records in one partition, as tracked by its leader. It is the wire form
// of share.Holding.
type Holding struct {
	Partition    kafka.TopicPartition
	OldestOffset int64
	OldestCount  int16
	Members      map[string]int64
}

// ShareStates holds a share group's persisted delivery state, by partition.
type ShareStates map[kafka.TopicPartition]sharestate.State

// Share is the progress of a share group.
type Share struct {
	States   ShareStates                      // persisted delivery state, from the group's coordinator
	Holdings map[kafka.TopicPartition]Holding // in-flight records, from the leaders that have the share partition open
}

func newShare() Share { return Share{ShareStates{}, map[kafka.TopicPartition]Holding{}} }

func (b *Broker) share(_ context.Context, group string) (Share, error) {
	share := newShare()
	states, err := b.options.Groups.ShareStates(group)
	if err != nil && kafka.CodeOf(err) != kafka.NotCoordinator {
		return share, err
	}
	for _, one := range states {
		share.States[one.TopicPartition] = *one.Share
	}
	for _, one := range b.options.Shares.Holdings(group) {
		share.Holdings[one.Partition] = Holding(one)
	}
	return share, nil
}

// Share collects the progress of a share group from all brokers.
func (l *Look) Share(ctx context.Context, group string) Share {
	all := newShare()
	for _, part := range callAll(ctx, l, sharesRPC, group) {
		maps.Copy(all.States, part.States)
		maps.Copy(all.Holdings, part.Holdings)
	}
	return all
}

// Lag returns the group's lag in a partition, given its committed offset there, or -1 if unknown. For a share group,
// records that it has already finished do not count.
func (g *Group) Lag(at Place, log *Log) int64 {
	if state, found := g.Shares[kafka.TopicPartition{Topic: at.Topic, Partition: at.Partition}]; found && log.End >= 0 {
		return state.Lag(log.Start, log.End)
	}
	return log.Lag(at.Offset)
}
