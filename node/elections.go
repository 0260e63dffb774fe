package node

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cluster/rebalance"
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

// elections connects that queue to the running node. It implements api.BackedUpElections.
type elections struct {
	*convert.Elections
	base    *base.Base
	cluster *convert.Cluster
}

func connectElections(b *base.Base, h *history, p *partitions) *elections {
	p.coordinators.Serve()
	e := &elections{Elections: p.membership.elections, base: b}
	waitingRPC.Serve(b.Meta, func(context.Context, bool) (waitingElections, error) { return e.Waiting(), nil })
	e.cluster = &convert.Cluster{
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
		Commit: h.tier.CommitScratch, LeftToBroker: e.leftToBroker,
		LogEnds: func(ctx context.Context, broker kafka.BrokerID) (map[kafka.TopicPartition]convert.LogEnd, error) {
			told, err := rebalance.LogEnds(ctx, p.questions, broker)
			ends := make(map[kafka.TopicPartition]convert.LogEnd, len(told))
			for tp, end := range told {
				ends[tp] = convert.LogEnd(end)
			}
			return ends, err
		},
		Elect: func(img *image.Image, wanted []kafka.TopicIDPartition) []command.PartitionChange {
			if img.Alone() {
				return controller.OfflineLogs(nil).ElectBackedUp(img, wanted)
			}
			return placement{quorum: b.Meta, logger: b.Logger}.ElectUnclean(img, wanted)
		},
	}
	return e
}

func (e *elections) run(ctx context.Context) error { return e.Run(ctx, e.cluster) }

// GiveUpOffline implements api.BackedUpElections.
func (e *elections) GiveUpOffline(ctx context.Context, img *image.Image, wanted []kafka.TopicIDPartition) error {
	changes := e.Elections.GiveUpOffline(ctx, e.cluster, img, wanted)
	if len(changes) == 0 {
		return nil
	}
	e.base.Logger.Warn("giving up offline logs for an unclean election", "partitions", len(changes))
	_, err := e.base.Meta.Propose(ctx, command.ChangePartitions{Changes: changes})
	return err
}

// report adds this node's elections to its health report, and the offline logs that an election could replace.
func (e *elections) report(report *health.Report, replicas *replica.Manager) {
	img := e.base.Meta.Image()
	waiting, finished := e.Status()
	if !e.leftToBroker(img) {
		report.Converting = electionTroubles(waiting)
	}
	report.Converted = electionTroubles(finished)
	for _, one := range finished {
		report.ConvertedPartitions = append(report.ConvertedPartitions, one.Partition.String())
	}
	if len(report.Offline) == 0 {
		return
	}
	for _, p := range replicas.Partitions() {
		if p.LogIsOffline() && e.MayReplace(img, p.ID()) {
			report.Replaceable = append(report.Replaceable, p.TopicPartition().Topic)
		}
	}
	report.Replaceable = slices.Compact(slices.Sorted(slices.Values(report.Replaceable)))
}

func electionTroubles(list []convert.Election) (all []health.Trouble) {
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
