package restore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Succession identifies the cluster that a plan is restored into, and the earlier restores that it may replace.
type Succession struct {
	// Into is the cluster that receives the topics, or zero if that cluster does not exist yet.
	Into kafka.UUID
	// TakeOver is the previously restored cluster whose ownership this restore replaces; zero for none.
	TakeOver kafka.UUID
	// Interrupted is like TakeOver, but applies only if that cluster's restore never finished; zero for none.
	Interrupted kafka.UUID
	// AllowDamaged accepts that another cluster's checkpoint is archived. It then counts as an unreadable successor.
	AllowDamaged bool
}

// UnfinishedClaim returns the takeover record of a cluster if the restore that wrote it has not finished, or else nil.
// A restore finishes by writing the new cluster's first checkpoint, and its node does not start before that.
func UnfinishedClaim(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (
	*checkpoint.TakenError, error,
) {
	claims, err := checkpoint.Claims(ctx, bucket, cluster)
	if err != nil || len(claims) != 1 {
		return nil, err
	}
	if exists, err := HasState(ctx, bucket, claims[0].Successor); exists || err != nil {
		return nil, err
	}
	return claims[0], nil
}

// HasState reports whether the bucket holds a checkpoint, a remote segment or backed-up records of a cluster.
func HasState(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	if newest, err := checkpoint.NewestKey(ctx, bucket, cluster); newest != "" || err != nil {
		return newest != "", err
	}
	return hasRecords(ctx, bucket, cluster)
}

// hasRecords reports whether a cluster has uploaded records of its own, as a remote segment or in its backup.
func hasRecords(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (bool, error) {
	if found, err := hasSegments(ctx, bucket, cluster.Hex()+"/"); found || err != nil {
		return found, err
	}
	return backup.Location{Bucket: bucket, Cluster: cluster}.HasRecords(ctx)
}

// Check returns an error if the restore would orphan another cluster's uploads, or could not take ownership of the
// objects that it restores. Otherwise it reports whether s.Into already owns them, so that no claim needs to be
// written. It does not modify the bucket.
func (s Succession) Check(ctx context.Context, bucket objectstore.Bucket, plan *Plan) (owns bool, err error) {
	claims, err := checkpoint.Claims(ctx, bucket, plan.Cluster)
	if err != nil {
		return false, err
	}
	owner := plan.Cluster
	if len(claims) > 0 {
		owner = claims[len(claims)-1].Successor
	}
	if err := checkOrigins(ctx, bucket, plan, owner); err != nil || len(claims) == 0 {
		return false, err
	}
	if owner == s.Into {
		return true, checkRemaining(ctx, bucket, plan, claims[:len(claims)-1])
	}
	if owner == s.Interrupted && len(claims) == 1 {
		if finished, err := HasState(ctx, bucket, owner); !finished || err != nil {
			return false, err
		}
	}
	return false, s.checkTakeOver(ctx, bucket, plan, claims)
}

// joinAdvice is the hint for an operator who mistakenly runs the restore on more than one node.
const joinAdvice = "if that restore ran on another node of this cluster, start this node with empty directories " +
	"instead, and it joins"

// checkTakeOver rejects restoring a cluster that a successor already owns, unless s.TakeOver names that successor and
// no records were uploaded since.
func (s Succession) checkTakeOver(ctx context.Context, bucket objectstore.Bucket, plan *Plan,
	claims []*checkpoint.TakenError,
) error {
	first, owner := claims[0], claims[len(claims)-1].Successor
	if plan.selected && s.TakeOver != first.Successor {
		read, err := checkpoint.Read(ctx, bucket, owner)
		if err != nil && !errors.Is(err, checkpoint.ErrNone) {
			return err
		}
		if err == nil && !slices.ContainsFunc(plan.Topics, func(topic Topic) bool { return hasTopic(read, topic.ID) }) {
			return fmt.Errorf("%w, so its other topics can be added only to cluster %s: stop that cluster's node, and "+
				"run this command with its settings and directories; if those are lost, first run `firn restore "+
				"--cluster %[2]s`", first, owner.Hex())
		}
	}
	switch advice, err := adviseSuccessor(ctx, bucket, claims); {
	case err != nil:
		return err
	case advice != "":
		return fmt.Errorf("%w, and restoring it again would lose the records that were uploaded since: %s; if the "+
			"restored cluster is lost too, use `firn restore %s`", first, joinAdvice, advice)
	case s.TakeOver != first.Successor:
		return fmt.Errorf("%w: %s; if the restored cluster is lost too, use `firn restore --cluster %s`, or, to "+
			"repeat the restore in its place, --cluster %s --take-over %s", first, joinAdvice, owner.Hex(),
			plan.Cluster.Hex(), first.Successor.Hex())
	}
	return nil
}

// checkOrigins returns an error if the plan's cluster no longer owns the objects that it inherited from a predecessor,
// because a restore with --take-over has claimed them.
func checkOrigins(ctx context.Context, bucket objectstore.Bucket, plan *Plan, owner kafka.UUID) error {
	checked := map[kafka.UUID]bool{plan.Cluster: true}
	for i := range plan.Topics {
		for _, origin := range plan.Topics[i].Origins {
			if checked[origin] {
				continue
			}
			checked[origin] = true
			other, err := checkpoint.Owner(ctx, bucket, origin)
			if err != nil {
				return err
			}
			if other != owner && other != origin {
				return fmt.Errorf("%w: topic %s of cluster %s now belongs to cluster %s: use `firn restore --cluster %[4]s` "+
					"instead", checkpoint.ErrSuperseded, plan.Topics[i].Name, plan.Cluster.Hex(), other.Hex())
			}
		}
	}
	return nil
}

// checkRemaining rejects a topic that an intermediate cluster in the chain of takeovers has restored, and may have
// changed since.
func checkRemaining(ctx context.Context, bucket objectstore.Bucket, plan *Plan, middle []*checkpoint.TakenError) error {
	for _, claim := range slices.Backward(middle) {
		read, err := checkpoint.Read(ctx, bucket, claim.Successor)
		if err != nil && !errors.Is(err, checkpoint.ErrNone) {
			return err
		}
		for i := range plan.Topics {
			topic := &plan.Topics[i]
			newer := read != nil && hasTopic(read, topic.ID)
			if !newer {
				if newer, err = hasSegments(ctx, bucket, segment.TopicPrefix(claim.Successor, topic.ID)); err != nil {
					return err
				}
			}
			if newer {
				return fmt.Errorf("cluster %s has a newer state of topic %s: restore it with --cluster %[1]s",
					claim.Successor.Hex(), topic.Name)
			}
		}
	}
	return nil
}

func hasTopic(read *checkpoint.Checkpoint, id kafka.TopicID) bool {
	_, found := read.Image().TopicByID(id)
	return found || slices.ContainsFunc(read.Deleted, func(d checkpoint.DeletedTopic) bool { return d.Topic.ID == id })
}

// adviseSuccessor returns the `firn restore` flags that select the newest successor cluster, or "" if no successor has
// uploaded records, as segments or in its backup. A cluster without a checkpoint is ignored: its restore never
// finished, so no client has written to it.
func adviseSuccessor(ctx context.Context, bucket objectstore.Bucket, claims []*checkpoint.TakenError) (string, error) {
	advice := ""
	for i, claim := range slices.Backward(claims) {
		newest, err := checkpoint.NewestKey(ctx, bucket, claim.Successor)
		if err != nil {
			return "", err
		}
		if newest == "" {
			continue
		}
		if advice == "" {
			advice = "--cluster " + claim.Successor.Hex()
			if i+1 < len(claims) {
				advice += " --take-over " + claims[i+1].Successor.Hex()
			}
		}
		if uploaded, err := hasRecords(ctx, bucket, claim.Successor); uploaded || err != nil {
			return advice, err
		}
	}
	return "", nil
}

// hasSegments reports whether any segment or manifest object exists under prefix, whether or not a checkpoint lists it.
func hasSegments(ctx context.Context, bucket objectstore.Bucket, prefix string) (found bool, err error) {
	err = bucket.List(ctx, prefix, "", func(object objectstore.ObjectInfo) error {
		if _, err := segment.ParseKey(object.Key); err == nil {
			found = true
			return fs.SkipAll
		}
		return nil
	})
	if err != nil {
		return false, fmt.Errorf("look for remote segments under %s: %w", prefix, err)
	}
	return found, nil
}
