package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Contents of the object <successor>/owner/outcome, which records the outcome of a restore. The object is created only
// if absent, so the restored cluster's first start and a TakeBack cannot both succeed.
const (
	outcomeStarted   = "started\n"
	outcomeTakenBack = "taken back\n"
)

// ErrTakenBack means that a restored cluster must not start, because its restore was undone.
var ErrTakenBack = errors.New("the restore that created this cluster was undone with `firn tier adopt --take-back`: " +
	"empty the node's directories")

func outcomeKey(cluster kafka.UUID) string { return cluster.Hex() + "/owner/outcome" }

// readOutcome returns a restored cluster's recorded outcome, or "" if there is none. Unknown contents count as
// outcomeStarted.
func readOutcome(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (string, error) {
	data := make([]byte, len(outcomeTakenBack))
	switch n, err := bucket.Get(ctx, outcomeKey(cluster), 0, data); {
	case errors.Is(err, objectstore.ErrNotFound):
		return "", nil
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return "", fmt.Errorf("read whether cluster %s has started: %w", cluster.Hex(), err)
	case string(data[:n]) == outcomeTakenBack:
		return outcomeTakenBack, nil
	}
	return outcomeStarted, nil
}

// decideOutcome records want as the outcome of a restore, unless an outcome is already recorded. If the recorded
// outcome differs from want, it returns the error passed as lost.
func decideOutcome(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID, want string, lost error) error {
	if _, err := bucket.PutIfAbsent(ctx, outcomeKey(cluster), []byte(want)); err != nil {
		return fmt.Errorf("write %s: %w", outcomeKey(cluster), err)
	}
	if got, err := readOutcome(ctx, bucket, cluster); err != nil || got == want {
		return err
	}
	return lost
}

// RecordStart records that a restored cluster has started, after which a TakeBack cannot undo the restore. A completed
// TakeBack leaves no trace, so the caller must then check that it still owns the bucket.
func RecordStart(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) error {
	return decideOutcome(ctx, bucket, cluster, outcomeStarted, ErrTakenBack)
}

// IsTakenBack reports whether a TakeBack has begun to undo the restore of cluster into successor, or has completed.
func IsTakenBack(ctx context.Context, bucket objectstore.Bucket, cluster, successor kafka.UUID) (bool, error) {
	// The outcome is read first, because a TakeBack deletes it after the claim.
	if outcome, err := readOutcome(ctx, bucket, successor); err != nil || outcome == outcomeTakenBack {
		return err == nil, err
	}
	claims, err := Claims(ctx, bucket, cluster)
	return err == nil && len(claims) == 0, err
}

// TakeBack undoes a restore whose cluster has never started.
type TakeBack struct {
	Successor kafka.UUID
	// Clusters lists the clusters that regain ownership of their objects. It is empty if an interrupted TakeBack has
	// already deleted the successor's claims on them.
	Clusters []kafka.UUID
	// Keys lists the successor's objects, which Execute deletes.
	Keys []string
	// Revert undoes what the restore has written under the prefix of one of Clusters. It may be nil.
	Revert func(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) error
}

func startedError(cluster kafka.UUID) error {
	return fmt.Errorf("cluster %s has started, so it may have accepted records or deleted objects: its restore cannot "+
		"be undone", cluster.Hex())
}

// PlanTakeBack plans undoing a restore, without changing anything. from is the cluster that the restore created. It
// fails unless the bucket proves that this cluster has never started.
func PlanTakeBack(ctx context.Context, bucket objectstore.Bucket, from kafka.UUID) (*TakeBack, error) {
	t := &TakeBack{Successor: from}
	outcome, err := readOutcome(ctx, bucket, from)
	if err != nil {
		return nil, err
	}
	revocable, err := t.findClaims(ctx, bucket)
	switch {
	case err != nil:
		return nil, err
	case outcome == outcomeStarted:
		return nil, startedError(from)
	case outcome == outcomeTakenBack: // an earlier TakeBack was interrupted
	case len(t.Clusters) == 0:
		return nil, fmt.Errorf("no claim in this store names cluster %s as its successor: `firn cluster health` on the "+
			"old cluster names the successor", from.Hex())
	case !revocable:
		return nil, fmt.Errorf("the bucket does not show whether cluster %s has started: only a restore at feature "+
			"level 10 or higher, into new directories and not in place of another restore, can be undone", from.Hex())
	}
	err = bucket.List(ctx, from.Hex()+"/", "", func(object objectstore.ObjectInfo) error {
		// A restore uploads no records under the new cluster's id, so a segment or backup object there means that the cluster
		// has started.
		if _, err := segment.ParseKey(object.Key); err == nil || strings.HasPrefix(object.Key, from.Hex()+"/backup/") {
			return startedError(from)
		}
		if object.Key != outcomeKey(from) {
			t.Keys = append(t.Keys, object.Key)
		}
		return nil
	})
	return t, err
}

// findClaims sets t.Clusters to the clusters that the successor has taken over, and reports whether any of these claims
// is revocable. There may be several, because later restores can add topics from other clusters.
func (t *TakeBack) findClaims(ctx context.Context, bucket objectstore.Bucket) (revocable bool, err error) {
	clusters, err := Clusters(ctx, bucket)
	if err != nil {
		return false, err
	}
	for _, cluster := range clusters {
		switch claim, err := successor(ctx, bucket, cluster); {
		case err != nil:
			return false, err
		case claim == nil:
		case cluster == t.Successor:
			return false, fmt.Errorf("%w: take that restore back first", claim)
		case claim.Successor == t.Successor:
			t.Clusters, revocable = append(t.Clusters, cluster), revocable || claim.Revocable
		}
	}
	return revocable, nil
}

// Execute deletes the successor's objects, and then its claims. An interrupted run can be planned and executed again.
func (t *TakeBack) Execute(ctx context.Context, bucket objectstore.Bucket) error {
	if err := decideOutcome(ctx, bucket, t.Successor, outcomeTakenBack, startedError(t.Successor)); err != nil {
		return err
	}
	const batch = 1000 // the most keys that S3 deletes in one request
	for keys := range slices.Chunk(t.Keys, batch) {
		if err := bucket.Delete(ctx, keys...); err != nil {
			return fmt.Errorf("delete the objects of cluster %s: %w", t.Successor.Hex(), err)
		}
	}
	for _, cluster := range t.Clusters {
		claim, err := successor(ctx, bucket, cluster)
		if claim != nil && claim.Successor != t.Successor { // another restore has replaced the claim in the meantime
			return claim
		}
		if err == nil && t.Revert != nil { // before deleting the claim, which a retry needs to find the cluster
			err = t.Revert(ctx, bucket, cluster)
		}
		if err == nil {
			err = bucket.Delete(ctx, claimKey(cluster))
		}
		if err != nil {
			return fmt.Errorf("delete the claim on cluster %s: %w", cluster.Hex(), err)
		}
	}
	return bucket.Delete(ctx, outcomeKey(t.Successor))
}
