package rewrite

import (
	"context"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// CleanedIn is how far the metadata says that what is remote is cleaned; false where it says nothing.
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

// Noted is what the metadata is to say.
func Noted(cleaned storage.Cleaned) command.Cleaned {
	return command.Cleaned{
		Offset: cleaned.Offset, FirstDue: cleaned.Left.FirstDue, LastDue: cleaned.Left.LastDue, Held: cleaned.Left.Held,
	}
}

// KeepsCleaned reports whether the metadata can hold how far logs are cleaned. At level 0 it cannot, as it stores
// what the first release reads.
func KeepsCleaned(img *image.Image) bool { return img.FeatureLevel(command.Feature) > 0 }

// SetCleaned has the metadata say how far the log is cleaned, for whoever leads the partition next.
func (l *Log) SetCleaned(cleaned storage.Cleaned) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	_, err := l.options.Metadata.Propose(ctx, command.TierCleaned{
		Partition: l.tp, LeaderEpoch: l.epoch, Cleaned: Noted(cleaned),
	})
	return told(err)
}
