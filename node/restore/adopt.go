package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/owner"
	plan "github.com/firnlog/firn/tiering/restore"
)

// AdoptOptions configure Adopt.
type AdoptOptions struct {
	// Execute applies the change. If it is false, Adopt only reports what would happen.
	Execute bool
	// Force adopts a store that is newer than this node's disks, even if the broker that this node was cloned from is
	// running.
	Force bool
	// TakeBack is the id of a restored cluster that has never started. If it is set, Adopt undoes that restore. This
	// changes only the object store, so nodes may be running.
	TakeBack kafka.UUID
}

// AdoptReport describes why an object store fails the cluster's ownership check, and which records the cluster loses by
// continuing with it.
type AdoptReport struct {
	Store string `json:"store"`
	// Cause is the reason why the store fails the ownership check. It is empty if the store passes or is already adopted.
	Cause    owner.Cause `json:"cause"`
	Evidence string      `json:"evidence"`
	// Adopted is true if the adoption is recorded, so that the controller takes over the store with its next checkpoint.
	// With TakeBack, it is true if the restore was undone.
	Adopted bool `json:"adopted"`
	owner.Losses
	TakeBack *TakeBackReport `json:"take_back,omitempty"`
}

// TakeBackReport describes the restore that is undone.
type TakeBackReport struct {
	Successor string   `json:"successor"`
	Clusters  []string `json:"clusters"` // the old clusters that own their objects again
	Objects   int      `json:"objects"`  // the number of objects written by the restored cluster, which are deleted
}

// Adopt lets the cluster of a stopped node continue with an object store that lacks the cluster's objects, or that is
// newer than the node's metadata. With options.TakeBack, it undoes a restore instead.
func Adopt(ctx context.Context, cfg config.Config, deps node.Dependencies, options AdoptOptions) (
	report *AdoptReport, err error,
) {
	files := node.BaseOptions(cfg, deps)
	files.Registerer = prometheus.NewRegistry() // these metrics are not served
	parts := lifecycle.New(files.Logger)
	defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
	if !options.TakeBack.IsZero() {
		return takeBack(ctx, parts, cfg, deps, options)
	}
	metadata, err := base.OpenRecovery(parts, files, slog.New(slog.DiscardHandler)) // the upgrade is never written
	if err != nil {
		return nil, err
	}
	bucket, err := node.OpenBucket(ctx, parts, cfg, deps)
	if err != nil {
		return nil, err
	}
	adoption, err := owner.PlanAdoption(ctx, bucket, metadata)
	if err != nil {
		return nil, err
	}
	if err := rejectUndone(adoption, metadata); err != nil {
		return nil, err
	}
	if err := rejectRunning(ctx, &files, bucket, adoption); err != nil {
		return nil, err
	}
	if err := options.rejectClone(ctx, &files, bucket, adoption.Stop, metadata.Image().ClusterID); err != nil {
		return nil, err
	}
	report = &AdoptReport{Adopted: adoption.Pending}
	if store, named := bucket.(*objectstore.Store); named {
		report.Store = store.String()
	}
	if report.Losses, err = adoption.Losses(ctx); err != nil {
		return nil, fmt.Errorf("compare the object store with the metadata: %w", err)
	}
	unmarked, err := lacksMarker(ctx, bucket, metadata.Image())
	switch {
	case err != nil:
		return nil, err
	case adoption.Stop != nil:
		report.Cause, report.Evidence = adoption.Stop.Cause, adoption.Stop.Evidence
	case unmarked:
		report.Cause, report.Evidence = owner.WrongStore, "it lacks the marker by which nodes recognize a new URL"
	default:
		return report, nil
	}
	report.Adopted = options.Execute
	if !options.Execute {
		return report, nil
	}
	err = adoption.Execute(ctx, node.WriterName(cfg.NodeID), files.Now())
	if err == nil && unmarked {
		err = owner.PutMarker(ctx, bucket, metadata.Image().ClusterID)
	}
	if err != nil {
		return nil, err
	}
	return report, nil
}

// rejectUndone returns an error if this node was restored but never started, and the old cluster owns the bucket again,
// as after --take-back. Such a node need not adopt the bucket: a new restore would recreate all of its data.
func rejectUndone(adoption *owner.Adoption, metadata *metastore.Recovery) error {
	if unstarted, err := node.IsUnstarted(metadata.State()); err != nil || !unstarted || len(adoption.Reclaims()) == 0 {
		return err
	}
	return errors.New("this restored node has never started, and the old cluster owns this store, as after " +
		"--take-back: correct firn.object.store, or empty the node's directories")
}

// rejectRunning fails if an adoption would take the bucket from a running cluster. That happens if this node was
// restored from a copy of the bucket, and is now configured with the original.
func rejectRunning(ctx context.Context, files *base.Options, bucket objectstore.Bucket, adoption *owner.Adoption,
) error {
	for _, cluster := range adoption.Reclaims() {
		root, err := checkpoint.NewestRoot(ctx, bucket, cluster)
		if err == nil {
			err = askClusters(ctx, files, "it owns this store, and an adoption would stop its uploads: set "+
				"firn.object.store to the store from which this node was restored, or stop that cluster", root)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rejectClone keeps a node that was cloned from a disk snapshot from taking the bucket from the running original. This
// node is stopped, so a broker that responds with its id must be that original. Other brokers may be running.
func (o AdoptOptions) rejectClone(ctx context.Context, files *base.Options, bucket objectstore.Bucket,
	stop *owner.StopError, cluster kafka.UUID,
) error {
	if o.Force || stop == nil || stop.Cause != owner.Ahead {
		return nil
	}
	root, err := checkpoint.NewestRoot(ctx, bucket, cluster)
	if err != nil {
		return err
	}
	isOther := func(address checkpoint.Address) bool { return address.Broker != files.Config.NodeID }
	if root.Addresses = slices.DeleteFunc(root.Addresses, isOther); len(root.Addresses) == 0 {
		return nil
	}
	return askClusters(ctx, files, "this node is a clone of that broker, and an adoption would stop its uploads and "+
		"give up its newer records: stop it first; if this store is a copy, add --force", root)
}

func takeBack(ctx context.Context, parts *lifecycle.Parts, cfg config.Config, deps node.Dependencies,
	options AdoptOptions,
) (*AdoptReport, error) {
	open := node.OpenBucketForReading
	if options.Execute {
		open = node.OpenBucket
	}
	bucket, err := open(ctx, parts, cfg, deps)
	if err != nil {
		return nil, err
	}
	planned, err := checkpoint.PlanTakeBack(ctx, bucket, options.TakeBack)
	if err == nil && options.Execute {
		planned.Revert = plan.RevertConversions
		err = planned.Execute(ctx, bucket)
	}
	if err != nil {
		return nil, err
	}
	report := &AdoptReport{Cause: owner.TakenOver, Adopted: options.Execute, TakeBack: &TakeBackReport{
		Successor: planned.Successor.Hex(), Clusters: []string{}, Objects: len(planned.Keys),
	}}
	report.Missing, report.Abandoned = []owner.Range{}, []owner.Range{}
	for _, cluster := range planned.Clusters {
		report.TakeBack.Clusters = append(report.TakeBack.Clusters, cluster.Hex())
	}
	if store, named := bucket.(*objectstore.Store); named {
		report.Store = store.String()
	}
	return report, nil
}

func lacksMarker(ctx context.Context, bucket objectstore.Bucket, img *image.Image) (bool, error) {
	if len(img.Voters) <= 1 && len(img.Brokers) <= 1 {
		return false, nil
	}
	marked, err := owner.HasMarker(ctx, bucket, img.ClusterID)
	return !marked, err
}

// inheritCheckpoints records the checkpoints that the lost nodes wrote as the cluster's own, so that the bucket does
// not appear to be ahead of the metadata. It is used in the quorum recovery of a cluster without tiered storage. Such a
// cluster does not need its store, so a failure is only logged.
func inheritCheckpoints(
	ctx context.Context, parts *lifecycle.Parts, left *metastore.Recovery, cfg config.Config, deps node.Dependencies,
) {
	bucket, err := node.OpenBucket(ctx, parts, cfg, deps)
	var missed command.BucketRecord
	if err == nil {
		missed, err = owner.Inherit(ctx, bucket, left)
	}
	if err == nil {
		err = left.Inherit(missed)
	}
	if err != nil {
		node.BaseOptions(cfg, deps).Logger.Warn("failed to read the checkpoints in the object store; if health reports "+
			"bucket_ahead afterwards, run `firn tier adopt`", "err", err)
	}
}

// checkOwnBucket returns an error if topics are being added to an existing node for which the bucket fails the
// ownership check. The restore would otherwise take over objects that the node cannot use.
func (r *restoration) checkOwnBucket(ctx context.Context, b *base.Base) error {
	if !r.existing {
		return nil
	}
	if err := owner.Check(ctx, r.bucket, b.Meta); err != nil {
		return fmt.Errorf("topics can be restored into this node only from its own object store: %w", err)
	}
	return nil
}

// discardAttempt discards what an interrupted restore has written to the bucket under the cluster id that this restore
// reuses.
func (r *restoration) discardAttempt(ctx context.Context, b *base.Base) error {
	if r.unfinished == nil || r.existing {
		return nil
	}
	adoption, err := owner.PlanAdoption(ctx, r.bucket, b.Meta)
	if err != nil {
		return err
	}
	return adoption.Execute(ctx, node.WriterName(b.Config.NodeID), b.Now())
}
