package node

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/verify"
)

// Inspector exposes the internals of a running node to the tests of this module. Package firn does not export it.
type Inspector struct{ node *Node }

// Inspect returns an Inspector for a started node.
func Inspect(n *Node) Inspector { return Inspector{n} }

// Propose commits a metadata command directly, so that a test can create state that no request could.
func (i Inspector) Propose(ctx context.Context, c command.Command) (any, error) {
	return i.node.base.Meta.Propose(ctx, c)
}

// Image is the metadata with every command that the node has applied. Its replicas may not reflect it yet.
func (i Inspector) Image() *image.Image { return i.node.base.Meta.Latest() }

// Watch calls observe with the current image, and then with each change as it is applied. observe must not block.
func (i Inspector) Watch(observe func(*image.Image, image.Delta)) {
	metastore.ControllerView{Store: i.node.base.Meta}.Watch(observe)
}

// Items returns the tier state of a partition and the top level of its manifest.
func (i Inspector) Items(id kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	return i.node.base.Meta.Items(id)
}

// Hidden returns the component that the HTTP routes for undo use to bring hidden records back, or to drop them.
func (i Inspector) Hidden() *hidden.Records { return i.node.partitions.reports.hidden }

// Verifier returns the component that verifies the bucket.
func (i Inspector) Verifier() *verify.Verifier { return i.node.history.verifier }

// CollectWithoutCheckpoint triggers garbage collection without waiting for a checkpoint, like `firn tier gc --now
// --without-checkpoint`. Call it on the controller.
func (i Inspector) CollectWithoutCheckpoint() { i.node.history.tier.CollectWithoutCheckpoint() }

// Reserved lists the upload ids that are reserved for a partition.
func (i Inspector) Reserved(id kafka.TopicIDPartition) ([]kafka.UUID, error) {
	return i.node.base.Meta.Reserved(id)
}

// Garbage lists the objects that wait for deletion from the bucket.
func (i Inspector) Garbage() ([]command.Garbage, error) { return i.node.base.Meta.Garbage() }

// GarbageFrom yields the objects that await deletion, starting at first.
func (i Inspector) GarbageFrom(first command.CollectedObject) iter.Seq2[command.Garbage, error] {
	return i.node.base.Meta.GarbageFrom(first)
}

// DeletedTopics lists the deleted topics that may still have objects in the bucket.
func (i Inspector) DeletedTopics() ([]command.DeletedTopic, error) {
	return i.node.base.Meta.DeletedTopics()
}

// Health returns the node's response to GET /api/v1/health for a fully authorized caller.
func (i Inspector) Health(ctx context.Context) view.Health {
	all := func(string) bool { return true }
	return i.node.partitions.reports.health.Health(ctx, all, all)
}

// Replicas returns the node's replicas, ordered by topic name and partition.
func (i Inspector) Replicas() []Replica {
	partitions := i.node.partitions.replicas.Partitions()
	replicas := make([]Replica, len(partitions))
	for at, p := range partitions {
		replicas[at] = inspectReplica(p)
	}
	slices.SortFunc(replicas, func(a, b Replica) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.ID.Partition, b.ID.Partition))
	})
	return replicas
}

// Replica returns the node's replica of a partition, if it has one.
func (i Inspector) Replica(id kafka.TopicIDPartition) (Replica, bool) {
	p, err := i.node.partitions.replicas.PartitionByID(id)
	if err != nil {
		return Replica{}, false
	}
	return inspectReplica(p), true
}

// Replica is the state of one replica. Its fields are a snapshot, taken without waiting for the log's locks or the
// disk. Its methods read the live log, and must not be called if Err is set.
type Replica struct {
	Topic string
	ID    kafka.TopicIDPartition
	// Leader and LeaderEpoch are the values that the replica currently uses, which may lag behind the metadata.
	Leader      kafka.BrokerID
	LeaderEpoch kafka.LeaderEpoch
	// Config is the topic configuration that the replica currently uses.
	Config *settings.TopicConfig
	// Err says why the replica has no usable log. The offsets are 0 then.
	Err error

	LogStart, LocalStart, LastStable, HighWatermark, Flushed, End int64

	partition *replica.Partition
	log       *storage.Log
}

func inspectReplica(p *replica.Partition) Replica {
	r := Replica{Topic: p.TopicPartition().Topic, ID: p.ID(), Leader: p.Leader(), LeaderEpoch: p.LeaderEpoch()}
	r.Config = p.Config()
	log, err := p.Log()
	if err == nil {
		err = log.Err()
	}
	r.Err = err
	if err == nil {
		r.partition, r.log = p, log
		r.LogStart, r.LocalStart, r.LastStable = log.LogStartOffset(), log.LocalLogStartOffset(), log.LastStableOffset()
		r.HighWatermark, r.Flushed, r.End = log.HighWatermark(), log.FlushedOffset(), log.EndOffset()
	}
	return r
}

// Followers returns the lag of each follower. It returns nil if this replica is not the leader, or if the follower
// state stays locked, as when a disk hangs.
func (r Replica) Followers() []replica.FollowerLag { return r.partition.FollowerLags() }

// Epochs returns where each leader epoch starts.
func (r Replica) Epochs() epochs.History { return slices.Clone(r.log.Epochs()) }

// EpochAt returns the leader epoch of the record at an offset.
func (r Replica) EpochAt(offset int64) kafka.LeaderEpoch { return r.log.EpochAt(offset) }

// AwaitsEpochs reports whether the log has yet to load the leader epochs of its oldest offsets from the bucket.
func (r Replica) AwaitsEpochs() bool { return r.log.AwaitsEpochs() || r.log.AwaitsRecall() }

// Producers returns the producer state, ordered by producer id.
func (r Replica) Producers() []storage.ProducerInfo { return r.log.Producers() }

// LastRecordsOfProducers returns the last write of each known producer, by producer id.
func (r Replica) LastRecordsOfProducers() map[int64]storage.LastRecord {
	return r.log.LastRecordsOfProducers()
}

// Segments returns the local segments, oldest first.
func (r Replica) Segments() []storage.SegmentInfo { return r.log.Segments() }

// Aborted returns the aborted transactions that overlap [start, end) of the local log.
func (r Replica) Aborted(start, end int64) ([]storage.AbortedTransaction, error) {
	return r.log.AbortedTransactions(start, end)
}

// Batches returns the batches of the local log from the one that contains start, up to end.
func (r Replica) Batches(start, end int64) ([]byte, error) {
	const step = 1 << 20
	var batches []byte
	for start < end {
		read, err := r.log.Read(storage.ReadRequest{Offset: start, MaxBytes: step, AtLeastOne: true, UpTo: end})
		if err != nil || read.Size == 0 {
			return batches, err
		}
		batches = append(batches, make([]byte, read.Size)...)
		_, err = read.Region.ReadAt(batches[len(batches)-read.Size:], 0)
		read.Region.Release()
		if err != nil {
			return nil, err
		}
		start = read.NextOffset
	}
	return batches, nil
}

// CurrentLogStart returns the log start offset as it is now, or as it was when the log was deleted.
func (r Replica) CurrentLogStart() int64 { return r.log.LogStartOffset() }
