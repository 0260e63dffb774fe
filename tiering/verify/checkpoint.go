package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/tiering/objectstore"
)

// verifyCheckpoint reads the newest checkpoint and reports its damaged objects. It runs at any depth, but only if the
// verification covers all topics. A scrub started by Schedule skips it, because the controller checks the checkpoint at
// startup.
func (v *Verifier) verifyCheckpoint(ctx context.Context) error {
	if at := v.Progress(); v.options.Checkpoint == nil || at.Initial || len(at.Topics) > 0 {
		return ctx.Err()
	}
	if err := v.options.Metadata.WaitReady(ctx); err != nil {
		return err
	}
	damage, err := v.options.Checkpoint(ctx)
	if err != nil {
		return fmt.Errorf("read the latest checkpoint: %w", err)
	}
	return v.reportWhole(ctx, damage, "part of the latest checkpoint, which the controller writes again")
}

// verifyBackup is like verifyCheckpoint, but checks the newest restore point. It reads the contents of the backup
// objects only at depth Data.
func (v *Verifier) verifyBackup(ctx context.Context) error {
	at := v.Progress()
	if v.options.Backup == nil || at.Initial || len(at.Topics) > 0 {
		return ctx.Err()
	}
	var pace func(context.Context, int64) error
	if at.Depth == Data {
		pace = func(ctx context.Context, bytes int64) error {
			v.read(bytes)
			_, err := v.budget.Spend(ctx, bytes)
			return err
		}
	}
	damage, err := v.options.Backup(ctx, pace)
	if err != nil {
		return fmt.Errorf("check the latest restore point: %w", err)
	}
	return v.reportWhole(ctx, damage, "part of the continuous backup, whose records are copied again")
}

// reportWhole records findings for unreadable objects that belong to no topic: those of a checkpoint or of the backup.
func (v *Verifier) reportWhole(ctx context.Context, damage map[string]error, detail string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := ctx.Err(); err != nil { // another verification may have replaced this one
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(damage)) {
		finding := Finding{Kind: Damaged, Partition: -1, Key: key, Detail: detail + ": verify again in a few minutes"}
		if errors.Is(damage[key], objectstore.ErrNotFound) || errors.Is(damage[key], objectstore.ErrArchived) {
			finding.Kind = Missing
		}
		v.progress.Found[finding.Kind]++
		if len(v.progress.Findings) < maxFindings {
			v.progress.Findings = append(v.progress.Findings, finding)
		}
		v.options.Logger.Error("bucket verification found a problem", "finding", string(finding.Kind), "key", key,
			"err", damage[key])
	}
	return nil
}
