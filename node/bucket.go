package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
	"github.com/firnlog/firn/tiering/owner"
)

// OpenBucket opens the object store. A misconfigured store fails the startup. An unreachable one does not, because
// local logs work without it.
func OpenBucket(ctx context.Context, parts *lifecycle.Parts, cfg config.Config, deps Dependencies) (
	objectstore.Bucket, error,
) {
	return openBucket(ctx, parts, cfg, deps, objectstore.Dependencies{})
}

// OpenBucketForReading opens the object store without creating or writing anything.
func OpenBucketForReading(ctx context.Context, parts *lifecycle.Parts, cfg config.Config, deps Dependencies) (
	objectstore.Bucket, error,
) {
	if deps.Bucket != nil {
		return deps.Bucket, nil
	}
	deps = deps.withDefaults()
	store, err := open.ForReading(ctx, cfg.ObjectStore, objectstore.Dependencies{
		Logger: deps.Logger, Registerer: deps.Registry, FS: deps.FS, Rand: newRand(),
	})
	if err != nil {
		return nil, fmt.Errorf("firn.object.store: %w", err)
	}
	parts.OnClose("the object store", store.Close)
	return store, nil
}

// openedKey is the state database key for a hash of the last object store URL that passed the ownership check. The URL
// itself may contain a password.
const openedKey = "opened"

// openOwnBucket opens the node's object store, and creates the guard that checks that the cluster owns it. It sets
// h.bucket to the guarded bucket, and returns the unguarded one. The root directory of a file:// bucket is not created
// if the URL is the one that last passed that check.
func (h *history) openOwnBucket(ctx context.Context, parts *lifecycle.Parts, b *base.Base, deps Dependencies) (
	objectstore.Bucket, error,
) {
	name := b.Config.ObjectStore
	if deps.Bucket != nil {
		name = "in place of " + name
	}
	notes, digest := b.State.Space(state.SpaceVerify), sha256.Sum256([]byte(name))
	opened, err := notes.Get([]byte(openedKey))
	if err != nil {
		return nil, err
	}
	reopen := bytes.Equal(opened, digest[:])
	bucket, err := openBucket(ctx, parts, b.Config, deps, objectstore.Dependencies{
		Heavy: b.Heavy, Reopen: reopen, InUse: lease.InUse(b.Meta.Reserved),
	})
	if err != nil {
		return nil, err
	}
	store, _ := bucket.(*objectstore.Store) // nil if deps.Bucket supplies another implementation
	moved := opened != nil && !reopen && !b.Restoring
	h.proof = newProof(b)
	h.guard, err = owner.NewGuard(owner.Options{
		Logger: b.Logger, Writer: WriterName(b.Config.NodeID), Bucket: bucket, Metadata: b.Meta, Quorum: b.Meta,
		Notes: notes, SyncNotes: b.State.Flush, Shared: h.proof.Shared, Interval: b.Config.Tier.CheckpointInterval,
		Now: b.Now, Moved: moved, Doubted: h.verifySoon, DiscardBackup: h.discardBackup(b, bucket),
		Crashed: b.Crashed, LogEnd: func(tp kafka.TopicPartition) (int64, bool) { return comparedEnd(b, tp) },
		Uploads:  uploadsOfOthers(b),
		Replaced: func() bool { return store != nil && store.Replaced() },
		Lost: func() {
			if h.checkpoints != nil { // If the checkpoint writer does not exist yet, it will write a checkpoint when it starts.
				h.checkpoints.Request()
			}
		},
		Passed: func() error {
			if b.Restoring { // Do not record the URL: a restore may use a different URL for the store than the node will.
				return nil
			}
			if moved { // verify the new store, because the ownership check samples only its newest objects
				moved = false
				h.verifySoon()
			}
			err := notes.Set([]byte(openedKey), digest[:])
			if store != nil {
				err = errors.Join(err, store.ForgetReplaced())
			}
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	h.bucket = h.guard.Bucket()
	h.proof.Bucket = h.bucket
	if err := h.recordFirstStart(ctx, b, bucket); err != nil {
		return nil, err
	}
	return bucket, checkAtStart(ctx, b, h.guard, store)
}

// verifySoon schedules a verification of the bucket and the backup. A single node's first ownership check can call it
// before the verifier exists, so it also records the request in h.unverified.
func (h *history) verifySoon() {
	h.unverified = true
	if h.verifier != nil {
		h.verifier.Schedule()
	}
	if service := h.backup.Load(); service != nil {
		service.Verify()
	}
}

func (h *history) disowned() bool { return h.guard.Stopped() != nil }

// comparedEnd returns the end offset of a log, for comparison with the bucket. In a cluster, it is 0 if this node lacks
// the log. A single node compares neither an unavailable log, nor any with firn.log.flush.policy=os, where a power loss
// can remove records that were already uploaded.
func comparedEnd(b *base.Base, tp kafka.TopicPartition) (int64, bool) {
	inCluster := !isSingle(b.Meta.Image())
	log, err := b.Logs.Log(tp)
	if err != nil {
		return 0, inCluster
	}
	return log.EndOffset(), inCluster || b.Config.Log.FlushPolicy != config.FlushOS
}

// uploadsOfOthers returns owner.Options.Uploads.
func uploadsOfOthers(b *base.Base) owner.Uploads {
	if isSingle(b.Meta.Image()) {
		return nil
	}
	return b.Meta
}

// startCheckTimeout is how long a single node waits for its first ownership check. An unreachable store must not keep
// it from starting; it writes nothing there until a later check has passed.
const startCheckTimeout = 3 * time.Second

// checkAtStart keeps a single node from starting with a wrong store, or from outdated disks. If a restored cluster has
// taken over the bucket, the node still starts, because it may have records that the restore lacks.
func checkAtStart(ctx context.Context, b *base.Base, guard *owner.Guard, store *objectstore.Store) error {
	if !isSingle(b.Meta.Image()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	_, err := guard.Inspect(ctx)
	switch stop, stopped := errors.AsType[*owner.StopError](err); {
	case !stopped || stop.Cause == owner.TakenOver:
		return nil
	case store == nil:
		return stop
	default:
		return fmt.Errorf("cannot use the object store %s: %w", store, stop)
	}
}

func isSingle(img *image.Image) bool { return len(img.Voters) <= 1 && len(img.Brokers) <= 1 }

// WriterName returns the name by which the bucket records that this node wrote to it. It includes the host name,
// because a node that was cloned from a disk snapshot has the same id.
func WriterName(id kafka.BrokerID) string {
	host, err := os.Hostname()
	if err != nil {
		return fmt.Sprint("node ", id)
	}
	return fmt.Sprintf("node %d on %s", id, host)
}

// newProof returns the component that verifies that this node uses the same bucket as the rest of its cluster.
func newProof(b *base.Base) *owner.Proof {
	proof := &owner.Proof{
		Logger: b.Logger, NodeID: b.Config.NodeID, ClusterID: b.Meta.Image().ClusterID,
		Image: b.Meta.Image, Quorum: b.Meta, Store: b.State.Space(state.SpaceVerify), SyncStore: b.State.Flush,
	}
	if store, explicit := b.Config.Settings.Lookup("firn.object.store"); explicit {
		proof.URL = store
	}
	return proof
}

func openBucket(
	ctx context.Context, parts *lifecycle.Parts, cfg config.Config, deps Dependencies, own objectstore.Dependencies,
) (objectstore.Bucket, error) {
	if deps.Bucket != nil {
		return deps.Bucket, nil
	}
	deps = deps.withDefaults()
	own.Logger, own.Registerer, own.FS, own.Rand = deps.Logger, deps.Registry, deps.FS, newRand()
	store, err := open.Store(ctx, cfg.ObjectStore, own)
	if err != nil {
		return nil, fmt.Errorf("firn.object.store: %w", err)
	}
	parts.OnClose("the object store", store.Close)
	parts.Run("object store", store.Run)
	return store, nil
}

// newRand returns a generator for retry jitter, seeded differently on each node.
func newRand() *mathrand.Rand {
	id := kafka.NewUUID()
	return mathrand.New(mathrand.NewPCG(binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])))
}
