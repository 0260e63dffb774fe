package registration

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// testify reports this broker's log end offsets for the leaderless partitions in which it was last known to be in sync
// or eligible. The report is repeated with each heartbeat until they have a leader, because the controller may change.
func (m *Member) testify(ctx context.Context) error {
	if !m.witness.Swap(false) || m.options.LogEnd == nil {
		return nil
	}
	var ends []controller.LogEnd
	for topic := range m.options.Image().Topics() {
		for i, p := range topic.Partitions {
			if !controller.MustReportLogEnd(p, m.options.NodeID) {
				continue
			}
			m.witness.Store(true)
			tp := kafka.TopicPartition{Topic: topic.Name, Partition: int32(i)}
			if epoch, offset, found := m.options.LogEnd(tp); found {
				ends = append(ends, controller.LogEnd{
					Partition: kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, Epoch: epoch, Offset: offset,
				})
			}
		}
	}
	if len(ends) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.options.HeartbeatInterval)
	defer cancel()
	return m.options.Controller.Testify(ctx, m.options.NodeID, m.Epoch(), ends)
}

// becomesWitness reports whether a metadata change may require a broker to report its log end offset for a leaderless
// partition.
func becomesWitness(img *image.Image, delta *image.Delta, broker kafka.BrokerID) bool {
	if delta.Reset {
		return true
	}
	for _, tp := range delta.PartitionsChanged {
		if p, found := img.PartitionByID(tp); found && controller.MustReportLogEnd(p, broker) {
			return true
		}
	}
	return false
}

// Testify implements Controller.
func (l Link) Testify(ctx context.Context, broker kafka.BrokerID, epoch int64, ends []controller.LogEnd) error {
	question := binary.AppendVarint([]byte{requestVersion}, int64(broker))
	question = binary.AppendVarint(question, epoch)
	question = binary.AppendUvarint(question, uint64(len(ends)))
	for _, end := range ends {
		question = command.AppendPartition(question, end.Partition)
		question = binary.AppendVarint(question, int64(end.Epoch))
		question = binary.AppendVarint(question, end.Offset)
	}
	_, err := l.quorum.Ask(ctx, rpc.ReportLogEnds, question)
	return err
}

func (r *Registrar) serveLogEnds(ctx context.Context, _ kafka.BrokerID, question []byte) ([]byte, error) {
	type testimony struct {
		broker kafka.BrokerID
		epoch  int64
		ends   []controller.LogEnd
	}
	given, err := parseRequest(question, func(c *command.Cursor) testimony {
		const minBytes = 16 + 3 // the smallest encoded entry: a topic id and three one-byte varints
		given := testimony{broker: c.Broker(), epoch: c.Int64(), ends: make([]controller.LogEnd, c.Count(minBytes))}
		for i := range given.ends {
			given.ends[i] = controller.LogEnd{Partition: c.Partition(), Epoch: c.LeaderEpoch(), Offset: c.Int64()}
		}
		return given
	})
	if err != nil {
		return nil, err
	}
	return nil, r.Testify(ctx, given.broker, given.epoch, given.ends)
}

// Testify records the log end offsets that a broker reports for leaderless partitions, and elects leaders for the
// partitions that need no further reports.
func (r *Registrar) Testify(ctx context.Context, broker kafka.BrokerID, epoch int64, ends []controller.LogEnd) error {
	_, err := r.ask(ctx, broker, func(img *image.Image) (command.Command, error) {
		r.testimonies.Take(img, broker, epoch, ends, r.now())
		changes := r.testimonies.ElectWitnesses(img, r.sessions, r.now())
		if len(changes) == 0 {
			return nil, nil
		}
		r.options.Logger.Warn("elected the replica with the longest log after an unclean shutdown of the in-sync replicas",
			"partitions", len(changes))
		if absent := absentWitnesses(img, changes); len(absent) > 0 {
			r.options.Logger.Warn("elected leaders without comparing the logs of absent brokers: if the volumes of the "+
				"others were remounted, the last second of acknowledged records may be lost", "absent", absent)
		}
		return command.ChangePartitions{Changes: changes}, nil
	})
	return err
}

// absentWitnesses returns the brokers that the elections did not wait for: those that were last known to be in sync or
// eligible, but are not alive now.
func absentWitnesses(img *image.Image, elections []command.PartitionChange) (absent []kafka.BrokerID) {
	for i := range elections {
		for _, id := range elections[i].Witnesses {
			if _, alive := img.Alive(id); !alive && !slices.Contains(absent, id) {
				absent = append(absent, id)
			}
		}
	}
	return absent
}
