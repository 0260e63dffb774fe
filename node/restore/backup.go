package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/convert"
	plan "github.com/firnlog/firn/tiering/restore"
)

// RestoredBackup describes the data that a restore recovers from the continuous backup.
type RestoredBackup struct {
	// PointAt is the time of the restore point. It is "" if no restore point can be read.
	PointAt string `json:"point_at"`
	// PointAgeMs is the time from PointAt to this report. An idle cluster keeps an old restore point.
	PointAgeMs int64 `json:"point_age_ms"`
	// Exact is true if all partitions in the backup, and the committed offsets, are restored exactly as they were at the
	// restore point.
	Exact   bool               `json:"exact"`
	Inexact []InexactPartition `json:"inexact_partitions"`
	// Uncovered lists the tiered topics that are not in the backup. They are restored from their remote segments only.
	Uncovered []string `json:"uncovered_topics"`
	// Partitions and Bytes count the backup data that this restore converts to remote segments. ScratchBytes is the
	// temporary disk space that the conversion needs.
	Partitions   int   `json:"converted_partitions"`
	Bytes        int64 `json:"converted_bytes"`
	ScratchBytes int64 `json:"scratch_bytes"`
	// PassedPoints is the number of newer restore points that were skipped, because some of their objects are not in
	// the bucket.
	PassedPoints int      `json:"passed_points"`
	Damaged      []string `json:"damaged_objects"`
	// Discontinued is true if the new cluster will have no backup, because it inherits firn.backup.interval.ms=0 from
	// the old cluster's configuration files. It is false if topics are added to an existing node.
	Discontinued bool `json:"discontinued"`
}

// InexactPartition is a partition that cannot be restored exactly as it was at the restore point.
type InexactPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// reportBackup returns the backup section of the restore report, or nil if the restore uses no backup.
func (r *restoration) reportBackup() *RestoredBackup {
	b := r.plan.Backup
	if b == nil {
		return nil
	}
	work := cmp.Or(r.converted, b)
	report := &RestoredBackup{
		Exact: b.Exact(), Inexact: []InexactPartition{}, Uncovered: append([]string{}, b.Uncovered...),
		Partitions: len(work.Conversions), Bytes: work.Bytes(), ScratchBytes: convert.ScratchBytes(work),
		PassedPoints: work.Passed, Damaged: append([]string{}, work.Damaged...),
	}
	layers := settings.BrokerLayers{
		DynamicDefault: r.plan.Checkpoint.BrokerConfigs, Static: r.files.Config.Settings.Lookup,
	}
	_, isSet := layers.Lookup(settings.BackupIntervalMs)
	report.Discontinued = !isSet && r.plan.Checkpoint.StaticConfigs[settings.BackupIntervalMs] == "0" && !r.addsTopics()
	if b.Point != nil {
		report.PointAt, report.PointAgeMs = timeText(b.Point.At), ageMs(b.Point.At)
	}
	for _, partition := range b.Inexact {
		report.Inexact = append(report.Inexact, InexactPartition(partition))
	}
	return report
}

// convertBackup converts the continuous backup to remote segments, and rebuilds the plan. It also converts topics that
// were not selected, unless the target already has them: the new cluster deletes the backup, and a later restore may
// need those topics.
func (r *restoration) convertBackup(ctx context.Context, target *image.Image) (err error) {
	whole, due := r.plan, isUnconverted(r.plan.Backup)
	if len(r.options.Topics) > 0 && (due || r.options.SkipBackup) {
		if whole, err = plan.MakePlan(ctx, plan.Options{
			Bucket: r.bucket, Cluster: whole.Cluster, Salvage: r.options.AllowDamaged, Backup: node.NewReplay,
			At: r.options.At, Keep: r.keep,
		}); err != nil {
			return err
		}
	}
	b := whole.Backup
	if !isUnconverted(b) {
		if due {
			return fmt.Errorf("the backup of cluster %s has changed: run the restore again", whole.Cluster.Hex())
		}
		return nil
	}
	b.Conversions = slices.DeleteFunc(b.Conversions, func(c plan.Conversion) bool {
		_, has := target.TopicInfoByID(c.Topic.ID)
		_, deleted := target.Deleted(c.Topic.ID)
		return has || deleted || r.options.SkipBackup && slices.Contains(r.options.Topics, c.Topic.Name)
	})
	err = runConversions(ctx, &r.files, whole, convert.Options{
		Bucket: r.bucket, Progress: r.options.Converted,
		// With SkipBackup, only the topics that were not selected are converted. Any damage is reported when they are
		// restored.
		AllowDamaged: r.options.AllowDamaged || r.options.SkipBackup,
	})
	if undone := r.revertIfTakenBack(ctx); undone != nil {
		return errors.Join(err, undone)
	}
	if errors.Is(err, convert.ErrDamaged) {
		return fmt.Errorf("%w: %s", err, backupAdvice)
	} else if err != nil {
		return fmt.Errorf("convert the backup to remote segments: %w", err)
	}
	folder := backup.Location{Bucket: r.bucket, Cluster: whole.Cluster}
	err = folder.WriteRestored(ctx, backup.Restored{Point: b.Point, Groups: b.Groups})
	// A concurrent --take-back may have missed the object just written.
	if err := errors.Join(err, r.revertIfTakenBack(ctx)); err != nil {
		return err
	}
	r.converted = b
	return r.makePlan(ctx)
}

func isUnconverted(b *plan.Backup) bool { return b != nil && b.Point != nil && !b.Converted }

// revertIfTakenBack abandons the converted segments and fails if this restore was undone with --take-back meanwhile.
// The take-back itself cannot abandon segments that are uploaded after it.
func (r *restoration) revertIfTakenBack(ctx context.Context) error {
	if undone, err := checkpoint.IsTakenBack(ctx, r.bucket, r.plan.Cluster, r.cluster); !undone {
		return err
	}
	return errors.Join(checkpoint.ErrTakenBack, plan.RevertConversions(ctx, r.bucket, r.plan.Cluster))
}

const backupAdvice = "repair it and run the restore again, add --allow-damaged to restore each partition as far as " +
	"possible, or add --skip-backup to restore only the remote segments"

// runConversions converts the plan's backup to remote segments, using the node's temporary directory.
func runConversions(ctx context.Context, files *base.Options, whole *plan.Plan, options convert.Options) (err error) {
	b := whole.Backup
	if len(b.Conversions) == 0 {
		return nil
	}
	db, err := node.OpenScratchState()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	dir := path.Join(node.TemporaryDir(&files.Config), "restore")
	files.Logger.Info("converting the backup to remote segments", "point", timeText(b.Point.At),
		"partitions", len(b.Conversions), "bytes", b.Bytes(), "scratch_bytes", convert.ScratchBytes(b), "scratch", dir)
	options.Logger, options.FS, options.Dir = files.Logger, files.FS, dir
	options.Store, options.MergeBytes = db.Space(state.SpaceStorage), files.Config.Tier.MergeBytes
	return convert.Run(ctx, options, whole)
}
