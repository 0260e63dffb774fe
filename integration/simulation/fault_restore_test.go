//go:build integration

package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const (
	clusterRestored    = "the workloads continued on a restored cluster"
	restoredAgain      = "a restored cluster was restored"
	restoreInterrupted = "a restore was interrupted"
	lossReported       = "a restore listed acknowledged records as lost"
	oldClusterStopped  = "the old cluster returned after a restore"
)

// restoreFault loses all disks, and follows the steps of docs/guides/disaster-recovery.md.
func restoreFault(e *episode) {
	first := e.victimWithBothRoles()
	if first == nil || e.awaitUsableCheckpoint() == nil {
		return
	}
	defer e.afflict(diskFailed, first, nil)()
	old := &diskSnapshot{image: e.newestImage(), nodes: e.nodes()}
	e.sampleReplicas()
	e.halt(machine.LoseNothing, old.nodes...)
	for _, n := range old.nodes {
		disks, _ := n.current()
		old.disks = append(old.disks, disks)
		n.wipe()
	}
	time.Sleep(between(e.random, e.session, 3*e.session))
	saved, err := checkpoint.Read(e.ended, e.bucket, old.image.ClusterID)
	e.must("read the last checkpoint", err)
	images, since := e.model.imagesFrom(saved.Root.Index)
	point := e.restorePointIn(e.bucket, old.image.ClusterID)
	planned := e.planRestore(first)
	if point != nil {
		point.takeEnds(planned)
	}
	report := e.restoreOn(first, point.consent())
	if planned.Backup != nil && report.From != planned.From {
		// A killed attempt wrote its checkpoint and lost its disks. The last attempt has restored that cluster, which has
		// no backup of its own, but must report and have all that the dry run promised.
		if !sameVerdict(planned.Backup, report.Backup) {
			e.failf("the dry run has reported %+v, and the repeated restore reports %+v", planned.Backup, report.Backup)
		}
		point.takeVerdict(e.actor, planned)
		if point != nil {
			point.rewound = report.GroupsRewound
		}
	} else {
		point.takeVerdict(e.actor, report)
	}
	e.setBack(setback{since, saved, e.cutLogs(saved, report, point), images})
	e.reach(clusterRestored, 1)
	if e.faults.restores.Add(1) > 1 {
		e.reach(restoredAgain, 1)
	}
	e.expectMetadataOf(images, e.startAlone(first))
	e.regrow(first)
	if e.random.IntN(4) == 0 && !e.defaultTimers {
		e.expectStopped(e.startCopy("lost", old, e.bucket), "bucket_taken_over")
		e.reach(oldClusterStopped, 1)
	}
}

// startAlone starts a node, and returns its metadata from before any client can change it.
func (e *episode) startAlone(n *node) *image.Image {
	n.start()
	e.awaitReturn(n)
	e.model.mu.Lock()
	defer e.model.mu.Unlock()
	return e.model.applied[0].Image
}

// planRestore returns the report of a dry run.
func (e *episode) planRestore(n *node) *firn.RestoreReport {
	config, err := n.config()
	e.must("load the configuration of "+n.host(), err)
	p := &process{owner: n, bucket: objectstoretest.NewFaulty(e.bucket, nil)}
	report, err := firn.Restore(e.ended, config, p.dependencies(nil), firn.RestoreOptions{DryRun: true})
	e.must("plan the restore on "+n.host(), err)
	return report
}

// restoreOn repeats the command until it succeeds. Some attempts are killed.
func (e *episode) restoreOn(n *node, at time.Time) (report *firn.RestoreReport) {
	config, err := n.config()
	e.must("load the configuration of "+n.host(), err)
	options, kills := firn.RestoreOptions{RewindGroups: e.random.IntN(3) == 0, At: at}, oneOf(e.random, 0, 0, 1, 3)
	e.faults.restoring.Store(true)
	defer e.faults.restoring.Store(false)
	for attempt := 0; report == nil; attempt++ {
		e.faults.restoreAttempts.Add(1)
		e.network.PowerOn(n.host())
		ctx, cancel := context.WithCancel(e.ended)
		p := &process{owner: n, bucket: objectstoretest.NewFaulty(e.bucket, nil)}
		killer := time.AfterFunc(time.Hour, func() { e.failf("the restore has not ended within an hour") })
		if attempt < kills {
			killer.Stop()
			killer = time.AfterFunc(upTo(e.random, oneOf(e.random, 100*time.Millisecond, time.Second)), func() {
				e.killRestore(p, cancel)
			})
		}
		report, err = firn.Restore(ctx, config, p.dependencies(nil), options)
		killer.Stop()
		cancel()
		if !p.crashed.Load() {
			e.must("restore the cluster on "+n.host(), err)
			break
		}
		report = nil
		if e.random.IntN(3) == 0 {
			n.wipe()
		}
	}
	e.tracef("restored on %v: %+v", n, report.Topics)
	if len(report.Damaged)+len(report.NotCommitted) > 0 {
		e.failf("the restore reports %+v", report)
	}
	return report
}

// killRestore ends a restore that has not finished, and leaves the disks as a kill or a power loss does.
func (e *episode) killRestore(p *process, cancel func()) {
	if _, err := p.owner.files().Stat(metadataDirectory + "/restore-unfinished.json"); err != nil {
		return
	}
	p.crashed.Store(true)
	p.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
	e.halt(oneOf(e.random, machine.LoseNothing, machine.LoseSome, machine.LoseAllUnsynced), p.owner)
	e.reach(restoreInterrupted, 1)
	cancel()
}

// cutLogs tells the ledgers what a restore has brought back, and returns the topics that have a new id.
func (e *episode) cutLogs(saved *checkpoint.Checkpoint, report *firn.RestoreReport, point *restorePoint) (
	recreated []string,
) {
	successor, err := firn.ParseClusterID(report.Cluster)
	e.must("parse the id of the restored cluster", err)
	restored, err := checkpoint.Read(e.ended, e.bucket, successor)
	e.must("read the checkpoint of the restored cluster", err)
	e.faults.verdicts.Store(restored.Root.Key(), report.Backup)
	reported := map[string]firn.RestoredPartition{}
	for _, t := range slices.Concat(report.Topics, report.DeletedTopics) {
		for _, p := range t.Partitions {
			reported[fmt.Sprint(t.ID, p.Partition)] = p
		}
		if e.excuse("tiered-again", t.TieredAgain) {
			e.alterations.begin(t.Name, []string{"remote.storage.enable=true"})
		}
	}
	skew := e.clockSkew()
	e.model.mu.Lock()
	defer e.model.mu.Unlock()
	for _, h := range e.model.histories {
		p := reported[fmt.Sprint(h.id.ID.String(), h.id.Partition)]
		if point != nil {
			p.End = min(p.End, point.ends[fmt.Sprint(h.id.ID.String(), h.id.Partition)])
			point.cut(e.actor, h, p.End)
		}
		e.expectUploadsBack(saved, h, p)
		e.expectLossListed(h, p, skew)
		h.cutAt(cut{
			end: p.End, skipsOffsets: h.getsNewOffsets(saved), fromBucket: true, atPoint: point.isExact(h),
		})
		h.mayHaveGap = true
		clear(h.corrupt)
	}
	for _, t := range saved.Topics {
		if now, _ := restored.Image().TopicInfo(t.Name); now.ID != t.ID {
			if t.Tiered() {
				e.failf("the tiered topic %s has lost its id", t.Name)
			}
			e.rebind(t.ID, now.ID)
			recreated = append(recreated, t.Name)
		}
	}
	e.model.startOver()
	return recreated
}

// expectUploadsBack fails the run if a log ends before a segment whose upload was committed.
func (e *episode) expectUploadsBack(saved *checkpoint.Checkpoint, h *history, p firn.RestoredPartition) {
	now, exists := e.model.newest.PartitionByID(h.id)
	topic, _ := saved.Image().TopicInfoByID(h.id.ID)
	if exists && now.Tier != nil && now.Tier.Segments > 0 && promisesNewOffsets(saved, h.id) &&
		p.End < now.Tier.End && !e.excuse("change-after-checkpoint", strings.HasPrefix(topic.Name, undonePrefix)) {
		e.failf("%v was uploaded up to offset %d, and comes back as %+v", h.name, now.Tier.End, p)
	}
}

// expectLossListed fails the run if the report omits a lost record that was committed before the partition's last report.
// Deleted records do not count as lost. The time of that report may be wrong by as much as any clock was.
func (e *episode) expectLossListed(h *history, p firn.RestoredPartition, skew time.Duration) {
	until, err := time.Parse(time.RFC3339, p.ReportedAt)
	until = until.Add(-skew)
	for _, f := range h.factsIn(max(p.End, h.removable), anyOffset) {
		if e.excuse("unknown-report-time", err != nil) || !f.noted.Before(until) ||
			e.excuse("lost-before-restore", h.lost(f.offset, f.at)) {
			continue
		}
		if !slices.ContainsFunc(p.Lost, func(r firn.RestoreRange) bool { return r.Start <= f.offset && f.offset < r.End }) {
			e.failf("offset %d of %v was %s at %v, and the restore does not list it as lost: %+v", f.offset, h.name, f.how,
				f.noted.UTC(), p)
		}
		e.reach(lossReported, 1)
	}
}
