package coordination

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// CheckLoaded implements backup.Coordinators.
func (c *Coordinators) CheckLoaded(tp kafka.TopicPartition, epoch kafka.LeaderEpoch) error {
	runtime := c.Groups.Runtime()
	if tp.Topic == kafka.TransactionStateTopic {
		runtime = c.Transactions.Runtime()
	}
	_, err := runtime.Led(tp.Partition, epoch)
	return err
}

// Snapshot implements backup.Coordinators.
func (c *Coordinators) Snapshot(partition int32, epoch kafka.LeaderEpoch) ([]byte, int64, kafka.LeaderEpoch, error) {
	var snapshot coordinator.Snapshot
	shard, err := c.Groups.Runtime().Led(partition, epoch)
	if err == nil {
		snapshot, err = shard.Snapshot()
	}
	if err == nil { // check again: leadership may have changed, or a reload may have begun, during the snapshot
		_, err = c.Groups.Runtime().Led(partition, epoch)
	}
	return snapshot.Data, snapshot.End, snapshot.Epoch, err
}

// Committing implements backup.Coordinators.
func (c *Coordinators) Committing(partition int32, epoch kafka.LeaderEpoch, highWatermark int64) (
	all []backup.Producer, err error,
) {
	producers, err := c.Transactions.Committing(partition, epoch, highWatermark)
	for _, p := range producers {
		all = append(all, backup.Producer{ID: p.ID, Epoch: p.Epoch})
	}
	return all, err
}

// Replay rebuilds committed offsets from a backup of __consumer_offsets, and keeps the coordinator state in a private
// database. It implements restore.Replay.
type Replay struct {
	*state.DB
	journals map[int32]*coordinator.Replay
}

// NewReplay returns a Replay that owns db. Closing the Replay closes db.
func NewReplay(db *state.DB) *Replay {
	return &Replay{DB: db, journals: map[int32]*coordinator.Replay{}}
}

// Start implements restore.Replay.
func (r *Replay) Start(partition int32, snapshot []byte) (err error) {
	r.journals[partition], err = coordinator.NewReplay(store{r.Space(state.SpaceCoordinator)}, partition, snapshot)
	return err
}

// Apply implements restore.Replay.
func (r *Replay) Apply(partition int32, batches []byte) error {
	return r.journals[partition].Apply(batches)
}

// Groups implements restore.Replay.
func (r *Replay) Groups(partition int32, committing []backup.Producer, caps []backup.Cap,
) ([]checkpoint.Group, error) {
	if err := r.commit(partition, committing); err != nil {
		return nil, err
	}
	ends := make(map[string]group.Ends, len(caps))
	for _, one := range caps {
		ends[one.Topic] = group.Ends(one)
	}
	offsets, err := group.Replayed(r.journals[partition], ends)
	slices.SortStableFunc(offsets, func(a, b group.Committed) int { return cmp.Compare(a.Group, b.Group) })
	return byGroup(offsets), err
}

// Commits implements backup.Commits for a Replay that is still empty.
func (r *Replay) Commits(snapshot, batches []byte, committing []backup.Producer, visit func(key, value []byte) error,
) error {
	const partition = 0 // any
	if err := r.Start(partition, snapshot); err != nil {
		return err
	}
	if err := r.Apply(partition, batches); err != nil {
		return err
	}
	if err := r.commit(partition, committing); err != nil {
		return err
	}
	return group.ReplayedCommits(r.journals[partition], visit)
}

func (r *Replay) commit(partition int32, committing []backup.Producer) error {
	for _, producer := range committing {
		if err := r.journals[partition].Commit(producer.ID); err != nil {
			return err
		}
	}
	return nil
}
