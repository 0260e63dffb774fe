package node

import (
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/upkeep"
	"github.com/firnlog/firn/retention"
)

func newEvictor(b *base.Base, h *history, p *partitions) *retention.Evictor {
	uploads := upkeep.Uploads{Partitions: p.upkeep, Brokers: p.questions, EndLag: h.tier.Hurry, EndWait: h.points.Hurry}
	uploads.Serve()
	options := retention.EvictorOptions{
		Logger: b.Logger, Registerer: b.Registerer, ReserveBytes: b.Config.Log.ReserveBytes,
		Cache: upkeep.Cache{
			Partitions: p.upkeep, UnsuspectedEnd: h.tier.Tracker().UnsuspectedEnd, Unconfirmed: h.tier.Tracker().Unconfirmed,
			Ready: func() bool { return h.guard.Owns() && p.membership.member.RegisteredIn(b.Meta.Image()) },
		},
		WaitingCopies: b.Logs.WaitingCopies, Hurry: uploads.Hurry,
		FreeBytes: func(dir string) (int64, error) {
			space, err := b.FS.Space(dir)
			return space.FreeBytes, err
		},
	}
	if b.Config.Tier.Eviction {
		for _, dir := range b.Logs.Directories() {
			options.Directories = append(options.Directories, dir.Path)
		}
	}
	return retention.NewEvictor(options)
}

// diskShort returns a function that reports whether a log directory is low on space: less than twice the reserve, or
// less than a tenth of the disk, is free.
func diskShort(b *base.Base) func(dir string) bool {
	return func(dir string) bool {
		space, err := b.FS.Space(dir)
		return err == nil && space.FreeBytes < max(2*b.Config.Log.ReserveBytes, space.TotalBytes/10)
	}
}
