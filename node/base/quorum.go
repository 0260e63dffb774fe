package base

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/quorum"
	"github.com/firnlog/firn/node/channel"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
)

// cluster returns the configuration of the metadata quorum, and opens the controller listener if the node has one. It
// returns nil during a restore, and for a single node without a controller listener.
func (o Options) cluster(ctx context.Context, guard func(listener string) channel.Guard) (*metastore.Cluster, error) {
	listener, needed := o.Config.ControllerListener()
	if o.Restoring || o.Config.Alone() && listener == nil {
		return nil, nil
	}
	cluster := &metastore.Cluster{
		Network: o.Channels.ToControllers(o.Network, o.Config), Voters: o.voters(listener), Features: o.Features,
		DiskTimeout: o.Config.Log.DiskTimeout, EarlyElections: o.Config.Quorum.EarlyFailOver,
		InitialLevel: o.initialLevel(), LowestLevel: feature.Lowest, AutoJoin: o.Config.JoinsVoters(),
	}
	meta, err := storage.ReadMetaProperties(o.FS, o.Config.MetadataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	cluster.Directory, cluster.OwnAddress = meta.DirectoryID, o.Config.OwnServer()
	if cluster.Owner, err = o.logOwner(); err != nil || listener == nil {
		return cluster, err
	}
	cluster.Listener, err = o.Channels.ListenForNodes(ctx, o.Network, *listener, guard(listener.Name))
	if err != nil && needed {
		return nil, fmt.Errorf("controller listener %s: %w", listener.Name, err)
	}
	if err != nil {
		o.Logger.Warn("failed to open the controller listener; other nodes cannot join this one", "listener", listener.Name,
			"err", err)
	}
	return cluster, nil
}

func (m *Metadata) guard(listener string) channel.Guard {
	return channel.Guard{Logins: m.Logins.Listener(listener), Authorizer: m.Authorizer}
}

// runAcceptor starts the Acceptor of a secured controller listener.
func runAcceptor(parts *lifecycle.Parts, cluster *metastore.Cluster) {
	if cluster == nil {
		return
	}
	if acceptor, secured := cluster.Listener.(*channel.Acceptor); secured {
		parts.Run("controller listener", acceptor.Run)
	}
}

// voters returns the configured voters. If only addresses are configured, the ids are discovered from those nodes. A
// single node is the only voter, at its advertised address.
func (o Options) voters(listener *config.Listener) []quorum.Voter {
	if o.Config.Alone() {
		return []quorum.Voter{{ID: o.Config.NodeID, Address: listener.Advertised.String()}}
	}
	var voters []quorum.Voter
	for _, voter := range o.Config.Quorum.Voters {
		voters = append(voters, quorum.Voter(voter))
	}
	if len(voters) > 0 {
		return voters
	}
	for _, server := range o.Config.Quorum.Servers {
		voters = append(voters, quorum.Voter{ID: kafka.NoBroker, Address: server})
	}
	return voters
}

// logOwner returns the id of the cluster that the log directories belong to, or zero if they are new.
func (o Options) logOwner() (kafka.UUID, error) {
	for _, dir := range o.Config.LogDirs {
		meta, err := storage.ReadMetaProperties(o.FS, dir)
		if err == nil {
			return meta.ClusterID, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return kafka.UUID{}, err
		}
	}
	return kafka.UUID{}, nil
}
