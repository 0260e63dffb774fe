package convert

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// An only replica stays the leader while its log is offline, because it still serves the uploaded records, and because
// the operator may put its files back. An operator's unclean election first assigns the replica to kafka.LostDirectory.
// The broker then sets the files aside, and the election continues as for a lost disk.

// askTimeout limits the wait for a broker's log ends.
const askTimeout = 5 * time.Second

// LogEnd is the end of a replica's log.
type LogEnd struct {
	Offset  int64
	Epoch   kafka.LeaderEpoch // of the last record; kafka.NoLeaderEpoch if that is unknown
	Offline bool              // the log cannot be used, although its log directory can
}

// logEnds asks each broker once where its logs end.
type logEnds struct {
	ask    func(context.Context, kafka.BrokerID) (map[kafka.TopicPartition]LogEnd, error)
	ends   map[kafka.BrokerID]map[kafka.TopicPartition]LogEnd
	errors map[kafka.BrokerID]error
}

func (c *Cluster) newLogEnds() *logEnds {
	return &logEnds{
		ask: c.LogEnds, ends: map[kafka.BrokerID]map[kafka.TopicPartition]LogEnd{}, errors: map[kafka.BrokerID]error{},
	}
}

// of returns the zero value if the broker has no such log.
func (l *logEnds) of(ctx context.Context, broker kafka.BrokerID, tp kafka.TopicPartition) (LogEnd, error) {
	if _, asked := l.ends[broker]; !asked {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		l.ends[broker], l.errors[broker] = l.ask(ctx, broker)
	}
	return l.ends[broker][tp], l.errors[broker]
}

// MayReplace reports whether an election could replace a partition's log if that is offline: the partition has a
// backup, and is led by its only replica.
func (e *Elections) MayReplace(img *image.Image, id kafka.TopicIDPartition) bool {
	p, found := img.PartitionByID(id)
	topic, _ := img.TopicInfoByID(id.ID)
	return found && len(p.Replicas) == 1 && p.Leader != kafka.NoBroker && e.covers(img, topic)
}

// GiveUpOffline returns the changes that take the leadership from the wanted partitions whose only log is offline. A
// log comes online only with a restart of its broker, which makes its change outdated.
func (e *Elections) GiveUpOffline(ctx context.Context, c *Cluster, img *image.Image, wanted []kafka.TopicIDPartition) (
	changes []command.PartitionChange,
) {
	logs := c.newLogEnds()
	for _, id := range wanted {
		if !e.MayReplace(img, id) {
			continue
		}
		p, _ := img.PartitionByID(id)
		topic, _ := img.TopicInfoByID(id.ID)
		if end, _ := logs.of(ctx, p.Leader, kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}); end.Offline {
			changes = append(changes, command.PartitionChange{
				Partition: id, PartitionEpoch: p.PartitionEpoch, Leader: kafka.NoBroker, LeaderEpoch: p.Epoch + 1, ISR: p.ISR,
				Directories: []kafka.UUID{kafka.LostDirectory()},
			})
		}
	}
	for _, err := range logs.errors {
		if err != nil {
			c.Logger.Warn("failed to find offline logs before an unclean election", "err", err)
		}
	}
	return changes
}
