package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/tiering/objectstore"
)

// verifyCheckpoint reads the newest checkpoint, in a verification of all topics at any depth. Its findings have no
// topic. An initial scrub leaves it to the controller, which checks it at startup.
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
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := ctx.Err(); err != nil { // the progress may be that of another verification by now
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(damage)) {
		finding := Finding{
			Kind: Damaged, Partition: -1, Key: key,
			Detail: "part of the latest checkpoint, which the controller writes again: verify again in a few minutes",
		}
		if errors.Is(damage[key], objectstore.ErrNotFound) || errors.Is(damage[key], objectstore.ErrArchived) {
			finding.Kind = Missing
		}
		if v.progress.Found[finding.Kind]++; len(v.progress.Findings) < maxFindings {
			v.progress.Findings = append(v.progress.Findings, finding)
		}
		v.options.Logger.Error("bucket verification found a problem", "finding", string(finding.Kind), "key", key,
			"err", damage[key])
	}
	return nil
}
