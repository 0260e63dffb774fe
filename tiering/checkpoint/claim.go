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

// A claim is an object <cluster id>/claim, which is written by whoever takes over what the cluster has in the bucket.
// Where there is none, the cluster itself owns it. It is JSON, for a person who looks into a bucket:
//
//	{"cluster":"<hex>","successor":"<hex>","written_at":<Unix ms>}
type claimObject struct {
	Cluster   string `json:"cluster"`
	Successor string `json:"successor"`
	WrittenAt int64  `json:"written_at"`
	Revocable bool   `json:"revocable,omitempty"` // from feature level 10
}

const (
	// maxClaimBytes is many times what a claim has.
	maxClaimBytes = 4096
	// maxSuccessions bounds a walk along claims that name each other in a circle, which only a person can have made.
	maxSuccessions = 64
)

// ErrSuperseded says that another cluster has taken over what this one has in the bucket. Nothing may be written there
// or collected any more.
var ErrSuperseded = errors.New("another cluster has taken over this cluster's prefix in the bucket")

// ErrNotOwner says that the ownership check has failed, whatever the cause.
var ErrNotOwner = errors.New("this cluster does not own the bucket")

// TakenError says who has taken over a cluster.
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

// Is makes it an ErrSuperseded.
func (e *TakenError) Is(target error) bool { return target == ErrSuperseded }

// successor reads who has taken over a cluster; nil if nobody has.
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

// Owner follows the claims from a cluster to the one that owns its part of the bucket now: itself if there is no claim.
func Owner(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (kafka.UUID, error) {
	claims, err := Claims(ctx, bucket, cluster)
	if len(claims) > 0 {
		cluster = claims[len(claims)-1].Successor
	}
	return cluster, err
}

// Take makes a new cluster the owner of what another has in the bucket. Of several that try, one succeeds; the others
// get a *TakenError. Trying again with the same successor succeeds again.
func Take(ctx context.Context, bucket objectstore.Bucket, cluster, by kafka.UUID, now time.Time) error {
	return take(ctx, bucket, cluster, by, encodeClaim(cluster, by, now, false))
}

// TakeRevocably is Take for a successor that calls RecordStart before it serves, which allows a TakeBack until then.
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

// Replace takes a cluster over from a successor that never came to life. Whoever was named before stops at its next
// look at the claims.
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
	// It replaces what was there. Two who do that at once both name the one that they mean to replace; who comes second
	// wins, and the first is told by the look that follows, or by its next one.
	if err := putObject(ctx, bucket, claimKey(cluster), encodeClaim(cluster, by, now, false)); err != nil {
		return fmt.Errorf("take over cluster %s: %w", cluster.Hex(), err)
	}
	return confirm(ctx, bucket, cluster, by)
}

// confirm looks whose the claim is: a store may not know conditional puts, and an answer may have been lost.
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
