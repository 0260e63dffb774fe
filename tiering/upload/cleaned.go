package upload

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/rewrite"
)

// handOver moves the compaction progress of the remote segments from the local log, where a node at feature level 0
// stored it, to the metadata, where the next leader can find it.
func (t *Task) handOver(ctx context.Context, log *storage.Log, tier image.TierState) (image.TierState, error) {
	noted := log.Cleaned(storage.RemoteCopy)
	if noted.Offset <= log.LogStartOffset() {
		return tier, nil
	}
	if _, known := rewrite.CleanedIn(&tier); !known {
		noted.Offset = min(noted.Offset, tier.End)
		var err error
		if tier, err = t.propose(ctx, command.TierCleaned{
			Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, Cleaned: rewrite.CleanedToMetadata(noted),
		}); err != nil {
			return tier, err
		}
	}
	return tier, log.ForgetCleaned(storage.RemoteCopy)
}
