package base

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/config"
)

// foundedKey is set in the state database of the node that has created the cluster.
const foundedKey = "founded"

// checkFoundingAlone calls MayFound if this is a single node with new directories, before anything is written to them.
// A node with peers is checked later, once it has learned from them that no cluster exists yet.
func (o Options) checkFoundingAlone(ctx context.Context) error {
	if o.MayFound == nil || o.Restoring || !o.Config.Alone() {
		return nil
	}
	for _, dir := range append([]string{o.Config.MetadataDir}, o.Config.LogDirs...) {
		if _, err := storage.ReadMetaProperties(o.FS, dir); !errors.Is(err, fs.ErrNotExist) {
			return nil // other errors are reported when the directory is opened
		}
	}
	return o.MayFound(ctx)
}

// foundableCluster returns the quorum configuration from Options.cluster, with the callbacks that run before this node
// creates a new cluster.
func (m *Metadata) foundableCluster(ctx context.Context) (*metastore.Cluster, error) {
	cluster, err := m.cluster(ctx, m.guard)
	if cluster != nil {
		cluster.Founding = m.noteFounding
		if !m.Config.Alone() {
			cluster.MayFound = m.MayFound
		}
	}
	return cluster, err
}

func (m *Metadata) noteFounding() error {
	if err := m.State.Space(state.SpaceVerify).Set([]byte(foundedKey), []byte{1}); err != nil {
		return err
	}
	return m.State.Flush()
}

// Founded reports whether this node has created the cluster, and ForgetFounding has not been called since.
func (m *Metadata) Founded() (bool, error) {
	note, err := m.State.Space(state.SpaceVerify).Get([]byte(foundedKey))
	return len(note) > 0, err
}

// ForgetFounding durably deletes the record that this node created the cluster, so that Founded returns false.
func (m *Metadata) ForgetFounding() error {
	if err := m.State.Space(state.SpaceVerify).Delete([]byte(foundedKey)); err != nil {
		return err
	}
	return m.State.Flush()
}

// NeverJoined reports whether the directories belong to a node that was stopped before it joined a cluster: there is no
// meta.properties, and both the log directories and the metadata log are empty. list must return the names in a
// directory.
func (o Options) NeverJoined(list func(dir string) ([]string, error)) bool {
	dir := o.Config.MetadataDir
	for _, one := range append([]string{dir}, o.Config.LogDirs...) {
		names, err := list(one)
		if one == dir {
			names = slices.DeleteFunc(names, func(name string) bool {
				return slices.Contains([]string{LockName, config.MarkerName, "state", "raft"}, name)
			})
		}
		if err != nil || len(names) > 0 {
			return false
		}
	}
	end, err := metastore.ReadPosition(state.Options{FS: o.PebbleFS, Dir: path.Join(dir, "raft"), Logger: o.Logger})
	return err == nil && end.Index == 0
}
