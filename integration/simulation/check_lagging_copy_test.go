//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	continuous "github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	copyRestored = "a lagging copy was restored without consent"
	copyWentBack = "a restore passed over a readable checkpoint of a lagging copy"
	copyRefused  = "a restore from a lagging copy needed consent"
	copyDamaged  = "a restore from a lagging copy named missing segments"
)

// regionalLoss is an instant at which replication stops, with the bucket's changes and the model up to then.
type regionalLoss struct {
	cluster kafka.UUID
	changes bucketChanges
	known   *knowledge
}

// laggingCopies restores copies of the bucket that received its writes and deletions late and in random order.
func laggingCopies(a *actor) {
	history := recordBucket(a)
	var losses []regionalLoss
	a.work(func(a *actor) {
		defer history.stop()
		for len(losses) < 3 && !a.over() {
			time.Sleep(between(a.random, 2*a.session, oneOf(a.random, 8*a.session, 20*a.session, 40*a.session)))
			sleepAlone(time.Millisecond)
			changes := history.look(a)
			if slices.ContainsFunc(changes, func(c bucketChange) bool { return c.kind == checkpointRoots }) {
				losses = append(losses, regionalLoss{a.newestImage().ClusterID, changes, a.knownNow()})
			}
		}
	})
	a.on(probing, func(a *actor) {
		for _, loss := range losses {
			for range 2 {
				loss.drawCopy(a).restoreAndJudge(a)
			}
		}
	})
}

// laggingCopy is one copy of the bucket, and the restore from it.
type laggingCopy struct {
	regionalLoss
	objects objectSet // before the restore
	bucket  *objectstore.Memory
	archive *objectstore.Memory // every object that the original has had

	// roots are the checkpoints whose roots the copy has, newest first, and readable those that also have their shards.
	roots, readable []*checkpoint.Checkpoint

	options firn.RestoreOptions // with the consent that the restore has needed
	report  *firn.RestoreReport
	chosen  *checkpoint.Checkpoint
	point   *continuous.Point // nil if the restore uses none
}

func (loss regionalLoss) drawCopy(a *actor) *laggingCopy {
	lag := loss.changes.drawLag(a.random, a.session)
	c := &laggingCopy{regionalLoss: loss, objects: loss.changes.arrived(a.random, lag, loss.known.taken)}
	c.bucket, c.archive = c.objects.bucket(a), loss.changes.everWritten().bucket(a)
	a.tracef("the copy of %v is %v: %q", loss.known.taken.UTC(), lag, c.objects.keys(loss.cluster.Hex()))
	c.roots, c.readable = c.checkpointsIn(a, c.archive), c.checkpointsIn(a, c.bucket)
	return c
}

func (c *laggingCopy) rootPrefix() string  { return c.cluster.Hex() + "/meta/ckpt/" }
func (c *laggingCopy) pointPrefix() string { return continuous.Prefix(c.cluster) + "points/" }

func (c *laggingCopy) pointKey() string {
	return continuous.Location{Cluster: c.cluster}.PointKey(c.point.ID)
}

// checkpointsIn reads each root of the copy with the shards of a bucket, newest first, and omits those that lack one.
func (c *laggingCopy) checkpointsIn(a *actor, from *objectstore.Memory) (all []*checkpoint.Checkpoint) {
	bucket := from.Clone()
	a.must("hide the roots", bucket.Delete(a.ended, c.changes.everWritten().keys(c.rootPrefix())...))
	for _, key := range slices.Backward(c.objects.keys(c.rootPrefix())) {
		_, err := bucket.PutIfAbsent(a.ended, key, c.objects[key])
		a.must("add "+key, err)
		if saved, err := checkpoint.Read(a.ended, bucket, c.cluster); !errors.Is(err, checkpoint.ErrNone) {
			a.must("read "+key, err)
			all = append(all, saved)
		}
		a.must("hide "+key, bucket.Delete(a.ended, key))
	}
	return all
}

func (c *laggingCopy) restoreAndJudge(a *actor) {
	config, dependencies := a.restoreTarget(&backup{bucket: c.bucket})
	if !c.restore(a, config, dependencies) {
		return
	}
	c.findChoice(a)
	c.judgeChoice(a)
	restored, err := firn.Start(a.ended, config, dependencies)
	a.must("start the restored node", err)
	img := product.Inspect(restored).Image()
	c.expectNothingUndone(a, img)
	c.expectNothingReused(a, img)
	c.judgeContents(a, img)
	a.must("stop the restored node", restored.Stop(context.Background()))
}

// restore consents to the age after a refusal, and to damage after another. It reports false for a copy without a
// usable checkpoint.
func (c *laggingCopy) restore(a *actor, config firn.Config, dependencies firn.Dependencies) bool {
	c.options = firn.RestoreOptions{Cluster: c.cluster, Force: true, Drill: new(false)}
	before := c.bucket.String()
	for {
		var err error
		if c.report, err = firn.Restore(a.ended, config, dependencies, c.options); err == nil {
			a.tracef("restored %s of the copy: %+v, %+v", c.report.CheckpointKey, c.report.Topics, c.report.Backup)
			return true
		}
		a.tracef("the restore refuses: %v", err)
		files, _ := dependencies.FS.List(machine.DataDir) // the directory need not exist
		if c.bucket.String() != before || len(files) > 0 {
			a.failf("a restore has changed the bucket or written %q, and then refused: %v", files, err)
		}
		switch {
		case c.options.At.IsZero() && !c.options.AllowDamaged:
			c.judgeRefusal(a, err)
			c.options.At = anyAge()
			a.reach(copyRefused, 1)
		case !c.options.AllowDamaged:
			c.options.At, c.options.AllowDamaged = time.Time{}, true
		case len(c.readable) == 0:
			return false
		default:
			a.failf("the copy has a readable checkpoint, but a restore refuses despite consent: %v", err)
		}
	}
}

// wholeState returns the latest state of the original of which the copy has every object, and when that was. ok is
// false if a restore cannot be expected to go back to it.
func (c *laggingCopy) wholeState(a *actor) (state objectSet, at time.Time, ok bool) {
	state, at = c.changes.lastStateIn(c.objects)
	root := state.newest(c.rootPrefix())
	i := slices.IndexFunc(c.roots, func(saved *checkpoint.Checkpoint) bool { return saved.Root.Key() == root })
	waiver := a.faults.firstWaiver.Load()
	if i < 0 || a.excuse("copy-of-full-bucket", waiver != 0 && at.UnixNano() >= waiver) ||
		a.excuse("copy-before-backup", state.newest(c.pointPrefix()) == "" && c.objects.newest(c.pointPrefix()) != "") {
		return nil, at, false
	}
	return state, at, !slices.ContainsFunc(c.roots[:i], func(later *checkpoint.Checkpoint) bool {
		return a.excuse("copy-with-later-change", !maps.Equal(shapeOf(later), shapeOf(c.roots[i])))
	})
}

// shapeOf returns the number of partitions of each topic, and the stage of each erasure.
func shapeOf(saved *checkpoint.Checkpoint) map[string]int {
	shape := map[string]int{}
	for _, t := range saved.WithDeleted().Topics {
		shape[t.Name+t.ID.String()] = len(t.Partitions)
	}
	for _, e := range saved.Erasures {
		shape[e.ID.Hex()] = int(e.Stage)
	}
	return shape
}

// judgeRefusal fails the run if the copy has a recent state that is whole.
func (c *laggingCopy) judgeRefusal(a *actor, refusal error) {
	state, at, ok := c.wholeState(a)
	if point := state.newest(c.pointPrefix()); point != "" {
		at = c.changes.writtenAt(point)
	}
	if ok && c.known.taken.Sub(at)+a.clockErrors() < consentAfter/2 { // a round may take the other half
		a.failf("the copy has all objects that the bucket had at %v, but a restore refuses: %v", at.UTC(), refusal)
	}
}

// clockErrors returns how far the clocks of two nodes have been apart at most.
func (s *simulation) clockErrors() time.Duration {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return s.model.ahead + s.model.behind
}

func (c *laggingCopy) findChoice(a *actor) {
	at := slices.IndexFunc(c.roots, func(saved *checkpoint.Checkpoint) bool {
		return saved.Root.Key() == c.report.CheckpointKey
	})
	if at < 0 {
		a.failf("the restore reports the checkpoint %s, which the copy lacks", c.report.CheckpointKey)
	}
	c.chosen = c.roots[at]
	if b := c.report.Backup; b != nil && b.PointAt != "" {
		converted, err := continuous.Location{Bucket: c.bucket, Cluster: c.cluster}.ReadRestored(a.ended)
		a.must("read the record of the restore point", err)
		if converted == nil || time.UnixMilli(converted.Point.At).UTC().Format(time.RFC3339) != b.PointAt {
			a.failf("the restore reports the point of %s, and has recorded %+v", b.PointAt, converted)
		}
		c.point = converted.Point
	}
}

// judgeChoice fails the run if a restore has lost more than it had to, or something that needs consent.
func (c *laggingCopy) judgeChoice(a *actor) {
	if c.options.AllowDamaged {
		return
	}
	if len(c.report.LostShards) > 0 || c.report.Backup != nil && len(c.report.Backup.Damaged) > 0 {
		a.failf("a restore has accepted damage without consent: %q, %+v", c.report.LostShards, c.report.Backup)
	}
	if c.chosen.Root.ID != c.readable[0].Root.ID {
		a.reach(copyWentBack, 1)
	}
	if !c.options.At.IsZero() {
		return
	}
	a.reach(copyRestored, 1)
	for _, t := range c.readable[0].Topics {
		if !slices.ContainsFunc(c.report.Topics, func(got firn.RestoredTopic) bool { return got.Name == t.Name }) {
			a.failf("a restore has dropped %s, which the newest readable checkpoint has, without consent", t.Name)
		}
	}
	prefix, chosen := c.rootPrefix(), c.chosen.Root.Key()
	if c.point != nil {
		prefix, chosen = c.pointPrefix(), c.pointKey()
		newest := c.objects.newest(prefix)
		if behind := c.changes.writtenAt(newest).Sub(c.changes.writtenAt(chosen)); behind > consentAfter*3/2+a.clockErrors() {
			a.failf("a restore has taken %s without consent, which is %v older than %s", chosen, behind, newest)
		}
	}
	if state, _, ok := c.wholeState(a); ok && (chosen < state.newest(prefix) || c.point == nil && state.newest(c.pointPrefix()) != "") {
		a.failf("a restore has taken %s, although the copy has %s and %s with all their objects", chosen,
			state.newest(c.rootPrefix()), state.newest(c.pointPrefix()))
	}
}

// expectNothingUndone compares ACLs, users, holds and erasures with the newest readable checkpoint. Each may also be
// as in a newer one, since a restore with --allow-damaged takes the shards of those that the copy has.
func (c *laggingCopy) expectNothingUndone(a *actor, img *image.Image) {
	if a.excuse("copy-unreadable-checkpoint", len(c.readable) == 0) {
		return
	}
	newest := slices.IndexFunc(c.roots, func(saved *checkpoint.Checkpoint) bool {
		return saved.Root.ID == c.readable[0].Root.ID
	})
	counts := map[string]int{}
	for _, saved := range c.roots[:newest+1] {
		for _, safeguard := range safeguardsIn(saved, img) {
			counts[safeguard]++
		}
	}
	restored := &checkpoint.Checkpoint{Erasures: img.Erasures}
	restored.Access.ACLs, restored.Access.Credentials = slices.Collect(img.ACLs()), slices.Collect(img.Credentials())
	for t := range img.TopicInfos() {
		restored.Topics = append(restored.Topics, checkpoint.Topic{Name: t.Name, Configs: t.Configs})
	}
	has := safeguardsIn(restored, img)
	for _, safeguard := range has {
		if counts[safeguard] == 0 {
			a.failf("%s is back, which %s no longer has", safeguard, c.readable[0].Root.Key())
		}
	}
	for _, safeguard := range slices.Sorted(maps.Keys(counts)) {
		if !slices.Contains(has, safeguard) && !a.excuse("copy-unreadable-checkpoint", counts[safeguard] <= newest) {
			a.failf("%s is missing, which %s has", safeguard, c.readable[0].Root.Key())
		}
	}
}

// safeguardsIn returns the ACLs and users of a checkpoint, and its holds and erasures in the topics that an image has.
func safeguardsIn(saved *checkpoint.Checkpoint, img *image.Image) (all []string) {
	for _, acl := range saved.Access.ACLs {
		all = append(all, fmt.Sprint("the ACL ", acl))
	}
	for _, credential := range saved.Access.Credentials {
		all = append(all, fmt.Sprint("the credential ", credential))
	}
	for _, t := range saved.Topics {
		if _, found := img.TopicInfo(t.Name); found && settings.IsHeld(t.Configs) {
			all = append(all, "the hold on "+t.Name)
		}
	}
	for _, e := range saved.Erasures {
		_, live := img.TopicInfoByID(e.TopicID)
		if _, deleted := img.Deleted(e.TopicID); live || deleted {
			all = append(all, "the erasure "+e.ID.Hex())
		}
	}
	return all
}

// restoredAs finds what a topic has become. The restored checkpoint may have another topic under the same name.
func (c *laggingCopy) restoredAs(id kafka.TopicID, img *image.Image) (image.TopicInfo, bool) {
	at := slices.IndexFunc(c.report.Topics, func(t firn.RestoredTopic) bool { return t.ID == id.String() })
	if at < 0 {
		return image.TopicInfo{}, false
	}
	return img.TopicInfo(c.report.Topics[at].Name)
}

// expectNothingReused checks that new records and producers get offsets and ids above all that the copy shows.
func (c *laggingCopy) expectNothingReused(a *actor, img *image.Image) {
	client := a.client(kgo.SeedBrokers(restoredAddress))
	defer client.Close()
	var producer int64
	a.within(time.Minute, "the restored node assigns a producer id", func() (err error) {
		ctx, cancel := request()
		defer cancel()
		producer, _, err = client.ProducerID(ctx)
		return err
	})
	shown := map[kafka.TopicIDPartition]int64{}
	for _, name := range c.objects.keys(c.cluster.Hex()) {
		if key, err := segment.ParseKey(name); err == nil {
			shown[key.Partition] = max(shown[key.Partition], key.EndOffset)
		}
	}
	for _, saved := range c.readable {
		if producer < saved.Root.NextProducerID {
			a.failf("the restored node assigns the producer id %d, and %s has used all below %d", producer, saved.Root.Key(),
				saved.Root.NextProducerID)
		}
	}
	if a.excuse("copy-unreadable-checkpoint", len(c.readable) == 0) {
		return
	}
	for _, t := range c.readable[0].Topics {
		for i, p := range t.Partitions {
			id := kafka.TopicIDPartition{ID: t.ID, Partition: int32(i)}
			now, found := c.restoredAs(t.ID, img)
			if !found || int(now.PartitionCount) <= i || !promisesNewOffsets(c.readable[0], id) {
				continue
			}
			var next int64
			if got, _ := img.PartitionByID(kafka.TopicIDPartition{ID: now.ID, Partition: id.Partition}); got.Tier != nil {
				next = max(got.Tier.End, got.Tier.Ceiling)
			}
			disabled := c.chosen.Root.Key() > c.readable[0].Root.Key() && !settings.IsTiered(now.Configs) &&
				!promisesNewOffsets(c.chosen, id)
			if used := max(shown[id], p.Watermark.Offset, p.Ceiling); next < used &&
				!a.excuse("copy-unreadable-checkpoint", disabled) {
				a.failf("%s-%d continues at offset %d, and the copy shows the offsets below %d", t.Name, i, next, used)
			}
		}
	}
}
