package node

import (
	"context"
	"log/slog"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/coordination"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore"
	planning "github.com/firnlog/firn/tiering/restore"
)

// backupMemoryShare divides firn.tier.fetch.memory.bytes, which scales with the node's memory, to give the backup's
// memory limit. That is 8 MiB on a node of 128 MiB.
const backupMemoryShare = 2

func newBackup(b *base.Base, h *history, p *partitions) *backup.Service {
	return backup.New(backup.Options{
		Logger: b.Logger, Registerer: b.Registerer, NodeID: b.Config.NodeID, Bucket: h.bucket, Metadata: b.Meta,
		Controller: metastore.ControllerView{Store: b.Meta}, Replicas: backupReplicas{p.replicas},
		Coordinators: p.coordinators, Gate: h.points, Heavy: b.Heavy, Layers: b.Layers,
		Interval: func(img *image.Image) time.Duration {
			interval, _ := backupInterval(b, img)
			if interval == 0 || !b.Live().Tier.Enabled || b.Restoring || !h.proof.Shared(img) {
				return 0
			}
			return interval
		},
		Checkpointed: h.checkpoints.AwaitAll, Owns: h.guard.Check, MayWrite: h.guard.Allow,
		Wake: func(tp kafka.TopicPartition) {
			h.tier.SegmentRolled(tp, 0)
			p.retention.Wake(tp)
		},
		Throttle: h.tier.Throttle(), MemoryBytes: b.Config.Tier.FetchMemoryBytes / backupMemoryShare,
		Grace: b.Config.Tier.Grace, NewID: kafka.NewUUID, Now: b.Now,
	})
}

// backupInterval returns the value of firn.backup.interval.ms that the cluster uses, and whether a setting gives it.
func backupInterval(b *base.Base, img *image.Image) (interval time.Duration, explicit bool) {
	layers := b.Layers(img)
	value, explicit := layers.Lookup(settings.BackupIntervalMs)
	// A program that embeds firn may have changed the field instead of the setting.
	if own := b.Live().Tier.BackupInterval; layers.Agreed[settings.BackupIntervalMs] == "" && (explicit || own > 0) {
		return own, true
	}
	if !explicit && !b.Config.Tier.Enabled { // the default does not apply
		return 0, false
	}
	intervalMs, _ := settings.ParseLong(value) // the setting has already been validated
	return time.Duration(intervalMs) * time.Millisecond, explicit
}

// waitingBytes estimates how much a busy broker writes to disk while an upload waits for the next restore point.
const waitingBytes = 2 << 30

// cannotWait returns a function that reports whether a log directory is too full for uploads to wait for the next
// restore point. That is so if its free space is below twice the reserve, or below the smaller of waitingBytes and a
// tenth of the disk.
func cannotWait(b *base.Base) func(dir string) bool {
	return func(dir string) bool {
		space, err := b.FS.Space(dir)
		return err == nil && space.FreeBytes < max(2*b.Config.Log.ReserveBytes, min(space.TotalBytes/10, waitingBytes))
	}
}

// discardBackup returns a function that deletes the cluster's continuous backup, for owner.Options.DiscardBackup. It
// then makes a running backup service check for missing objects, so that current records are backed up again.
func (h *history) discardBackup(b *base.Base, unguarded objectstore.Bucket) func(context.Context) error {
	return func(ctx context.Context) error {
		err := backup.Location{Bucket: unguarded, Cluster: b.Meta.Image().ClusterID}.Discard(ctx)
		if service := h.backup.Load(); service != nil {
			service.Verify()
		}
		return err
	}
}

// checkBackup implements verify.Options.Backup. h.backup is not nil here, because the verifier starts after the backup
// service is created.
func (h *history) checkBackup(ctx context.Context, pace func(context.Context, int64) error) (map[string]error, error) {
	return h.backup.Load().Check(ctx, pace)
}

// backupReplicas implements backup.Replicas.
type backupReplicas struct{ *replica.Manager }

func (r backupReplicas) Replica(id kafka.TopicIDPartition) (backup.Replica, error) {
	partition, err := r.PartitionByID(id)
	if err != nil {
		return nil, err // avoid a non-nil interface with a nil pointer
	}
	return partition, nil
}

// backupSetup returns a function that tells the health check whether the backup is enabled, disabled or not configured.
func backupSetup(b *base.Base) func(*image.Image) health.BackupSetup {
	_, hasStore := b.Config.Settings.Lookup("firn.object.store")
	uploads := hasStore && mindsOccupants(&b.Config)
	return func(img *image.Image) health.BackupSetup {
		interval, isSet := backupInterval(b, img)
		return health.BackupSetup{
			HasStore: hasStore, Uploads: uploads,
			Undecided: uploads && !isSet && interval == 0,
			Locked:    img.BrokerConfig(image.DefaultsName)[lockedBucketKey] != "",
			Waiting:   withoutStore(img, b.Config.NodeID),
			Dollars:   backup.DollarsPerMonth(len(img.Brokers), defaultBackupInterval),
		}
	}
}

// OpenScratchState returns an empty state database in memory.
func OpenScratchState() (*state.DB, error) {
	return state.Open(state.Options{
		FS: pebblevfs.NewMem(), Dir: "scratch", Logger: slog.New(slog.DiscardHandler), OnFatal: func(error) {},
	})
}

// NewReplay returns a Replay, with which a restore reads committed offsets from the backup of __consumer_offsets. It
// keeps its state in memory.
func NewReplay() (planning.Replay, error) {
	db, err := OpenScratchState()
	if err != nil {
		return nil, err
	}
	return coordination.NewReplay(db), nil
}
