package checkpoint

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// The first urgentBurst urgent changes each get a checkpoint at once. After that there is one every urgentInterval, so
// that a script which changes a thousand ACLs does not write a thousand checkpoints.
const (
	urgentBurst    = 5
	urgentInterval = 10 * time.Second
)

// isUrgent reports whether a metadata change needs an immediate checkpoint, because a restore without it would lose a
// safeguard. Such changes are: changed ACLs or credentials, a new hold on a topic, and a new offset ceiling. Adding an
// ACL counts too, because a new ACL can take rights away.
func isUrgent(before, after *image.Image, delta image.Delta) bool {
	held := func(resource image.ConfigResource) bool {
		old, _ := before.TopicInfo(resource.Name)
		next, _ := after.TopicInfo(resource.Name)
		return resource.Topic && settings.IsHeld(next.Configs) && !settings.IsHeld(old.Configs)
	}
	raised := func(tp kafka.TopicIDPartition) bool {
		ceiling := tierOf(after, tp).Ceiling
		return ceiling > 0 && ceiling != tierOf(before, tp).Ceiling
	}
	return delta.ACLsChanged || len(delta.CredentialsChanged) > 0 || slices.ContainsFunc(delta.ConfigsChanged, held) ||
		slices.ContainsFunc(delta.TierChanged, raised)
}

// urges reports whether delta calls for an immediate checkpoint: it is an urgent change, or a controller election while
// an urgent change is not yet checkpointed.
func (t *tracker) urges(delta image.Delta) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.urgent > t.covered && (t.urgent == delta.Index || delta.ControllerChanged)
}

// paceUrgent wakes the writer for urgent changes, rate-limited by urgentBurst and urgentInterval, until ctx ends.
func (w *Writer) paceUrgent(ctx context.Context) {
	var restedAt time.Time // the time from which a full burst is allowed again
	for {
		select {
		case <-w.urgent:
		case <-ctx.Done():
			return
		}
		w.tracker.nudge()
		owed := max(time.Until(restedAt), 0) + urgentInterval
		restedAt = time.Now().Add(owed)
		if retry.Sleep(ctx, owed-(urgentBurst-1)*urgentInterval) != nil {
			return
		}
	}
}
