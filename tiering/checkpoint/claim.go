package checkpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

// claimObject is stored at <cluster id>/claim by the cluster that takes over that prefix. Without a claim, the
// original cluster owns the prefix. It is JSON so that operators can read it:
//
//	{"cluster":"<hex>","successor":"<hex>","written_at":<Unix ms>}
type claimObject struct {
	Cluster   string `json:"cluster"`
	Successor string `json:"successor"`
	WrittenAt int64  `json:"written_at"`
	Revocable bool   `json:"revocable,omitempty"` // see TakeRevocably
}

const (
	// maxClaimBytes limits the read of a claim object. A valid claim is much smaller.
	maxClaimBytes = 4096
	// maxSuccessions bounds a chain of claims, in case manual edits have created a cycle.
	maxSuccessions = 64
)

// ErrSuperseded means that another cluster has taken over this cluster's prefix. This cluster must no longer write or
// delete objects there.
var ErrSuperseded = errors.New("another cluster has taken over this cluster's prefix in the bucket")

// ErrNotOwner means that the ownership check has found that this cluster must not write to the bucket, for example
// because another cluster has taken it over.
var ErrNotOwner = errors.New("this cluster does not own the bucket")

// TakenError reports which successor has taken over a cluster.
type TakenError struct {
	Cluster, Successor kafka.UUID
	At                 time.Time
	Revocable          bool // see TakeRevocably
}

// Error names both clusters.
func (e *TakenError) Error() string {
	return fmt.Sprintf("cluster %s was taken over by cluster %s at %s", e.Cluster.Hex(), e.Successor.Hex(),
		e.At.UTC().Format(time.RFC3339))
}

// Is matches ErrSuperseded.
func (e *TakenError) Is(target error) bool { return target == ErrSuperseded }

// successor reads a cluster's claim object and returns the takeover that it records, or nil if there is no claim.
func successor(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (*TakenError, error) {
	key := claimKey(cluster)
	data := make([]byte, maxClaimBytes)
	n, err := bucket.Get(ctx, key, 0, data)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return nil, nil
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return nil, fmt.Errorf("read the owner of cluster %s: %w", cluster.Hex(), err)
	}
	var claim claimObject
	err = json.Unmarshal(data[:n], &claim)
	var id kafka.UUID
	if err == nil {
		id, err = parseHex(claim.Successor)
	}
	if err == nil && claim.Cluster != cluster.Hex() {
		err = fmt.Errorf("the claim is for cluster %q", claim.Cluster)
	}
	if err != nil {
		return nil, &CorruptError{Key: key, Err: err}
	}
	return &TakenError{
		Cluster: cluster, Successor: id, At: time.UnixMilli(claim.WrittenAt), Revocable: claim.Revocable,
	}, nil
}

// Owner returns the cluster that now owns a cluster's prefix in the bucket: the last successor that took it over, or
// the cluster itself if there is none.
func Owner(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (kafka.UUID, error) {
	claims, err := Claims(ctx, bucket, cluster)
	if len(claims) > 0 {
		cluster = claims[len(claims)-1].Successor
	}
	return cluster, err
}

// Take writes a claim that transfers cluster's prefix in the bucket to a successor cluster (by). Among competing
// successors one wins, and the others get a *TakenError. It is idempotent for the winner.
func Take(ctx context.Context, bucket objectstore.Bucket, cluster, by kafka.UUID, now time.Time) error {
	return take(ctx, bucket, cluster, by, encodeClaim(cluster, by, now, false))
}

// TakeRevocably is like Take, but a TakeBack can undo it until the successor calls RecordStart, which it must do before
// serving clients.
func TakeRevocably(ctx context.Context, bucket objectstore.Bucket, cluster, by kafka.UUID, now time.Time) error {
	return take(ctx, bucket, cluster, by, encodeClaim(cluster, by, now, true))
}

func take(ctx context.Context, bucket objectstore.Bucket, cluster, by kafka.UUID, claim []byte) error {
	_, err := bucket.PutIfAbsent(ctx, claimKey(cluster), claim)
	if err != nil {
		return fmt.Errorf("take over cluster %s: %w", cluster.Hex(), err)
	}
	return confirm(ctx, bucket, cluster, by)
}

// Replace takes a cluster over from a successor that never started. If that successor does run, it stops at its next
// ownership check.
func Replace(ctx context.Context, bucket objectstore.Bucket, cluster, from, by kafka.UUID, now time.Time) error {
	taken, err := successor(ctx, bucket, cluster)
	switch {
	case err != nil:
		return err
	case taken == nil:
		return Take(ctx, bucket, cluster, by, now)
	case taken.Successor != from && taken.Successor != by:
		return taken
	}
	// This PUT is unconditional. If two callers race to replace the same successor, the last write wins. The loser
	// finds out in confirm, or at its next ownership check.
	if err := putObject(ctx, bucket, claimKey(cluster), encodeClaim(cluster, by, now, false)); err != nil {
		return fmt.Errorf("take over cluster %s: %w", cluster.Hex(), err)
	}
	return confirm(ctx, bucket, cluster, by)
}

// confirm reads the claim back and checks that it names the expected successor (by). The PUT's result is not
// sufficient: the store may ignore conditional PUTs, and a response may have been lost.
func confirm(ctx context.Context, bucket objectstore.Bucket, cluster, by kafka.UUID) error {
	taken, err := successor(ctx, bucket, cluster)
	switch {
	case err != nil:
		return err
	case taken == nil:
		return fmt.Errorf("take over cluster %s: the claim that was just written is missing", cluster.Hex())
	case taken.Successor != by:
		return taken
	}
	return nil
}

func encodeClaim(cluster, by kafka.UUID, now time.Time, revocable bool) []byte {
	data, err := json.Marshal(claimObject{
		Cluster: cluster.Hex(), Successor: by.Hex(), WrittenAt: now.UnixMilli(), Revocable: revocable,
	})
	if err != nil {
		panic(err) // strings and a number can always be encoded
	}
	return append(data, '\n')
}
