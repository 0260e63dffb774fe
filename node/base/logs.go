package base

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/lifecycle"
)

// Base is the first startup stage of a node: its open metadata and logs. The caller must call Logs.Subscribe and
// Logs.Run.
type Base struct {
	*Metadata
	Logs  *storage.Manager
	Heavy *heavy.Budget // the background work budget, shared by all components
	// Disks detects slow and full disks. It is nil during a restore, and on a single node without a controller listener.
	Disks *Disks
	// Memory is the budget for in-flight requests, shared by all listeners.
	Memory *memory.Budget
	// Crashed is true if any log directory has failed, or was not closed cleanly by the previous process.
	Crashed bool
	// leftIn is the broker epoch at the last shutdown, or -1 if that is unknown or the shutdown was unclean. It is
	// controller.Truncated or controller.Torn instead if loading found a truncated or torn log. See
	// controller.Registration.LeftIn.
	leftIn int64

	storeVerified atomic.Bool   // see PublishVerifiedStore
	republish     chan struct{} // capacity 1; the published settings may be outdated
}

// Open opens the metadata, and then the logs of the partitions that it assigns to this broker.
func Open(ctx context.Context, parts *lifecycle.Parts, options Options) (*Base, error) {
	metadata, err := OpenMetadata(ctx, parts, options)
	if err != nil {
		return nil, err
	}
	b := &Base{Metadata: metadata, Heavy: options.newHeavy(parts), republish: make(chan struct{}, 1)}
	b.Memory = memory.NewBudget(metadata.Config.Server.MaxInFlightBytes)
	if options.Opening != nil {
		options.Opening(b)
	}
	if err := b.openLogs(ctx, parts); err != nil {
		return nil, err
	}
	return b, nil
}

// openLogs locks the log directories and opens the logs of this broker's partitions. After an unclean shutdown, it
// starts new leader epochs, so that new records never share an epoch with records that recovery has truncated.
func (b *Base) openLogs(ctx context.Context, parts *lifecycle.Parts) error {
	m, logger := b.Metadata, b.Logger
	dirs := make([]storage.Directory, len(m.Config.LogDirs))
	for i, dir := range m.Config.LogDirs {
		dirs[i] = storage.Directory{Path: dir}
	}
	logs, err := storage.NewManager(storage.ManagerOptions{
		FS: b.watchDisks(), Dirs: dirs, Owner: m.owner(), Heavy: b.Heavy, Now: m.Now,
		Store: m.State.Space(state.SpaceStorage), SyncStore: m.State.Flush,
		Policy: m.FlushPolicy(), ReserveBytes: m.Config.Log.ReserveBytes,
		MetadataDir: m.Config.MetadataDir, MetadataFull: m.full, LookupsCountMarkers: m.Config.Log.LookupsCountMarkers,
		ProducerExpiration: m.Live().Log.ProducerIDExpiration,
		MaxOpenFiles:       openSegments(vfs.MaxDescriptors()),
		MaxOpenIndexes:     maxOpenSegments,
		Remote:             m.remoteRange,
		Assigned:           m.assignedDirectory,
		Expected:           m.expectedDirectory,
		Deleted:            m.wasDeleted,
		Deletion:           m.deletionOf,
		TrustWindow:        m.TrustWindow,
		Recalls:            true,
		Journal:            true,
		Logger:             logger, Registerer: m.Registerer,
	})
	if err != nil {
		return err
	}
	parts.OnClose("the logs", logs.Close)
	m.deleted.image = m.Meta.Image()
	loaded, err := logs.Load(ctx, m.knownLogs(m.deleted.image))
	m.deleted.end()
	if err != nil {
		return err
	}
	b.Logs, b.leftIn, b.Crashed = logs, loaded.LeftIn, !loaded.Clean
	if loaded.Truncated {
		b.leftIn = controller.Truncated
	} else if loaded.Torn {
		b.leftIn = controller.Torn
	}
	for _, stray := range loaded.Strays {
		logger.Warn("renamed a directory that no partition uses; delete it if you do not need it", "directory", stray)
	}
	for _, offline := range loaded.Offline {
		logger.Error("partition is offline", "partition", offline.TopicPartition.String(), "err", offline.Err)
	}
	if loaded.Clean || !m.hasPartitions() {
		return nil
	}
	logger.Info("found no clean shutdown marker; starting a new leader epoch for every partition")
	return m.bumpLeaderEpochs(ctx)
}

// MayLackRecords reports whether the logs may be shorter than they once were: the broker has crashed, or has run since
// the clean shutdown that its disks show. Call it before the broker registers.
func (b *Base) MayLackRecords() bool {
	broker, registered := b.Meta.Image().Broker(b.Config.NodeID)
	return b.Crashed || registered && b.leftIn >= 0 && b.leftIn < broker.Epoch
}

// bumpLeaderEpochs starts new leader epochs for this broker's partitions. It retries if the controller changes or fails
// before it responds, because bumping an epoch twice is harmless.
func (m *Metadata) bumpLeaderEpochs(ctx context.Context) error {
	for {
		_, err := m.Meta.Propose(ctx, command.BumpLeaderEpochs{Broker: m.Config.NodeID})
		if err == nil {
			return nil
		}
		if errors.Is(err, metastore.ErrUnknownOutcome) || errors.Is(err, metastore.ErrNotLeader) {
			err = errors.Join(m.Meta.WaitReady(ctx), ctx.Err())
		}
		if err != nil {
			return fmt.Errorf("start new leader epochs: %w", err)
		}
	}
}

// hasPartitions reports whether the metadata assigns any replica to this broker.
func (m *Metadata) hasPartitions() bool {
	for topic := range m.Meta.Image().Topics() {
		for i := range topic.Partitions {
			if slices.Contains(topic.Partitions[i].Replicas, m.Config.NodeID) {
				return true
			}
		}
	}
	return false
}

// knownLogs returns the callback that tells the log manager whether img assigns a partition to this broker, and with
// which log settings. The callback caches the settings per topic.
func (m *Metadata) knownLogs(img *image.Image) storage.Known {
	var (
		mu      sync.Mutex // guards configs
		configs = map[kafka.TopicID]storage.Config{}
	)
	return func(tp kafka.TopicPartition, id kafka.TopicID) (storage.Config, bool) {
		topic, ok := img.TopicByID(id)
		if !ok || topic.Name != tp.Topic || int(tp.Partition) >= len(topic.Partitions) ||
			!slices.Contains(topic.Partitions[tp.Partition].Replicas, m.Config.NodeID) {
			return storage.Config{}, false
		}
		mu.Lock()
		defer mu.Unlock()
		cfg, found := configs[id]
		if !found {
			cfg = m.LogConfig(img, topic)
			configs[id] = cfg
		}
		return cfg, true
	}
}

// wasDeleted reports whether a partition directory that is not assigned to this broker is safe to delete, because its
// topic was deleted or its replica was moved away. An unregistered broker keeps a moved replica: the broker may have
// been declared lost, and may hold the only copy of some records.
func (m *Metadata) wasDeleted(id kafka.TopicIDPartition) bool {
	img := m.deleted.image
	partition, found := img.PartitionByID(id)
	_, registered := img.Broker(m.Config.NodeID)
	return m.deleted.has(id.ID) || found && registered && !slices.Contains(partition.Replicas, m.Config.NodeID)
}

// remoteRange returns the offset range of a partition's remote segments, or false if it has no tier state.
func (m *Metadata) remoteRange(id kafka.TopicIDPartition) (storage.RemoteRange, bool) {
	img := m.Meta.Image()
	partition, ok := img.PartitionByID(id)
	if !ok {
		partition, ok = img.DeletedPartition(id)
	}
	if !ok || partition.Tier == nil {
		return storage.RemoteRange{}, false
	}
	return storage.RemoteRange{StartOffset: partition.Tier.Start, EndOffset: partition.Tier.End}, true
}

// assignedDirectory returns the id of the log directory to which the metadata assigns this broker's replica. It returns
// zero on a single node, which never recreates a partition in another directory.
func (m *Metadata) assignedDirectory(id kafka.TopicIDPartition) kafka.UUID {
	if m.Meta.Image().Alone() {
		return kafka.UUID{}
	}
	return m.expectedDirectory(id)
}

// expectedDirectory returns the directory that the metadata names for this broker's replica of a partition.
func (m *Metadata) expectedDirectory(id kafka.TopicIDPartition) kafka.UUID {
	partition, found := m.Meta.Image().PartitionByID(id)
	if !found {
		return kafka.UUID{}
	}
	return partition.Directory(m.Config.NodeID)
}

// maxOpenSegments limits the sealed segments that are kept open for readers, since opening a segment and mapping its
// indexes takes longer than reading a batch. At up to three memory mappings per segment, the total stays below Linux's
// default vm.max_map_count of 65,530.
const maxOpenSegments = 16 << 10

// openSegments returns the limit on open sealed segments. It leaves most file descriptors for connections and writes.
func openSegments(descriptors int) int { return min(descriptors/4, maxOpenSegments) }
