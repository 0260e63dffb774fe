package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/lifecycle"
	plan "github.com/firnlog/firn/tiering/restore"
)

// build creates the restored metadata and logs.
func (r *restoration) build(ctx context.Context) error {
	files := r.files
	files.Registerer = prometheus.NewRegistry() // these metrics are not served
	files.Restoring, files.NewCluster = true, r.cluster
	building, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	files.Waiting = func(meta *metastore.Store) (end func()) {
		if sharesMetadata(meta.Image(), files.Config.NodeID) { // startup would wait forever for the other voters
			giveUp(fmt.Errorf("node %d belongs to a cluster of several nodes, but individual topics can be restored only into "+
				"a single-node cluster: restore them into other directories", files.Config.NodeID))
		}
		return func() {}
	}
	parts := lifecycle.New(files.Logger)
	if err := r.buildOn(building, parts, files); err != nil {
		if cause := context.Cause(building); cause != nil && ctx.Err() == nil {
			err = cause
		}
		return errors.Join(err, parts.Stop(context.WithoutCancel(ctx)))
	}
	return parts.Stop(ctx)
}

// sharesMetadata reports whether img lists a voter other than node.
func sharesMetadata(img *image.Image, node kafka.BrokerID) bool {
	return slices.ContainsFunc(img.Voters, func(voter image.Voter) bool { return voter.ID != node })
}

func (r *restoration) buildOn(ctx context.Context, parts *lifecycle.Parts, files base.Options) error {
	b, err := base.Open(ctx, parts, files)
	if err != nil {
		return err
	}
	parts.Run("logs", b.Logs.Run)
	if err := r.checkTarget(b.Meta.Image()); err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return r.checkLevel(b.Meta.Image()) },
		func() error { return r.checkOwnBucket(ctx, b) },
		func() error { return r.claim(ctx) },
		func() error { return r.recordChoice(ctx) },
		func() error { return r.convertBackup(ctx, b.Meta.Image()) },
		func() error { return r.markTopics() },
		func() error { return r.markUnstarted(b) },
		func() error { return r.discardAttempt(ctx, b) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := b.Register(ctx, nil); err != nil {
		return err
	}
	r.fitPlan(b)
	if err := r.restoreSettings(ctx, b); err != nil {
		return err
	}
	if err := r.pauseExports(ctx, b); err != nil {
		return fmt.Errorf("pause the managed tables: %w", err)
	}
	if err := r.restoreDeleted(ctx, b); err != nil {
		return err
	}
	for i := range r.plan.Topics {
		err := r.restoreTopic(ctx, b, &r.plan.Topics[i])
		if err == nil {
			err = r.restoreTopicLink(ctx, b, &r.plan.Topics[i])
		}
		if err != nil {
			return fmt.Errorf("restore topic %s: %w", r.plan.Topics[i].Name, err)
		}
	}
	for _, a := range r.plan.Attachments {
		if err := restoreAttachment(ctx, b, a); err != nil {
			return fmt.Errorf("restore the attachment of cluster %s: %w", a.Cluster.Hex(), err)
		}
	}
	if err := r.restoreLinks(ctx, b); err != nil {
		return err
	}
	r.plan.Erasures = slices.DeleteFunc(r.plan.Erasures, func(e *image.Erasure) bool {
		_, added := b.Meta.Image().Erasure(e.ID) // an interrupted restore may have added it
		return added
	})
	if err := r.restoreErasures(ctx, b); err != nil {
		return err
	}
	return r.restoreInheritance(ctx, b)
}

// markUnstarted makes a new node record its first start in the bucket, until which --take-back can undo the restore.
func (r *restoration) markUnstarted(b *base.Base) error {
	if r.existing {
		return nil
	}
	return node.MarkUnstarted(b)
}

// fitPlan adapts the plan to the target node. It sets the offset ceilings, which keep new records from reusing lost
// offsets, and adjusts settings so that the target's defaults delete no restored records. In a dry run b is nil, and an
// existing node is assumed to have no dynamic settings.
func (r *restoration) fitPlan(b *base.Base) {
	cfg := &r.files.Config
	target := plan.Target{
		NodeID: strconv.Itoa(int(cfg.NodeID)), Layers: settings.BrokerLayers{Static: cfg.Settings.Lookup},
		Existing: r.addsTopics(),
	}
	if r.existing && b != nil {
		target.Layers = b.Layers(b.Meta.Image())
	}
	if r.options.ReuseOffsets || breakage.RestoreReusesOffsets {
		r.reuse = ReuseRequested
	} else {
		r.plan.SetCeilings()
		if r.options.OffsetGap > 0 {
			r.plan.LimitGaps(r.options.OffsetGap)
		}
	}
	if names := keepPaused(r.plan); len(names) > 0 {
		r.files.Logger.Warn("restoring topics with unlimited retention: "+keptPausedText, "topics", names)
	}
	r.limits = r.plan.ProtectHistory(target)
}

// checkTarget sets r.cluster to the cluster in the target directories, and returns an error if that cluster cannot
// accept the restored topics.
func (r *restoration) checkTarget(img *image.Image) error {
	r.cluster = img.ClusterID
	if r.cluster == r.plan.Cluster {
		return fmt.Errorf("the directories already belong to cluster %s: there is nothing to restore; start it with `firn "+
			"serve`", r.cluster.Hex())
	}
	for i := range r.plan.Topics {
		topic := &r.plan.Topics[i]
		if err := checkDetached(img, append([]kafka.UUID{r.plan.Cluster}, topic.Origins...)); err != nil {
			return err
		}
		switch own, exists := img.TopicInfo(topic.Name); {
		case r.unfinished != nil && slices.Contains(r.unfinished.Topics, topic.Name):
			continue // the interrupted restore passed these checks, and the node has not run since
		case exists && own.ID == topic.ID:
			return fmt.Errorf("topic %s already exists on this node, where an earlier restore has added it: start the "+
				"node with `firn serve`, or leave out this topic", topic.Name)
		case exists:
			return fmt.Errorf("another topic named %s already exists on this node: restore into other directories, or "+
				"start the node and delete that topic if you do not need its records", topic.Name)
		}
		if _, exists := img.TopicByID(topic.ID); exists {
			return fmt.Errorf("topic %s already exists on this node under another name", topic.Name)
		}
		// Do not restore the topic twice: this node may have added, rewritten or erased records that the old checkpoint does
		// not reflect.
		if deleted, exists := img.Deleted(topic.ID); exists {
			return fmt.Errorf("topic %s was already restored to this node and then deleted: start the node and bring it "+
				"back with `firn undo topic %s`", topic.Name, deleted.Topic.Name)
		}
	}
	return nil
}

// level returns the feature level that the restored topics need.
func (r *restoration) level() int16 {
	return min(r.plan.Checkpoint.FeatureLevel, knownLevel(r.files.Features))
}

// checkLevel returns an error if an existing node is below the level of the old cluster, whose objects, settings and
// erasures may have formats that the node's level excludes. It must run before the restore marks the node, which cannot
// start, and so cannot raise its level, until the restore is done.
func (r *restoration) checkLevel(target *image.Image) error {
	if needed := r.level(); r.existing && !target.Supports(needed) {
		return fmt.Errorf("the topics of cluster %s need feature level %d, but this node is at level %d: start the node, "+
			"run `%s` and stop it again, or restore into other directories", r.plan.Cluster.Hex(), needed,
			target.FeatureLevel(command.Feature), command.RaiseCommand(needed))
	}
	return nil
}

// knownLevel returns the highest feature level that this binary supports.
func knownLevel(features []command.FeatureRange) int16 {
	for _, f := range features {
		if f.Name == command.Feature {
			return f.Max
		}
	}
	return 0
}
