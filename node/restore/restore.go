package restore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	plan "github.com/firnlog/firn/tiering/restore"
)

// RestoreOptions say what Restore brings back.
type RestoreOptions struct {
	// Cluster is the one to restore; zero: the only one in the bucket that no other has taken over.
	Cluster kafka.UUID
	// Topics are those that come back, by name; none: the whole cluster.
	Topics []string
	// DryRun only tells what would come back.
	DryRun bool
	// TakeOver is a cluster that has taken over Cluster and has uploaded no segment: it is replaced.
	TakeOver kafka.UUID
	// RewindGroups moves committed offsets back to what they were at RewindTo or, if that is zero, at the time up to
	// which every partition is complete. Groups then process again the records whose results may be lost.
	RewindGroups bool
	RewindTo     time.Time
	// AllowDamaged restores although segments are missing or corrupt. The report lists them.
	AllowDamaged bool
}

// ParseClusterID reads the id of a cluster, in hexadecimal as in the bucket's keys, or as Kafka prints it.
func ParseClusterID(text string) (kafka.UUID, error) { return checkpoint.ParseClusterID(text) }

// Restore makes the directories of a node from the bucket alone. The node that is then started on them is a new
// cluster, and the owner of what the old one has in the bucket. Directories that hold data are refused, unless single
// topics are restored: then those of a node that is stopped are added to. A restore that was interrupted is begun again
// by calling it again.
func Restore(ctx context.Context, cfg config.Config, deps node.Dependencies, options RestoreOptions) (
	report *RestoreReport, err error,
) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	begun := time.Now()
	r := &restoration{options: options, files: node.BaseOptions(cfg, deps), deps: deps}
	parts := lifecycle.New(r.files.Logger)
	defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
	if r.bucket, err = node.OpenBucket(ctx, parts, cfg, deps); err != nil {
		return nil, err
	}
	if err := r.lookAtTarget(); err != nil {
		return nil, err
	}
	if err := r.makePlan(ctx); err != nil {
		return nil, err
	}
	if err := r.checkSuccession(ctx); err != nil {
		return nil, err
	}
	if !options.DryRun {
		if err := r.carryOut(ctx); err != nil {
			return nil, err
		}
	}
	report = newReport(r.plan)
	r.reportAccess(report)
	report.DryRun, report.GroupsRewound = options.DryRun, options.RewindGroups
	report.NotCommitted = r.notCommitted
	if !options.DryRun {
		report.Cluster = r.cluster.Hex()
	}
	report.Seconds = time.Since(begun).Seconds()
	return report, nil
}

// restoration is a restore under way.
type restoration struct {
	options RestoreOptions
	files   base.Options // the directories that are made
	deps    node.Dependencies
	bucket  objectstore.Bucket
	plan    *plan.Plan
	cluster kafka.UUID // that comes to be, or that is added to
	// existing: there is a node in the directories, which gets some topics more.
	existing bool
	// leftover: the directories have only the empty databases of a node that never belonged to a cluster.
	leftover bool
	// unfinished: an earlier restore has left something in the directories.
	unfinished   *base.RestoreMark
	notCommitted []string
	newIDs       map[kafka.TopicID]kafka.TopicID // of the topics that come back empty, by their old ids
}

// markPath is where the mark of an unfinished restore lies.
func (r *restoration) markPath() string {
	return path.Join(r.files.Config.MetadataDir, base.RestoreMarkName)
}

// lookAtTarget finds out what the directories hold.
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
		if r.options.Cluster.IsZero() { // it is taken over already, by this restore
			r.options.Cluster, err = checkpoint.ParseClusterID(r.unfinished.Cluster)
		}
		return err
	}
	used := ""
	for _, dir := range append([]string{cfg.MetadataDir}, cfg.LogDirs...) {
		names, err := r.list(dir)
		if err != nil {
			return err
		}
		if len(names) > 0 && used == "" {
			used = dir
		}
	}
	r.leftover = used != "" && r.files.NeverJoined(r.list)
	r.existing = used != "" && !r.leftover
	if r.existing && len(r.options.Topics) == 0 && !r.options.DryRun {
		return fmt.Errorf("%s contains data: a cluster can be restored only into empty or missing directories, so use "+
			"another --data-dir, or move that one away; --topic restores individual topics into a stopped node", used)
	}
	return nil
}

// list returns the entries of one of the node's directories, which need not exist. The data directory may lie under a
// log directory. It is left out, because it may hold the bucket.
func (r *restoration) list(dir string) ([]string, error) {
	names, err := r.files.FS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	isDataDir := func(name string) bool { return path.Join(dir, name) == path.Clean(r.files.Config.DataDir) }
	return slices.DeleteFunc(names, isDataDir), err
}

// mayLead refuses to restore a cluster on a node that others could not join: they would begin one of their own.
func mayLead(cfg config.Config) error {
	if cfg.Alone() {
		return nil
	}
	if !cfg.Quorum.Roles.Broker {
		return errors.New("a node with process.roles=controller stores no records: restore the cluster on a node with both " +
			"roles, and let the others join it")
	}
	_, err := controllerAddress(cfg)
	return err
}

func (r *restoration) makePlan(ctx context.Context) (err error) {
	r.plan, err = plan.MakePlan(ctx, plan.Options{
		Bucket: r.bucket, Cluster: r.options.Cluster, Topics: r.options.Topics,
		RewindGroups: r.options.RewindGroups, RewindTo: r.options.RewindTo,
	})
	if err != nil || r.options.DryRun || r.options.AllowDamaged {
		return err
	}
	return checkDamage(r.plan)
}

// checkSuccession rejects a restore into new directories before it writes to them, so that the command which the error
// names can use the same ones. claim checks again. A dry run may look at any cluster, unless it names a successor.
func (r *restoration) checkSuccession(ctx context.Context) (err error) {
	if r.existing || r.options.DryRun && r.options.TakeOver.IsZero() {
		return nil
	}
	succession := plan.Succession{TakeOver: r.options.TakeOver}
	if r.unfinished != nil {
		if succession.Into, err = checkpoint.ParseClusterID(r.unfinished.Successor); err != nil {
			return fmt.Errorf("an earlier restore was interrupted: %w", err)
		}
	}
	_, err = succession.Check(ctx, r.bucket, r.plan)
	return err
}

// carryOut does it. From the claim on the old cluster is at an end.
func (r *restoration) carryOut(ctx context.Context) error {
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.build(ctx); err != nil {
		return err
	}
	if err := r.commitOffsets(ctx); err != nil {
		return err
	}
	if r.existing {
		return nil
	}
	if err := r.files.FS.Remove(r.markPath()); err != nil {
		return err
	}
	return r.files.FS.SyncDir(r.files.Config.MetadataDir)
}

// prepare marks new directories as unfinished, and empties those of an unfinished restore.
func (r *restoration) prepare() error {
	if r.existing {
		return nil
	}
	fsys, cfg := r.files.FS, &r.files.Config
	if err := mayLead(*cfg); err != nil {
		return err
	}
	r.cluster = kafka.NewUUID()
	if mark := r.unfinished; mark != nil {
		successor, err := checkpoint.ParseClusterID(mark.Successor)
		if err == nil && mark.Cluster != r.plan.Cluster.Hex() {
			err = fmt.Errorf("it belongs to cluster %s: remove %s first", mark.Cluster, cfg.MetadataDir)
		}
		if err != nil {
			return fmt.Errorf("an earlier restore was interrupted: %w", err)
		}
		r.cluster = successor
		if err := r.clear(); err != nil {
			return fmt.Errorf("clean up an interrupted restore: %w", err)
		}
	}
	if r.leftover {
		if err := r.clear(); err != nil {
			return fmt.Errorf("remove the files of a node that never joined a cluster: %w", err)
		}
	}
	if err := vfs.MkdirAllDurable(fsys, cfg.MetadataDir); err != nil {
		return fmt.Errorf("metadata.log.dir: %w", err)
	}
	data, err := json.Marshal(base.RestoreMark{Cluster: r.plan.Cluster.Hex(), Successor: r.cluster.Hex()})
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, r.markPath(), append(data, '\n'))
}

// clear removes everything but the mark, unless the other restore is still at it.
func (r *restoration) clear() error {
	fsys, cfg := r.files.FS, &r.files.Config
	lock, err := fsys.Lock(path.Join(cfg.MetadataDir, base.LockName))
	if err != nil {
		return fmt.Errorf("%s is in use: %w", cfg.MetadataDir, err)
	}
	if err := lock.Close(); err != nil {
		return err
	}
	for _, dir := range append([]string{cfg.MetadataDir}, cfg.LogDirs...) {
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
	for _, database := range []string{"state", "raft"} { // the same folder, unless a test has them elsewhere
		err := r.files.PebbleFS.RemoveAll(path.Join(cfg.MetadataDir, database))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
