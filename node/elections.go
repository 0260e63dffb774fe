package node

import (
	"context"
	"path"
	"strings"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/convert"
	"github.com/firnlog/firn/tiering/restore"
)

// newElections returns the queue for the unclean elections of partitions with a continuous backup.
func newElections(b *base.Base) *convert.Elections {
	return convert.NewElections(func(img *image.Image, topic image.TopicInfo) bool {
		interval, _ := backupInterval(b, img)
		return interval > 0 && b.Live().Tier.Enabled && backup.HasRecordsOf(topic, b.Layers(img))
	})
}

func runElections(ctx context.Context, b *base.Base, h *history, p *partitions) error {
	return p.membership.elections.Run(ctx, &convert.Cluster{
		Logger: b.Logger, Metadata: b.Meta, Bucket: h.bucket, Layers: b.Layers, MayWrite: h.guard.Allow,
		FS: b.FS, Dir: path.Join(TemporaryDir(&b.Config), "backup"),
		OpenStore: func() (storage.Store, func() error, error) {
			db, err := OpenScratchState()
			if err != nil {
				return nil, nil, err
			}
			return db.Space(state.SpaceStorage), db.Close, nil
		},
		Recall: restore.Recall(h.bucket, h.tier.Manifests()), Decided: p.coordinators.Decided,
		Commit: h.tier.CommitScratch,
		Elect: func(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
			if img.Alone() {
				return controller.OfflineLogs(nil).ElectBackedUp(img, wanted)
			}
			return placement{quorum: b.Meta, logger: b.Logger}.ElectUnclean(img, wanted)
		},
	})
}

// electionsHealth returns a function that describes this node's elections for its health report.
func electionsHealth(elections *convert.Elections) func() (waiting, finished []health.Trouble) {
	troubles := func(list []convert.Election) (all []health.Trouble) {
		for _, one := range list {
			if n := len(all); len(one.Guesses) > 0 {
				all = append(all, health.Trouble{
					Name: one.Partition.Topic, Count: 1, Amount: int64(len(one.Guesses)),
					Reason: one.Text + "; aborted with an unknown outcome: " + strings.Join(one.Guesses, ", "),
				})
			} else if n > 0 && all[n-1].Name == one.Partition.Topic {
				all[n-1].Count++
			} else {
				all = append(all, health.Trouble{Name: one.Partition.Topic, Count: 1, Reason: one.Text})
			}
		}
		return all
	}
	return func() ([]health.Trouble, []health.Trouble) {
		waiting, finished := elections.Status()
		return troubles(waiting), troubles(finished)
	}
}
