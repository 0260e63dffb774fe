package base

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/config"
)

// alone returns o.Config if its quorum settings are valid or a restore is running. Otherwise, a broker with existing
// data gets a standalone configuration, and any other node gets an error: new nodes would each create their own
// cluster, and clients' records would be split among them.
func (o Options) alone() (config.Config, error) {
	err := o.Config.CheckQuorum()
	if err == nil || o.Restoring {
		return o.Config, nil
	}
	if len(o.Config.Listeners) > 0 {
		for _, dir := range append([]string{o.Config.MetadataDir}, o.Config.LogDirs...) {
			// An unreadable meta.properties counts as existing data. The error is reported when the directory is opened.
			if _, missing := storage.ReadMetaProperties(o.FS, dir); !errors.Is(missing, fs.ErrNotExist) {
				o.Logger.Warn("ignoring the other configured nodes because no cluster can be formed with them", "err", err)
				return o.Config.Apart(), nil
			}
		}
	}
	return o.Config, err
}

// reject returns an error if the node's directories contain Apache Kafka data or, unless o.Restoring is set, an
// unfinished restore.
func (o Options) reject() error {
	if err := o.rejectKafkaData(); err != nil || o.Restoring {
		return err
	}
	mark, err := ReadRestoreMark(o.FS, o.Config.MetadataDir)
	if err != nil || mark == nil {
		return err
	}
	return mark.Interrupted(o.Config.MetadataDir)
}

// rejectKafkaData returns an error if one of the node's directories contains Apache Kafka data, so that startup fails
// before writing to it. An unreadable directory is reported later, when it is opened.
func (o Options) rejectKafkaData() error {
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
			continue // this node's own directory, into which one of Kafka's files was copied
		}
		return fmt.Errorf("%s contains Apache Kafka data, which firn does not open and has not changed: give firn an empty "+
			"directory or volume, and copy the topics as described in docs/guides/migrate.md", dir)
	}
	return nil
}

// RestoreMark is a file in the metadata directory that marks an unfinished restore, and keeps a node from starting
// there. It holds the ids of the old cluster and of the new one (the successor), so that a repeated restore reuses the
// successor id that is already recorded in the bucket.
type RestoreMark struct {
	Cluster   string `json:"cluster"`
	Successor string `json:"successor"`
	// Topics lists the topics that are being added to an existing node. It is empty for a restore into new directories.
	Topics []string `json:"topics,omitempty"`
}

// The file names of a RestoreMark. A restore that adds topics to an existing node uses a separate name, because
// RestoreMarkName allows a repeated restore to empty the node's directories.
const (
	RestoreMarkName      = "restore-unfinished.json"
	RestoreTopicMarkName = "restore-topics-unfinished.json"
)

// Path returns the path of the marker file in the metadata directory dir.
func (m *RestoreMark) Path(dir string) string {
	if len(m.Topics) > 0 {
		return path.Join(dir, RestoreTopicMarkName)
	}
	return path.Join(dir, RestoreMarkName)
}

// Interrupted returns an error that tells the operator how to finish the interrupted restore.
func (m *RestoreMark) Interrupted(dir string) error {
	if len(m.Topics) == 0 {
		return fmt.Errorf("a restore into %s was interrupted: run the same `firn restore` again, or, if it has "+
			"finished on another node, empty this node's metadata and log directories", dir)
	}
	return fmt.Errorf("a restore of topics into this node was interrupted: finish it with `firn restore --cluster %s "+
		"--topic %s` and this node's settings; only if that is impossible, delete %s, and those topics may lack "+
		"partitions and committed offsets", m.Cluster, strings.Join(m.Topics, " --topic "), m.Path(dir))
}

// ReadRestoreMark reads the marker of an unfinished restore from the metadata directory dir. It returns nil if there is
// none.
func ReadRestoreMark(fsys vfs.FS, dir string) (*RestoreMark, error) {
	for _, name := range []string{path.Join(dir, RestoreMarkName), path.Join(dir, RestoreTopicMarkName)} {
		data, err := vfs.ReadFile(fsys, name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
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
	return nil, nil
}

// LostMetadata returns the error for a log directory of a cluster whose metadata the node does not have.
func LostMetadata(logDir string, cluster kafka.UUID, metadataDir string) error {
	return fmt.Errorf("%s belongs to cluster %s, whose metadata is not in %s: point metadata.log.dir to that "+
		"metadata, or start this node with the settings of that cluster if its other nodes have survived; if all "+
		"metadata is lost, move this node's log and metadata directories away and run `firn restore --cluster %s`; "+
		"keep those logs, because only they have the records that were not uploaded, which `firn log dump "+
		"--records` prints", logDir, cluster, metadataDir, cluster.Hex())
}
