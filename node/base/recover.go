package base

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/quorum"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/channel"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/node/upgrade"
)

// OpenRecovery opens the metadata of a stopped node for a quorum recovery, and upgrades it. Like the recovery's other
// changes, the upgrade is written only by Commit. Otherwise the node's next start repeats it. The migrations are logged
// to migrations.
func OpenRecovery(parts *lifecycle.Parts, options Options, migrations *slog.Logger) (*metastore.Recovery, error) {
	m, cfg := &Metadata{Options: options}, &options.Config
	meta, err := storage.ReadMetaProperties(options.FS, cfg.MetadataDir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("no metadata found in %s: use the node's own settings, or its --data-dir", cfg.MetadataDir)
	case err != nil:
		return nil, err
	case meta.NodeID != cfg.NodeID:
		return nil, fmt.Errorf("the metadata in %s belongs to node %d, not to %d: use the node's own settings",
			cfg.MetadataDir, meta.NodeID, cfg.NodeID)
	}
	raft, err := m.openState(parts)
	if err != nil {
		return nil, err
	}
	channels, err := channel.Open(options.Logger, options.Registerer, *cfg)
	if err != nil {
		return nil, err
	}
	cluster := &metastore.Cluster{
		Network: channels.ToControllers(options.Network, *cfg), Directory: meta.DirectoryID, Owner: meta.ClusterID,
	}
	for _, voter := range cfg.Quorum.Voters {
		cluster.Voters = append(cluster.Voters, quorum.Voter(voter))
	}
	for _, server := range cfg.Quorum.Servers {
		cluster.Voters = append(cluster.Voters, quorum.Voter{ID: kafka.NoBroker, Address: server})
	}
	recovery, err := metastore.OpenRecovery(metastore.Options{
		FS: raft.FS, Dir: raft.Dir, NodeID: cfg.NodeID, State: m.State, Logger: options.Logger,
		Registerer: options.Registerer, Cluster: cluster,
	})
	if err != nil {
		return nil, err
	}
	parts.OnClose("the metadata store", recovery.Close)
	if err := upgrade.Apply(recovery.Image(), migrations, recovery.Prepare); err != nil {
		return nil, fmt.Errorf("upgrade the metadata: %w", err)
	}
	return recovery, nil
}

// ReadOtherLog returns the end position of the metadata log of another node of the cluster, which must be stopped. dir
// is that node's data directory or metadata directory. If dir belongs to this node, other is false and the log is not
// read.
func ReadOtherLog(options Options, dir string, cluster kafka.UUID) (log metastore.OtherLog, other bool, err error) {
	log.Source = dir
	if _, err := options.PebbleFS.Stat(path.Join(dir, "raft")); errors.Is(err, fs.ErrNotExist) {
		log.Source = path.Join(dir, "metadata")
	}
	meta, err := storage.ReadMetaProperties(options.FS, log.Source)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return log, false, fmt.Errorf("no metadata found in %s: specify a node's data or metadata directory", dir)
	case err != nil:
		return log, false, err
	case meta.ClusterID != cluster:
		return log, false, fmt.Errorf("%s belongs to cluster %s, not to %s: omit it", dir, meta.ClusterID, cluster)
	case meta.NodeID == options.Config.NodeID:
		return log, false, nil
	}
	log.Node = meta.NodeID
	log.Position, err = metastore.ReadPosition(state.Options{
		FS: options.PebbleFS, Dir: path.Join(log.Source, "raft"), Logger: options.Logger,
	})
	if err != nil {
		err = fmt.Errorf("read the metadata log of node %d, which must be stopped: %w", meta.NodeID, err)
	}
	return log, true, err
}
