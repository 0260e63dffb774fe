package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/checkpoint"
	plan "github.com/firnlog/firn/tiering/restore"
)

const (
	// claimGracePeriod is how long a restore waits for a concurrent restore to finish, counted from when that restore
	// claimed the old cluster's objects. Most restores take seconds. After this period, the earlier claim is replaced and
	// the earlier restore fails.
	claimGracePeriod = 30 * time.Second
	// maxPlans limits how often the restore plan is rebuilt because the old cluster has written a new checkpoint.
	maxPlans = 3
)

// actsAsSuccessor reports whether the rules for taking over the old cluster's objects apply to this restore. They apply
// to a dry run, which may inspect any cluster, only if TakeOver is set.
func (r *restoration) actsAsSuccessor() bool {
	return !r.options.DryRun || !r.options.TakeOver.IsZero()
}

func (r *restoration) succession() plan.Succession {
	return plan.Succession{
		Into: r.cluster, TakeOver: r.options.TakeOver, Interrupted: r.interrupted, AllowDamaged: r.options.AllowDamaged,
	}
}

// checkSuccession checks that this restore may take over the old cluster's objects. It runs before anything is written
// to new directories, so that the operator can retry with the same directories after an error. r.claim repeats the
// check. For an existing node, checkSuccession only waits for a concurrent restore, and leaves the check to r.claim.
func (r *restoration) checkSuccession(ctx context.Context) error {
	if !r.actsAsSuccessor() {
		return nil
	}
	if err := r.awaitOtherRestore(ctx); err != nil || r.existing {
		return err
	}
	_, err := r.succession().Check(ctx, r.bucket, r.plan)
	return err
}

// awaitOtherRestore looks for an unfinished restore of the same cluster into other directories, and records it in
// r.interrupted. The bucket does not show whether that restore is still running, so, except in a dry run, this one
// waits until the other's claim is claimGracePeriod old.
func (r *restoration) awaitOtherRestore(ctx context.Context) error {
	claim, err := plan.UnfinishedClaim(ctx, r.bucket, r.plan.Cluster)
	if err != nil || claim == nil || claim.Successor == r.cluster || claim.Successor == r.options.TakeOver {
		return err
	}
	r.interrupted = claim.Successor
	// Capped in case the other machine's clock is ahead.
	wait := min(time.Until(claim.At.Add(claimGracePeriod)), claimGracePeriod)
	if wait <= 0 || r.options.DryRun {
		return nil
	}
	r.files.Logger.Warn("waiting for an earlier restore of this cluster, and taking its place unless it finishes",
		"successor", claim.Successor.Hex(), "wait", wait.Round(time.Second))
	return retry.Sleep(ctx, wait)
}

// claim records in the bucket that the new cluster owns the old cluster's objects, which stops the old cluster from
// writing checkpoints. It rebuilds the plan if a newer checkpoint has appeared meanwhile, or if the old cluster may
// still be running: until the claim, it may have deleted an uncommitted segment that the plan has adopted.
func (r *restoration) claim(ctx context.Context) error {
	owns, err := r.succession().Check(ctx, r.bucket, r.plan)
	if err == nil && !owns {
		err = r.writeClaim(ctx)
	}
	if err != nil {
		return err
	}
	r.options.Cluster = r.plan.Cluster // name the cluster for replanning: automatic selection skips claimed clusters
	if r.options.Force && !owns {
		if err := r.replan(ctx); err != nil {
			return err
		}
	}
	for range maxPlans {
		newest, err := checkpoint.NewestKey(ctx, r.bucket, r.plan.Cluster)
		if err != nil || newest == r.plan.NewestKey {
			r.keep = new(r.plan.Choice)
			return err
		}
		if err := r.replan(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("cluster %s is still writing checkpoints: stop it", r.plan.Cluster.Hex())
}

// replan plans again after the claim. It keeps the earlier choice if what has arrived since would need consent.
func (r *restoration) replan(ctx context.Context) error {
	before := r.plan.Choice
	err := r.makePlan(ctx)
	if errors.Is(err, ErrNeedsConsent) && r.keep == nil {
		r.keep = &before
		return r.makePlan(ctx)
	}
	return err
}

// writeClaim records in the bucket that the new cluster owns the old cluster's objects. If it replaces the claim of
// another, unfinished restore, it checks afterwards that the other restore has written no checkpoint. The other restore
// writes its checkpoint first and checks its claim afterwards, in confirmClaim, so at most one of the two succeeds.
func (r *restoration) writeClaim(ctx context.Context) error {
	old, now := r.plan.Cluster, time.Now()
	replaced := cmp.Or(r.interrupted, r.options.TakeOver)
	r.firstClaim = replaced.IsZero()
	if r.firstClaim && !r.existing {
		return checkpoint.TakeRevocably(ctx, r.bucket, old, r.cluster, now)
	}
	if r.firstClaim {
		return checkpoint.Take(ctx, r.bucket, old, r.cluster, now)
	}
	if err := checkpoint.Replace(ctx, r.bucket, old, replaced, r.cluster, now); err != nil || r.interrupted.IsZero() {
		return err
	}
	if finished, err := plan.HasState(ctx, r.bucket, replaced); err != nil || !finished {
		return err
	}
	if err := checkpoint.Replace(ctx, r.bucket, old, r.cluster, replaced, now); err != nil {
		return err
	}
	return outrunError(&checkpoint.TakenError{Cluster: old, Successor: replaced, At: now})
}

// confirmClaim checks that this restore still owns the old cluster's objects. Another restore may have considered it
// interrupted, and replaced its claim in the bucket.
func (r *restoration) confirmClaim(ctx context.Context) error {
	claims, err := checkpoint.Claims(ctx, r.bucket, r.plan.Cluster)
	switch {
	case err != nil:
		return err
	case len(claims) == 0:
		return fmt.Errorf("the claim on cluster %s has disappeared from the bucket: run the restore again",
			r.plan.Cluster.Hex())
	case claims[len(claims)-1].Successor != r.cluster:
		return outrunError(claims[len(claims)-1])
	}
	return nil
}

func outrunError(claim *checkpoint.TakenError) error {
	return fmt.Errorf("%w: another restore has run at the same time; restore on one node only, and start the others "+
		"with empty directories", claim)
}
