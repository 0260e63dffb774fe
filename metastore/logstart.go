package metastore

import (
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// recordLogStart stores a partition's log start offset. It adds nothing to the delta, because the offset is only needed
// when a broker becomes the partition's leader.
func (t *transition) recordLogStart(cmd command.RecordLogStart) error {
	before, err := t.leads(cmd.Partition, cmd.LeaderEpoch)
	if err != nil || cmd.Start <= 0 || before.Deleted.Epoch == cmd.LeaderEpoch && cmd.Start <= before.Deleted.Offset {
		return err
	}
	next := *before
	next.Deleted = image.Deletion{Offset: cmd.Start, Epoch: cmd.LeaderEpoch}
	t.batch.Set(state.SpaceMetadata, partitionKey(keyPartition, cmd.Partition), encodePartition(&next))
	t.image = t.image.WithChanged(cmd.Partition.ID, map[int32]*image.Partition{cmd.Partition.Partition: &next})
	return nil
}
