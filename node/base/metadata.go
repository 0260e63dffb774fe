package base

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"sync/atomic"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/channel"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/node/upgrade"
)

// Options hold the configuration and dependencies of a node's first stage.
type Options struct {
	Config     config.Config
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	FS         vfs.FS       // for the logs and all other files except databases
	PebbleFS   pebblevfs.FS // for the databases
	Network    network.Network
	Now        func() time.Time       // the wall clock
	Features   []command.FeatureRange // the supported feature levels
	// Boot identifies the current boot of the operating system, during which unsynced writes survive. Zero means
	// unknown.
	Boot kafka.UUID
	// Snapshots holds the thresholds for truncating the metadata log. The zero value selects the defaults.
	Snapshots thresholds.Snapshots
	// TrustWindow is how long segment data is served without being checked for corruption again. Zero means ten minutes.
	// See storage.ManagerOptions.
	TrustWindow time.Duration
	// Channels secures the connections to and from other nodes. It may be nil if the node has no such connections.
	Channels *channel.Channels
	// Restoring is true if the node is started by a restore. It may then open directories that contain a RestoreMark.
	Restoring bool
	// NewCluster is the cluster id to use if this node creates the cluster. Zero means a random id.
	NewCluster kafka.UUID
	// MayFound, if set, is called before the node creates (founds) a new cluster, except during a restore. If it returns
	// an error, startup fails.
	MayFound func(context.Context) error
	// Waiting, if set, is called when the node starts waiting for its metadata, which may require other nodes to start.
	// end is called when the wait is over.
	Waiting func(*metastore.Store) (end func())
	// Opening, if set, is called once the metadata is up to date, just before the potentially slow opening of the logs.
	Opening func(*Base)
}

// Metadata holds a node's open metadata store and state database, and the security services that depend on them.
type Metadata struct {
	Options
	Meta   *metastore.Store
	State  *state.DB
	Audit  *audit.Log
	Logins *login.Service
	// Authorizer is nil without authorizer.class.name. It has no ACLs until the metadata is up to date.
	Authorizer *acl.Authorizer

	deleted *deletions
	current atomic.Bool                   // true once Meta has caught up with the cluster at startup
	ballast *state.Ballast                // nil if no disk space is reserved
	live    atomic.Pointer[config.Config] // the current configuration, including dynamic settings
	layers  atomic.Pointer[imageLayers]   // caches the last result of Layers, which is called for every topic
}

// OpenMetadata locks the metadata directory, opens its two databases and waits until all acknowledged commands are
// applied. With an empty directory, the node creates or joins a cluster. The metadata then has at least feature.Lowest.
func OpenMetadata(ctx context.Context, parts *lifecycle.Parts, options Options) (*Metadata, error) {
	if err := options.reject(); err != nil {
		return nil, err
	}
	misconfigured := options.Config.CheckQuorum()
	err := options.checkInitialLevel()
	if err != nil {
		return nil, err
	}
	if options.Config, err = options.alone(); err != nil {
		return nil, err
	}
	if err := options.checkFoundingAlone(ctx); err != nil {
		return nil, err
	}
	m, cfg := &Metadata{Options: options, deleted: newDeletions()}, &options.Config
	if err := options.makeMetadataDir(); err != nil {
		return nil, fmt.Errorf("metadata.log.dir: %w", err)
	}
	m.Audit = audit.New(options.Logger).WithReads(cfg.Secured())
	parts.Run("audit", m.Audit.Run)
	m.Authorizer = acl.NewAuthorizer(cfg.Authorization, m.currentImage, m.Audit)
	first, err := m.openLogins(parts)
	if err != nil {
		return nil, err
	}
	raft, err := m.openState(parts)
	if err != nil {
		return nil, err
	}
	cluster, err := m.foundableCluster(ctx)
	if err != nil {
		return nil, err
	}
	m.Meta, err = metastore.Open(metastore.Options{
		FS: raft.FS, Dir: raft.Dir, NodeID: cfg.NodeID, State: m.State, Snapshots: options.Snapshots,
		Logger: options.Logger, Registerer: options.Registerer, Cluster: cluster, Misconfigured: misconfigured,
	})
	if err != nil {
		if cluster != nil && cluster.Listener != nil {
			err = errors.Join(err, cluster.Listener.Close())
		}
		return nil, err
	}
	parts.OnClose("the metadata store", m.Meta.Close)
	m.Meta.Watch(m.deleted.apply)
	m.Meta.Watch(m.Logins.Apply)
	runAcceptor(parts, cluster) // start the acceptor before the metastore, so that it stops after it
	parts.Run("metadata", m.Meta.Run)
	if err := m.await(ctx); err != nil {
		return nil, err
	}
	if err := m.checkLevel(); err != nil {
		return nil, err
	}
	if err := m.claim(ctx); err != nil {
		return nil, err
	}
	if err := m.addFirstUsers(ctx, first); err != nil {
		return nil, err
	}
	if err := m.closeRestoredPorts(); err != nil {
		return nil, err
	}
	m.Follow(m.Meta.Image()) // ignore the warnings: Node.applySettings logs them later
	return m, nil
}

// openState locks the metadata directory and opens the state database. It returns the options for the raft database.
func (m *Metadata) openState(parts *lifecycle.Parts) (raft state.Options, err error) {
	dir := m.Config.MetadataDir
	lock, err := LockMetadata(m.FS, dir)
	if err != nil {
		return raft, err
	}
	parts.OnClose("the metadata directory's lock", lock.Close)
	databases := state.Options{
		FS: m.databaseFS(), Dir: path.Join(dir, "state"), Logger: m.Logger, OnFatal: parts.Fail,
	}
	raft = databases
	raft.Dir = path.Join(dir, "raft")
	if err := createBoth(databases, raft); err != nil {
		return raft, err
	}
	if m.State, err = state.Open(databases); err != nil {
		return raft, err
	}
	parts.OnClose("the state database", m.State.Close)
	return raft, nil
}

// currentImage returns the metadata image for the authorizer. The image is empty until the node has caught up at
// startup, because stale metadata may grant revoked permissions.
func (m *Metadata) currentImage() *image.Image {
	if !m.current.Load() {
		return image.Empty()
	}
	return m.Meta.Image()
}

// await waits until the metadata is up to date, and upgrades it if an older release has created it.
func (m *Metadata) await(ctx context.Context) error {
	if m.Waiting != nil {
		defer m.Waiting(m.Meta)()
	}
	if err := m.Meta.WaitReady(ctx); err != nil {
		return err
	}
	if err := m.checkAuthorizer(); err != nil {
		return err
	}
	m.current.Store(true)
	if m.Meta.Image().ClusterID.IsZero() {
		return nil // claim creates the cluster
	}
	if err := m.checkRestorable(); err != nil {
		return err
	}
	return upgrade.Run(ctx, m.Meta, m.Config.Quorum.SessionTimeout, m.Logger)
}

// createBoth creates the two databases concurrently, because each mostly waits for the disk.
func createBoth(first, second state.Options) error {
	var both errgroup.Group
	both.Go(func() error { return state.Create(first) })
	both.Go(func() error { return state.Create(second) })
	return both.Wait()
}

// databaseFS returns the file system for the two databases. If disk space is reserved, a ballast file occupies part of
// it, and is released before a database write would fail.
func (m *Metadata) databaseFS() pebblevfs.FS {
	bytes := min(state.BallastBytes, m.Config.Log.ReserveBytes/8)
	if bytes <= 0 {
		return m.PebbleFS
	}
	file := path.Join(m.Config.MetadataDir, "ballast")
	m.ballast = state.NewBallast(m.PebbleFS, file, bytes, m.Logger, nil)
	return m.ballast.FS()
}

// RunBallast creates and maintains the ballast file. Call it last, so that it does not delay startup.
func (m *Metadata) RunBallast(parts *lifecycle.Parts) {
	if m.ballast != nil {
		parts.Run("ballast", m.ballast.Run)
	}
}

// full reports whether the metadata disk has filled up and still lacks space.
func (m *Metadata) full() bool { return m.ballast != nil && m.ballast.Full() }

// Trouble returns the error that currently prevents writes to the metadata store or the state database, or nil.
func (m *Metadata) Trouble() error { return errors.Join(m.State.Trouble(), m.Meta.Trouble()) }

// claim creates the cluster if the metadata has no cluster id yet. It then marks a new metadata directory as belonging
// to this cluster and node, or verifies that an existing one does.
func (m *Metadata) claim(ctx context.Context) error {
	if m.Meta.Image().ClusterID.IsZero() {
		id, err := m.newClusterID()
		if err == nil && !m.Restoring {
			err = m.noteFounding()
		}
		if err != nil {
			return err
		}
		var begin errgroup.Group // concurrent proposals share one log write
		for _, cmd := range metastore.FirstCommands(id, m.initialLevel()) {
			begin.Go(func() error { return m.Meta.Prepare(ctx, cmd) })
		}
		if err := begin.Wait(); err != nil {
			return fmt.Errorf("create a cluster: %w", err)
		}
	}
	dir := storage.Directory{Path: m.Config.MetadataDir}
	if _, err := storage.ReadMetaProperties(m.FS, dir.Path); errors.Is(err, fs.ErrNotExist) {
		dir.ID = m.Meta.Directory() // the directory id that the quorum already has for this node
	}
	_, err := storage.ClaimDirectory(m.FS, dir, m.owner())
	return err
}

// newClusterID returns the id for a cluster with empty metadata. It fails if a directory already belongs to a cluster,
// because then the metadata was lost.
func (m *Metadata) newClusterID() (kafka.UUID, error) {
	for _, dir := range append([]string{m.Config.MetadataDir}, m.Config.LogDirs...) {
		meta, err := storage.ReadMetaProperties(m.FS, dir)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			return kafka.UUID{}, err
		}
		return kafka.UUID{}, LostMetadata(dir, meta.ClusterID, m.Config.MetadataDir)
	}
	if !m.NewCluster.IsZero() {
		return m.NewCluster, nil
	}
	return kafka.NewUUID(), nil
}

// owner returns the cluster and node ids that this node's directories must have.
func (m *Metadata) owner() storage.Owner {
	return storage.Owner{ClusterID: m.Meta.Image().ClusterID, NodeID: m.Config.NodeID}
}
