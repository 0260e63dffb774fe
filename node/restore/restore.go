package restore

import (
	"context"
	"errors"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
	plan "github.com/firnlog/firn/tiering/restore"
)

// RestoreOptions configure Restore.
type RestoreOptions struct {
	// Cluster is the cluster to restore. Zero selects the only one in the bucket that has not been taken over.
	Cluster kafka.UUID
	// Topics names the topics to restore. If it is empty, the whole cluster is restored.
	Topics []string
	// DryRun reports what would be restored, without changing anything.
	DryRun bool
	// Progress, which may be nil, is called with the number of partitions whose objects have been checked.
	Progress func(done, total int)
	// Converted, if not nil, is called with the progress, in bytes, of converting the continuous backup to remote
	// segments.
	Converted func(done, total int64)
	// SkipBackup ignores the continuous backup, and restores only the remote segments and the committed offsets of the
	// last checkpoint. This is faster, but loses the records that are only in the backup.
	SkipBackup bool
	// SkipCheck saves the time of comparing all manifests with the bucket. Missing objects can then go unnoticed, so the
	// restore's state is at best unknown, and it needs AllowDamaged.
	SkipCheck bool
	// At ignores the checkpoints and restore points that were written later, and accepts the age of the result. Only
	// records and committed offsets go back, and later segments are still adopted. Zero selects the newest whole state.
	At time.Time
	// TakeOver is the id of a cluster that an earlier restore of Cluster created, and that has uploaded no segment.
	// This restore replaces it.
	TakeOver kafka.UUID
	// RewindGroups moves committed offsets back to what they were at RewindTo or, if that is zero, at the time up to
	// which every partition is complete. Groups then process again the records whose results may be lost.
	RewindGroups bool
	RewindTo     time.Time
	// AllowDamaged lets the restore proceed even if segments, backup objects or checkpoint shards are missing, corrupt or
	// archived, if their check fails, or if the newest whole state is stale. The report has the details.
	AllowDamaged bool
	// ReuseOffsets gives new records the offsets of lost ones, instead of leaving a gap. A reader that has stored such
	// an offset skips new records.
	ReuseOffsets bool
	// OffsetGap limits the gap between a partition's highest known offset and its first new record. It is 1 to 2³⁰, or 0
	// for a gap that scales with the partition's write rate and is at least a million. Offsets are reused if the lost
	// cluster wrote more records than the gap after it last recorded its progress in the bucket.
	OffsetGap int64
	// Force restores even if the old cluster's brokers are still running. It cannot make a drill take their store.
	Force bool
	// Drill, if true, keeps the restored cluster from writing outside its object store: managed tables and their erasures
	// are paused until the setting firn.export.paused is deleted. The store is still taken over, so it must be a copy: a
	// drill is rejected if a broker of the old cluster responds and uses that store.
	// If Drill is nil, a restore with Force is a drill if the old cluster responds or has recorded no addresses to ask.
	Drill *bool
}

// ParseClusterID parses a cluster id, either in hexadecimal as in object keys, or in Kafka's base64 form.
func ParseClusterID(text string) (kafka.UUID, error) { return checkpoint.ParseClusterID(text) }

// Restore creates a node's directories from the bucket alone. The node then starts as a new cluster that owns the old
// cluster's objects. Directories with data are rejected, except that individual topics can be added to a stopped node.
// To finish an interrupted restore, call Restore again.
func Restore(ctx context.Context, cfg config.Config, deps node.Dependencies, options RestoreOptions) (
	report *RestoreReport, err error,
) {
	if err := errors.Join(cfg.Validate(), options.checkGap()); err != nil {
		return nil, err
	}
	begun := time.Now()
	r := &restoration{options: options, files: node.BaseOptions(cfg, deps), deps: deps}
	r.checker = plan.NewChecker(options.Progress)
	r.checker.Skip = options.SkipCheck
	r.newIDs = map[kafka.TopicID]kafka.TopicID{}
	parts := lifecycle.New(r.files.Logger)
	defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
	open := node.OpenBucket
	if options.DryRun {
		open = node.OpenBucketForReading
	}
	if r.bucket, err = open(ctx, parts, cfg, deps); err != nil {
		return nil, err
	}
	if err := r.lookAtTarget(); err != nil {
		return nil, err
	}
	if err := r.recallChoice(ctx); err != nil {
		return nil, err
	}
	if err := r.makePlan(ctx); err != nil {
		return nil, err
	}
	if err := r.checkSuccession(ctx); err != nil {
		return nil, err
	}
	if err := r.decideDrill(ctx); err != nil {
		return nil, err
	}
	if err := r.checkStopped(ctx); err != nil {
		return nil, err
	}
	orphans, err := r.plan.Orphans(ctx, r.bucket)
	if err != nil {
		return nil, err
	}
	if options.DryRun {
		r.fitPlan(nil)
		err = r.findTimes(ctx)
	} else {
		err = r.carryOut(ctx)
	}
	if err != nil {
		return nil, err
	}
	report = r.report()
	report.CheckpointKey, report.Times = r.plan.Choice.Checkpoint, r.times
	report.OrphanedFolders = orphans
	report.Seconds = time.Since(begun).Seconds()
	return report, nil
}

// restoration holds the state of a restore in progress.
type restoration struct {
	options RestoreOptions
	files   base.Options // the target node's configuration and file systems
	deps    node.Dependencies
	bucket  objectstore.Bucket
	plan    *plan.Plan
	checker *plan.Checker // shared by all plans, so that no object is checked twice
	keep    *plan.Choice  // the checkpoint and restore point that further plans use; nil until one is chosen
	times   []RestoreTime // set only in a dry run
	record  *plan.Record  // set after the claim
	// converted is the backup plan that this restore has converted to remote segments, kept for the report. It is nil if
	// nothing was converted.
	converted *plan.Backup
	cluster   kafka.UUID // the new cluster, or the one that topics are added to
	// existing is true if the target directories already contain a node's data. Except in a dry run, the restore then adds
	// topics to that node. See addsTopics.
	existing bool
	// leftover is true if the target directories contain only the empty databases of a node that never joined a cluster.
	leftover bool
	// unfinished is the marker that an interrupted restore left in the target directories, or nil.
	unfinished *base.RestoreMark
	// interrupted is the id of the cluster that an unfinished restore into other directories was creating. This restore
	// replaces that cluster's claim on the old cluster's objects.
	interrupted kafka.UUID
	// drill is true if managed tables are paused. ownTables then lists those that an existing node already had.
	drill     bool
	ownTables []string
	// firstClaim is true once this restore has claimed a cluster that had no successor.
	firstClaim   bool
	reuse        string // why offsets are reused; "" if they are not
	limits       []plan.Limit
	notCommitted []string
	newIDs       map[kafka.TopicID]kafka.TopicID // maps old to new ids for the topics that are restored without records
}

func (r *restoration) makePlan(ctx context.Context) error {
	options := plan.Options{
		Bucket: r.bucket, Cluster: r.options.Cluster, Topics: r.options.Topics,
		RewindGroups: r.options.RewindGroups, RewindTo: r.options.RewindTo, Salvage: r.options.AllowDamaged,
		Check: r.checker, At: r.options.At, Keep: r.keep,
	}
	if !r.options.SkipBackup {
		options.Backup = node.NewReplay
	}
	planned, err := plan.PlanOrSalvage(ctx, options)
	if err != nil {
		return err
	}
	if r.plan != nil && r.keep != nil && r.plan.Choice == planned.Choice {
		planned.Passed = r.plan.Passed // only the search knows the reasons
	}
	r.plan = planned
	if r.actsAsSuccessor() && !r.firstClaim {
		if err := r.succession().PassReplaced(ctx, r.bucket, r.plan); err != nil {
			return err
		}
	}
	if r.addsTopics() {
		r.plan.AddToCluster()
	}
	return r.checkConsent(ctx, options)
}

// RestoreTime is a value for RestoreOptions.At.
type RestoreTime struct {
	At   string `json:"at"`   // RFC 3339, with milliseconds
	Kind string `json:"kind"` // "checkpoint" or "restore_point"
}

func (r *restoration) findTimes(ctx context.Context) error {
	times, err := r.plan.Times(ctx, r.bucket)
	for _, t := range times {
		kind := "checkpoint"
		if t.Point {
			kind = "restore_point"
		}
		r.times = append(r.times, RestoreTime{At: plan.FormatTime(t.At), Kind: kind})
	}
	return err
}

// carryOut performs the restore. It fences the old cluster with a claim in the bucket, builds the metadata and logs,
// commits the group offsets, and only then writes the first checkpoint. The base.RestoreMark file keeps the node from
// starting until all of this is done.
func (r *restoration) carryOut(ctx context.Context) error {
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.build(ctx); err != nil {
		return err
	}
	if err := r.recordResult(ctx); err != nil {
		return err
	}
	if err := r.commitOffsets(ctx); err != nil {
		return err
	}
	if err := r.confirmClaim(ctx); err != nil {
		return err
	}
	// Write the marker object by which nodes recognize the cluster's bucket. Without it, a joining node that becomes the
	// controller first would reject the store.
	if !r.files.Config.Alone() {
		if err := owner.PutMarker(ctx, r.bucket, r.cluster); err != nil {
			return err
		}
	}
	return r.removeMark()
}
