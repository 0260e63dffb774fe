package rewrite

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// CleanedIn returns the compaction progress of the remote segments, or false if the tier state records none.
func CleanedIn(tier *image.TierState) (storage.Cleaned, bool) {
	if tier == nil || tier.Cleaned == (image.Cleaned{}) {
		return storage.Cleaned{}, false
	}
	noted := tier.Cleaned
	return storage.Cleaned{
		Offset: max(noted.Offset, tier.Start),
		Left:   storage.Leftovers{FirstDue: noted.FirstDue, LastDue: noted.LastDue, Held: noted.Held},
	}, true
}

// CleanedToMetadata converts compaction progress to its metadata form.
func CleanedToMetadata(cleaned storage.Cleaned) command.Cleaned {
	return command.Cleaned{
		Offset: cleaned.Offset, FirstDue: cleaned.Left.FirstDue, LastDue: cleaned.Left.LastDue, Held: cleaned.Left.Held,
	}
}

// SetCleaned records the compaction progress in the metadata, for the partition's next leader.
func (l *Log) SetCleaned(cleaned storage.Cleaned) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_, err := l.options.Metadata.Propose(ctx, command.TierCleaned{
		Partition: l.tp, LeaderEpoch: l.epoch, Cleaned: CleanedToMetadata(cleaned),
	})
	return classifyError(err)
}
