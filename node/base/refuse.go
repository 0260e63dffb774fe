package base

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/config"
)

// alone is the configuration of a node that has data and cannot form the cluster that its settings describe: it goes on
// by itself. A new one must not begin: each of the nodes would have a cluster of its own, and clients would find a part
// of the records in each.
func (o Options) alone() (config.Config, error) {
	err := o.Config.CheckQuorum()
	if err == nil || o.Restoring {
		return o.Config, nil
	}
	if len(o.Config.Listeners) > 0 {
		for _, dir := range append([]string{o.Config.MetadataDir}, o.Config.LogDirs...) {
			// What else is wrong with it is told when it is opened.
			if _, missing := storage.ReadMetaProperties(o.FS, dir); !errors.Is(missing, fs.ErrNotExist) {
				o.Logger.Warn("ignoring the other configured nodes because no cluster can be formed with them", "err", err)
				return o.Config.Apart(), nil
			}
		}
	}
	return o.Config, err
}

// refuse keeps a node from beginning where it must not.
func (o Options) refuse() error {
	if err := o.refuseKafkaData(); err != nil || o.Restoring {
		return err
	}
	mark, err := ReadRestoreMark(o.FS, o.Config.MetadataDir)
	if err != nil || mark == nil {
		return err
	}
	return fmt.Errorf("a restore into %s was interrupted: run the same `firn restore` again, or remove the directory",
		o.Config.MetadataDir)
}

// refuseKafkaData stops the start before anything is written to a directory of Apache Kafka. A directory that cannot be
// read is reported when it is opened.
func (o Options) refuseKafkaData() error {
	isKafkas := func(dir string) bool {
		return slices.ContainsFunc([]string{"__cluster_metadata-0", "recovery-point-offset-checkpoint"},
			func(name string) bool {
				_, err := o.FS.Stat(path.Join(dir, name))
				return err == nil
			})
	}
	for _, dir := range append([]string{o.Config.MetadataDir}, o.Config.LogDirs...) {
		if !isKafkas(dir) {
			continue
		}
		own, err := storage.ReadMetaProperties(o.FS, o.Config.MetadataDir)
		meta, _ := storage.ReadMetaProperties(o.FS, dir)
		if err == nil && dir != o.Config.MetadataDir && meta.ClusterID == own.ClusterID && !isKafkas(o.Config.MetadataDir) {
			continue // this node's own, with a file that somebody has copied there
		}
		return fmt.Errorf("%s contains Apache Kafka data, which firn does not open and has not changed: give firn an empty "+
			"directory or volume, and copy the topics as described in docs/guides/migrate.md", dir)
	}
	return nil
}

// RestoreMark is a file in the metadata directory that says that a restore is not finished: no node may start there. It
// names the successor, which the claim in the bucket names too, so that the same restore can begin again.
type RestoreMark struct {
	Cluster   string `json:"cluster"`
	Successor string `json:"successor"`
}

// RestoreMarkName is the file of a RestoreMark.
const RestoreMarkName = "restore-unfinished.json"

// ReadRestoreMark reads the mark in a metadata directory; nil if there is none.
func ReadRestoreMark(fsys vfs.FS, dir string) (*RestoreMark, error) {
	name := path.Join(dir, RestoreMarkName)
	data, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	mark := &RestoreMark{}
	if err == nil {
		err = json.Unmarshal(data, mark)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return mark, nil
}
