package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// Compaction shows what the log cleaners of the cluster do.
type Compaction struct {
	Cleaner *compaction.Cleaner // of this broker
	Brokers rpc.Brokers
}

var _ admin.Compaction = Compaction{}

// CompactionRPC returns or starts the compaction of a broker's replicas of a topic.
const CompactionRPC = rpc.Method[CompactionWish, map[int32]ReplicaCompaction](rpc.Compaction)

// compactionPatience has room for a leader that reads manifests from the bucket, and, three times, for a request of
// the command line.
const compactionPatience = 6 * time.Second

// CompactionWish is the request of CompactionRPC.
type CompactionWish struct {
	Topic      string
	Partitions []int32
	Begin      bool // a pass
}

// ReplicaCompaction is the answer for one partition.
type ReplicaCompaction struct {
	Status  view.PartitionCompaction
	Refusal string // why the cleaner does not look after it

	silence error // why the broker has not answered
}

// replicaAnswers are those of brokers, by partition.
type replicaAnswers map[kafka.BrokerID]map[int32]ReplicaCompaction

// Compact implements admin.Compaction. None is begun if a leader cannot begin. A follower that cannot cleans its log
// in its own time.
func (c Compaction) Compact(ctx context.Context, topic *image.Topic, partitions []int32) error {
	for _, begin := range []bool{false, true} {
		answers := c.ask(ctx, topic, CompactionWish{Partitions: partitions, Begin: begin})
		for _, partition := range partitions {
			switch told := answers.ofLeader(topic, partition); {
			case told.silence != nil:
				return noLeaderError{fmt.Errorf("partition %d of topic %s: %w", partition, topic.Name, told.silence)}
			case told.Refusal != "":
				return errors.New(told.Refusal)
			}
		}
	}
	return nil
}

// noLeaderError is kafka.LeaderNotAvailable without Kafka's words for it, which speak of an election.
type noLeaderError struct{ error }

func (noLeaderError) Unwrap() error { return kafka.LeaderNotAvailable }

// Status implements admin.Compaction.
func (c Compaction) Status(ctx context.Context, topic *image.Topic, partitions []int32) (
	[]view.PartitionCompaction, error,
) {
	answers := c.ask(ctx, topic, CompactionWish{Partitions: partitions})
	shown := make([]view.PartitionCompaction, len(partitions))
	for i, partition := range partitions {
		told, all := answers.ofLeader(topic, partition), &shown[i]
		if told.Refusal != "" {
			return nil, errors.New(told.Refusal)
		}
		if *all = told.Status; told.silence != nil {
			*all = view.PartitionCompaction{Partition: partition, Unknown: told.silence.Error(), LastPassAt: -1}
		}
		for _, broker := range topic.Partitions[partition].Replicas {
			one := answers[broker][partition].Status
			all.Waiting, all.Running = all.Waiting || one.Waiting, all.Running || one.Running
			all.SetAside = cmp.Or(all.SetAside, onBroker(broker, one.SetAside))
			all.BrokenOff = cmp.Or(all.BrokenOff, onBroker(broker, one.BrokenOff))
		}
	}
	return shown, nil
}

func onBroker(broker kafka.BrokerID, reason string) string {
	if reason == "" {
		return ""
	}
	return fmt.Sprintf("on broker %d: %s", broker, reason)
}

func (a replicaAnswers) ofLeader(topic *image.Topic, partition int32) ReplicaCompaction {
	leader := topic.Partitions[partition].Leader
	told := a[leader][partition]
	switch {
	case leader == kafka.NoBroker:
		told.silence = errors.New("it has no leader; `firn cluster health` says why")
	case errors.Is(told.silence, rpc.ErrUnsupported):
		told.silence = fmt.Errorf("its leader, broker %d, runs an older release; ask that broker itself, with --http "+
			"HOST:PORT and -p", leader)
	}
	return told
}

// ask asks each broker about those of the partitions of which it has a replica.
func (c Compaction) ask(ctx context.Context, topic *image.Topic, wish CompactionWish) replicaAnswers {
	held := map[kafka.BrokerID][]int32{}
	for _, partition := range wish.Partitions {
		for _, broker := range topic.Partitions[partition].Replicas {
			held[broker] = append(held[broker], partition)
		}
	}
	requests := map[kafka.BrokerID]CompactionWish{}
	for broker, partitions := range held {
		requests[broker] = CompactionWish{Topic: topic.Name, Partitions: partitions, Begin: wish.Begin}
	}
	ctx, cancel := context.WithTimeout(ctx, compactionPatience)
	defer cancel()
	answers := replicaAnswers{}
	for _, answer := range CompactionRPC.CallEach(ctx, c.Brokers, requests) {
		told, err := answer.Response, answer.Err
		if err != nil {
			told = map[int32]ReplicaCompaction{}
			for _, partition := range held[answer.Broker] {
				told[partition] = ReplicaCompaction{silence: err}
			}
		}
		answers[answer.Broker] = told
	}
	return answers
}

// Answer handles CompactionRPC.
func (c Compaction) Answer(_ context.Context, wish CompactionWish) (map[int32]ReplicaCompaction, error) {
	answer := map[int32]ReplicaCompaction{}
	for _, partition := range wish.Partitions {
		tp := kafka.TopicPartition{Topic: wish.Topic, Partition: partition}
		var told ReplicaCompaction
		var err error
		if wish.Begin {
			err = c.Cleaner.Compact(tp)
		} else {
			told.Status, err = c.ownStatus(tp)
		}
		if err != nil {
			told.Refusal = err.Error()
		}
		answer[partition] = told
	}
	return answer, nil
}

func (c Compaction) ownStatus(tp kafka.TopicPartition) (view.PartitionCompaction, error) {
	status, err := c.Cleaner.Status(tp)
	if err != nil {
		return view.PartitionCompaction{}, err
	}
	shown := view.PartitionCompaction{
		Partition: tp.Partition, Waiting: status.Waiting, Running: status.Running,
		Passes: status.Passes, LastPassAt: status.LastPassAt,
		DirtyRatio: status.DirtyRatio, DirtyBytes: status.DirtyBytes,
		StartOffset: status.Stats.StartOffset, EndOffset: status.Stats.EndOffset, TargetOffset: status.Stats.TargetOffset,
		BytesToRead: status.Stats.BytesToRead, BytesRead: status.Stats.MapBytesRead + status.Stats.BytesRead,
		BytesWritten: status.Stats.BytesWritten,
		RecordsRead:  status.Stats.RecordsRead, RecordsKept: status.Stats.RecordsKept,
	}
	if status.Failure != nil {
		shown.SetAside = status.Failure.Error()
	}
	if status.BrokenOff != nil {
		shown.BrokenOff = status.BrokenOff.Error()
	}
	return shown, nil
}
