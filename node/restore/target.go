package restore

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
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// lookAtTarget inspects the target directories, and sets r.unfinished, r.leftover and r.existing accordingly. It fails
// if the restore cannot use them.
func (r *restoration) lookAtTarget() error {
	fsys, cfg := r.files.FS, &r.files.Config
	if !cfg.Tier.Enabled {
		return errors.New("remote.log.storage.system.enable is false: a node without an object store cannot be restored")
	}
	var err error
	if r.unfinished, err = base.ReadRestoreMark(fsys, cfg.MetadataDir); err != nil {
		return err
	}
	if r.unfinished != nil {
		return r.continueAttempt(r.unfinished)
	}
	used := ""
	for _, dir := range r.directories() {
		names, err := r.list(dir)
		if err != nil {
			return err
		}
		if len(names) > 0 && used == "" {
			used = dir
		}
	}
	r.leftover = used != "" && r.files.NeverJoined(r.list)
	if r.existing = used != "" && !r.leftover; !r.existing {
		return nil
	}
	if err := r.identifyNode(used); !r.options.DryRun {
		return err
	}
	return nil
}

func (r *restoration) directories() []string {
	return append([]string{r.files.Config.MetadataDir}, r.files.Config.LogDirs...)
}

// addsTopics reports whether the restore adds topics to an existing node. r.existing alone is not enough: a dry run of
// a whole restore may use the settings of a live node.
func (r *restoration) addsTopics() bool { return r.existing && len(r.options.Topics) > 0 }

// identifyNode sets r.cluster to the cluster of the existing node in the target directories. It fails unless the
// restore can add topics to that node. used is a non-empty directory to name in the error.
func (r *restoration) identifyNode(used string) error {
	for i, dir := range r.directories() {
		meta, err := storage.ReadMetaProperties(r.files.FS, dir)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			return err
		case i > 0:
			return base.LostMetadata(dir, meta.ClusterID, r.files.Config.MetadataDir)
		case len(r.options.Topics) == 0:
			return fmt.Errorf("%s contains data of cluster %s: if that is the cluster that you want, or an earlier "+
				"restore has created it, start it with `firn serve`; a whole cluster can be restored only into empty "+
				"or missing directories, and --topic adds individual topics to a stopped node",
				dir, meta.ClusterID.Hex())
		}
		r.cluster = meta.ClusterID
		return nil
	}
	return fmt.Errorf("%s contains data: a cluster can be restored only into empty or missing directories, so use "+
		"another --data-dir, or move that one away", used)
}

// continueAttempt resumes an interrupted restore with the cluster ids from its marker file. Except in a dry run, it
// fails if the options select another cluster, or omit a topic that was being added.
func (r *restoration) continueAttempt(mark *base.RestoreMark) error {
	dir := r.files.Config.MetadataDir
	from, err := checkpoint.ParseClusterID(mark.Cluster)
	if err == nil {
		r.cluster, err = checkpoint.ParseClusterID(mark.Successor)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", mark.Path(dir), err)
	}
	// Automatic selection would skip the cluster, which the interrupted restore has claimed.
	if r.options.Cluster.IsZero() {
		r.options.Cluster = from
	}
	r.existing = len(mark.Topics) > 0
	omitted := slices.ContainsFunc(mark.Topics, func(name string) bool {
		return !slices.Contains(r.options.Topics, name)
	})
	switch {
	case r.options.DryRun || r.options.Cluster == from && !omitted:
		return nil
	case r.existing:
		return mark.Interrupted(dir)
	}
	return fmt.Errorf("an earlier restore, of cluster %s, was interrupted in these directories: finish it with "+
		"--cluster %[1]s, or empty %s", mark.Cluster, strings.Join(r.directories(), " and "))
}

// list returns the entries of one of the node's directories, or nil if it does not exist. It omits a data directory
// nested there, which may hold the bucket, and the temporary file of a partly written restore marker.
func (r *restoration) list(dir string) ([]string, error) {
	names, err := r.files.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return path.Join(dir, name) == path.Clean(r.files.Config.DataDir) || name == base.RestoreMarkName+vfs.TempSuffix
	}), err
}

// mayLead returns an error if cfg describes a multi-node cluster, but this node is not both a broker and a controller
// that the other nodes can reach. They would create a separate cluster instead of joining the restored one.
func mayLead(cfg config.Config) error {
	if cfg.Alone() {
		return nil
	}
	if !cfg.Quorum.Roles.Broker {
		return errors.New("a node with process.roles=controller stores no records: restore the cluster on a node with " +
			"both roles, and let the others join it; a broker needs the controller role only until then")
	}
	_, err := controllerAddress(cfg)
	return err
}

// prepare writes the restore marker file, and removes what an interrupted restore or a node that never joined a cluster
// left in the directories. It does nothing when topics are added to an existing node.
func (r *restoration) prepare() error {
	if r.existing {
		return nil
	}
	if err := mayLead(r.files.Config); err != nil {
		return err
	}
	if r.unfinished == nil {
		r.cluster = kafka.NewUUID()
		if err := vfs.MkdirAllDurable(r.files.FS, r.files.Config.MetadataDir); err != nil {
			return fmt.Errorf("metadata.log.dir: %w", err)
		}
		if err := r.writeMark(); err != nil || !r.leftover {
			return err
		}
	}
	if err := r.clear(); err != nil {
		return fmt.Errorf("remove the files of an earlier restore, or of a node that never joined a cluster: %w", err)
	}
	return nil
}

// markTopics writes the base.RestoreMark that keeps an existing node from starting while topics are added. It runs
// after the checks and after the old cluster's objects are claimed, so that a rejected restore leaves the node as it
// was.
func (r *restoration) markTopics() error {
	if !r.existing {
		return nil
	}
	return r.writeMark()
}

func (r *restoration) mark() *base.RestoreMark {
	mark := &base.RestoreMark{Cluster: r.plan.Cluster.Hex(), Successor: r.cluster.Hex()}
	if r.existing {
		mark.Topics = r.options.Topics
	}
	return mark
}

func (r *restoration) writeMark() error {
	mark := r.mark()
	data, err := json.Marshal(mark)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(r.files.FS, mark.Path(r.files.Config.MetadataDir), append(data, '\n'))
}

func (r *restoration) removeMark() error {
	dir := r.files.Config.MetadataDir
	if err := r.files.FS.Remove(r.mark().Path(dir)); err != nil {
		return err
	}
	return r.files.FS.SyncDir(dir)
}

// clear empties the metadata and log directories, except for the restore marker file and a nested data directory. It
// fails if another process holds the directory lock.
func (r *restoration) clear() error {
	fsys, cfg := r.files.FS, &r.files.Config
	lock, err := base.LockMetadata(fsys, cfg.MetadataDir)
	if err != nil {
		return err
	}
	if err := lock.Close(); err != nil {
		return err
	}
	for _, dir := range r.directories() {
		names, err := r.list(dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			if dir == cfg.MetadataDir && name == base.RestoreMarkName {
				continue
			}
			if err := fsys.RemoveAll(path.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	for _, database := range []string{"state", "raft"} { // tests may keep them on a separate file system
		err := r.files.PebbleFS.RemoveAll(path.Join(cfg.MetadataDir, database))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
