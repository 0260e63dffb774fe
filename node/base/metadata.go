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
)

// Options say which directories a node has, and how it reaches them.
type Options struct {
	Config     config.Config
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	FS         vfs.FS       // of the logs, and of everything but databases
	PebbleFS   pebblevfs.FS // of the databases
	Network    network.Network
	Now        func() time.Time       // the wall clock
	Features   []command.FeatureRange // that this program knows
	// Boot is the run of the operating system, in which nothing that was written is lost; zero if it is not known.
	Boot kafka.UUID
	// Snapshots say when the metadata log is truncated; zero means the defaults.
	Snapshots thresholds.Snapshots
	// TrustWindow is that of storage.ManagerOptions.
	TrustWindow time.Duration
	// Channels secure the connections to and from other nodes; nil will do for a node that has none.
	Channels *channel.Channels
	// Restoring says that a restore makes the directories: it may use them before they are finished.
	Restoring bool
	// NewCluster is the id that a cluster gets if it begins here; zero draws one.
	NewCluster kafka.UUID
	// MayFound, if it is set, is called before the node creates a cluster. Its error stops the start.
	MayFound func(context.Context) error
	// Waiting, if it is set, is called when the node begins to wait for its metadata, which may take until another node is
	// started, and what it returns when that is over.
	Waiting func(*metastore.Store) (end func())
	// Opening, if it is set, is called when the metadata is up to date and the logs are not open yet, which may take long.
	Opening func(*Base)
}

// Metadata are the databases of a node, open and up to date.
type Metadata struct {
	Options
	Meta   *metastore.Store
	State  *state.DB
	Audit  *audit.Log
	Logins *login.Service
	// Authorizer is nil without authorizer.class.name. It has no ACLs until the metadata is up to date.
	Authorizer *acl.Authorizer

	deleted *deletions
	current atomic.Bool                   // Meta has caught up with the cluster
	ballast *state.Ballast                // nil if nothing is reserved
	live    atomic.Pointer[config.Config] // with what was altered at run time
	layers  atomic.Pointer[imageLayers]   // the last result of Layers, which is called for every topic
}

// LockName is the file in a directory that a process holds a lock on while it uses the directory.
const LockName = ".lock"

// OpenMetadata takes the metadata directory, opens its two databases and waits until every command that was ever
// acknowledged is applied. An empty directory begins a new cluster.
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
	m.Audit = audit.New(options.Logger)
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
	runAcceptor(parts, cluster) // first, so that it is there until the metadata has stopped
	parts.Run("metadata", m.Meta.Run)
	if err := m.await(ctx); err != nil {
		return nil, err
	}
	m.current.Store(true)
	if err := m.claim(ctx); err != nil {
		return nil, err
	}
	if err := m.addFirstUsers(ctx, first); err != nil {
		return nil, err
	}
	if err := m.closeRestoredPorts(); err != nil {
		return nil, err
	}
	m.warnOfIdleACLs()
	m.Follow(m.Meta.Image()) // the notes are reported when the parts follow the metadata
	return m, nil
}

// warnOfIdleACLs is for a node that has lost its security settings, as after a restore on another machine.
func (m *Metadata) warnOfIdleACLs() {
	if count := m.Meta.Image().ACLCount(); count > 0 && m.Authorizer == nil && !m.Restoring {
		m.Logger.Warn("the cluster has ACLs, but this node does not enforce them; set authorizer.class.name",
			"acls", count)
	}
}

// openState takes the metadata directory and opens the state database in it. It returns how to open the other one.
func (m *Metadata) openState(parts *lifecycle.Parts) (raft state.Options, err error) {
	dir := m.Config.MetadataDir
	lock, err := m.FS.Lock(path.Join(dir, LockName))
	if err != nil {
		return raft, fmt.Errorf("%s is in use, probably by another firn process: stop it, or use another --data-dir: %w",
			dir, err)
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

// currentImage is empty while the node catches up: what its disk has may grant rights that were taken away since.
func (m *Metadata) currentImage() *image.Image {
	if !m.current.Load() {
		return image.Empty()
	}
	return m.Meta.Image()
}

func (m *Metadata) await(ctx context.Context) error {
	if m.Waiting != nil {
		defer m.Waiting(m.Meta)()
	}
	return m.Meta.WaitReady(ctx)
}

// createBoth makes the databases of a first start, side by side: each waits for the disk most of the time.
func createBoth(first, second state.Options) error {
	var both errgroup.Group
	both.Go(func() error { return state.Create(first) })
	both.Go(func() error { return state.Create(second) })
	return both.Wait()
}

// databaseFS is where the two databases live. As long as some room is to be left, a part of it is taken up by a ballast
// file, which is given up before a write of theirs fails.
func (m *Metadata) databaseFS() pebblevfs.FS {
	bytes := min(state.BallastBytes, m.Config.Log.ReserveBytes/8)
	if bytes <= 0 {
		return m.PebbleFS
	}
	file := path.Join(m.Config.MetadataDir, "ballast")
	m.ballast = state.NewBallast(m.PebbleFS, file, bytes, m.Logger, nil)
	return m.ballast.FS()
}

// RunBallast makes the ballast file and keeps it. It belongs at the end of the start, which then need not wait for it.
func (m *Metadata) RunBallast(parts *lifecycle.Parts) {
	if m.ballast != nil {
		parts.Run("ballast", m.ballast.Run)
	}
}

// full tells that the disk of the databases has been full and has no room yet.
func (m *Metadata) full() bool { return m.ballast != nil && m.ballast.Full() }

// Trouble is why the metadata cannot be written, or nil.
func (m *Metadata) Trouble() error { return errors.Join(m.State.Trouble(), m.Meta.Trouble()) }

// claim gives a new cluster its id and checks that the directory is this node's.
func (m *Metadata) claim(ctx context.Context) error {
	if m.Meta.Image().ClusterID.IsZero() {
		id, err := m.newClusterID()
		if err == nil && !m.Restoring {
			err = m.noteFounding()
		}
		if err != nil {
			return err
		}
		var begin errgroup.Group // together they share one write of the log
		for _, cmd := range metastore.FirstCommands(id, m.initialLevel()) {
			begin.Go(func() error {
				_, err := m.Meta.Propose(ctx, cmd)
				return err
			})
		}
		if err := begin.Wait(); err != nil {
			return fmt.Errorf("create a cluster: %w", err)
		}
	}
	dir := storage.Directory{Path: m.Config.MetadataDir}
	if _, err := storage.ReadMetaProperties(m.FS, dir.Path); errors.Is(err, fs.ErrNotExist) {
		dir.ID = m.Meta.Directory() // as the other nodes know it
	}
	_, err := storage.ClaimDirectory(m.FS, dir, m.owner())
	return err
}

// newClusterID draws an id for a cluster whose metadata is empty. Logs that already have an owner show that the
// metadata was lost: a new cluster must not begin on them.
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

// owner is whose directories this node may use.
func (m *Metadata) owner() storage.Owner {
	return storage.Owner{ClusterID: m.Meta.Image().ClusterID, NodeID: m.Config.NodeID}
}
