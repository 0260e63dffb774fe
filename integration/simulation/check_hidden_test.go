//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
)

const (
	hiddenObjectsRead = "the objects of hidden records were read"
	hiddenExpired     = "hidden records expired"
	heldPastDue       = "a hold kept hidden records that were due"

	longestWait = time.Minute // no part sets a higher firn.undo.ms
)

// hiddenRecords checks that removed records are hidden for their wait, that their objects stay until they are due, and
// that a hold keeps the log start offset where it is. At the end, everything that is due must leave the metadata and the
// disks. noLeakedObjects follows the objects from there.
func hiddenRecords(a *actor) {
	var grace time.Duration
	loaded := false
	load := func(a *actor) {
		config, err := a.nodes()[0].config()
		a.must("load the configuration", err)
		grace, loaded = config.Tier.Grace, true
	}
	a.on(preparing, load)
	last, elected := remember[change](a), remember[change](a)
	a.eachChange(func(a *actor, c change) {
		before := last.of(c.placed)
		if c.index <= before.index {
			return
		}
		if before.Partition == nil || c.Leader != before.Leader {
			*elected.of(c.placed) = c
		}
		if before.Partition != nil && before.Tier != nil && c.Tier != nil && c.Tier.Version == before.Tier.Version+1 {
			if !loaded && c.Tier.VisibleStart() > 0 { // retention also runs during the hooks of earlier parts
				load(a)
			}
			wait := a.observer.undoLimitsOf(c.id.ID).waitSince(*elected.of(c.placed), a.undoLimit, grace)
			judgeRemoval(a, before.Tier, c, wait)
			judgeDueTimes(a, *before, c, wait)
		}
		*before = c
	})
	a.every(3*a.session, readHiddenObjects)
	a.on(probing, func(a *actor) {
		img := a.sample().image
		a.dropOfUnknownAge(img)
		a.within(a.afterCleanup(longestWait+time.Minute), "hidden records and deleted topics are removed", func() error {
			time.Sleep(time.Second)
			return a.findKeptSince(img)
		})
		a.within(a.afterCleanup(2*time.Minute), "the logs of deleted topics have left all disks", func() error {
			return a.findLogs(func(name string) bool { return strings.Contains(name, "-parked") })
		})
	})
}

// judgeRemoval judges how one command has moved the start. The elapsed time is that after the command.
func judgeRemoval(a *actor, before *image.TierState, c change, wait possibleWait) {
	removed, hidden := c.Tier.Start > before.Start, c.Tier.VisibleStart() > before.VisibleStart()
	switch {
	case c.held && before.Segments > 0 && (removed || hidden):
		a.failf("%v is under a hold, and its start has moved from %+v to %+v", c.placed, before, c.Tier)
	case !removed:
	case a.excuse("link-gap", c.Tier.Start <= a.deletedAtSource(c.placed)):
	case before.Undo.Hides():
		if c.Tier.Start > before.Undo.DueEnd(c.elapsedMs) {
			a.failf("%v has removed hidden records at %d ms, before they were due: %v", c.placed, c.elapsedMs,
				before.Undo.Ranges())
		}
		a.reach(hiddenExpired, 1)
	case wait.hides && before.Segments > 0:
		a.failf("%v has removed the records from offset %d on without hiding them first", c.placed, before.Start)
	}
}

// judgeDueTimes checks the wait of newly hidden records, and that only a drop makes others due earlier.
func judgeDueTimes(a *actor, previous, c change, wait possibleWait) {
	before, earliestMs := previous.Tier, c.elapsedMs
	if c.loaded { // the command came at some time since the previous change
		earliestMs = previous.elapsedMs
	}
	for _, now := range c.Tier.Undo.Ranges() {
		if added := now.End > before.VisibleStart(); now.DueMs-c.elapsedMs > wait.maxMs ||
			added && now.DueMs-earliestMs < wait.minMs {
			a.failf("%v hides %v at %d ms, but its wait is within %+v", c.placed, c.Tier.Undo.Ranges(), c.elapsedMs, wait)
		}
		earlier := before.Undo.Ranges()
		at := slices.IndexFunc(earlier, func(r image.HiddenRange) bool { return r.End >= min(now.End, before.VisibleStart()) })
		if at >= 0 && now.DueMs < earlier[at].DueMs && !a.excuse("dropped-records", now.DueMs == 0 && a.has("undo-records")) {
			a.failf("%v hid %v, and now %v", c.placed, earlier, c.Tier.Undo.Ranges())
		}
	}
}

// readHiddenObjects verifies the objects of each partition that hides uploaded records.
func readHiddenObjects(a *actor) {
	sleepAlone(time.Millisecond)
	s := a.sample()
	if s == nil {
		return
	}
	for _, p := range s.partitions {
		at := slices.IndexFunc(p.replicas, func(r seenReplica) bool {
			return p.Tier != nil && p.Tier.Undo.Hides() && p.Tier.Segments > 0 && !r.on.frozen() &&
				r.on.serving() == r.process && a.seesBucket(r.process, p.id)
		})
		if at < 0 {
			continue
		}
		_, err := a.readRemote(p.replicas[at].process, p.id, 0)
		a.must(fmt.Sprintf("read the objects of %v, which hides %v", p.placed, p.Tier.Undo.Ranges()), err)
		a.reach(hiddenObjectsRead, 1)
		if topic, _ := s.image.TopicInfoByID(p.id.ID); settings.IsHeld(topic.Configs) && p.Tier.Undo.DueEnd(s.image.ElapsedMs) > 0 {
			a.reach(heldPastDue, 1)
		}
	}
}

// dropOfUnknownAge drops the deleted topics whose last upload was pending at a restore, or has lost its logs. The age
// of their records is unknown, so they get the longest wait, which is three days with the default timers.
func (a *actor) dropOfUnknownAge(img *image.Image) {
	longest := defaultUndoLimit.Milliseconds()
	for deleted := range img.DeletedTopics() {
		unsure := slices.ContainsFunc(deleted.Uploads, func(u image.LastUpload) bool { return u.Unsure })
		if a.excuse("unsure-last-upload", unsure && deleted.MinWaitMs == longest) ||
			a.excuse("lost-last-upload", deleted.MaxWaitMs == longest && a.awaitsLostLog(deleted)) {
			a.dropWithoutLogin(deleted.Topic, img.ElapsedMs)
		}
	}
}

// dropWithoutLogin proposes what `firn undo drop` does, so that it also works with an authorizer.
func (a *actor) dropWithoutLogin(topic *image.Topic, elapsedMs int64) {
	for _, n := range a.brokers() {
		if running := n.serving(); running != nil {
			ctx, cancel := request()
			_, err := product.Inspect(running).Propose(ctx, command.DropDeleted{ID: topic.ID, ElapsedMs: elapsedMs})
			cancel()
			a.tracef("dropped %s: %v", topic.Name, err)
			return
		}
	}
}

// awaitsOnlyLostLogs reports whether awaitsLostLog explains each deleted topic whose last upload is pending.
func (s *simulation) awaitsOnlyLostLogs() (some bool) {
	for deleted := range s.newestImage().DeletedTopics() {
		if slices.ContainsFunc(deleted.Uploads, func(u image.LastUpload) bool { return !u.Done }) {
			if some = s.awaitsLostLog(deleted); !some {
				return false
			}
		}
	}
	return some
}

// awaitsLostLog reports whether a last upload is pending of a partition whose logs a permitted loss has taken.
func (s *simulation) awaitsLostLog(deleted *image.DeletedTopic) bool {
	for i, upload := range deleted.Uploads {
		parked := fmt.Sprintf("-%d.%s-parked", i, deleted.Topic.ID.Hex())
		if !upload.Done && s.mayHaveLost(kafka.TopicIDPartition{ID: deleted.Topic.ID, Partition: int32(i)}) &&
			s.findLogs(func(name string) bool { return strings.Contains(name, parked) }) == nil {
			return true
		}
	}
	return false
}

// findKeptSince returns an error if the metadata still has a deleted topic or hidden records of an earlier image, unless
// a hold keeps them.
func (s *simulation) findKeptSince(earlier *image.Image) error {
	img := s.sample().image
	for deleted := range earlier.DeletedTopics() {
		if now, found := img.Deleted(deleted.Topic.ID); found {
			return fmt.Errorf("%s is due at %d ms, and is still kept at %d ms", now.Topic.Name, now.DueMs(), img.ElapsedMs)
		}
	}
	for _, p := range placedIn(earlier) {
		now, found := img.PartitionByID(p.id)
		topic, _ := img.TopicInfoByID(p.id.ID)
		if found && p.Tier != nil && now.Tier.Start < p.Tier.VisibleStart() && now.Tier.Undo.Hides() &&
			!settings.IsHeld(topic.Configs) && !s.excuse("hidden-by-restore", isHiddenByRestore(now.Tier)) {
			return fmt.Errorf("%v still hides %v at %d ms", p, now.Tier.Undo.Ranges(), img.ElapsedMs)
		}
	}
	return nil
}

// isHiddenByRestore reports whether the oldest hidden records got the longest default wait when the elapsed time was 0.
// Only a restore hides records before a cluster has run.
func isHiddenByRestore(tier *image.TierState) bool {
	return tier.Undo.Ranges()[0].DueMs == defaultUndoLimit.Milliseconds()
}
