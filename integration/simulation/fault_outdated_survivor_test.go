//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/checkpoint"
)

const recoveredFromCheckpoint = "a quorum recovery took a checkpoint that was newer than its survivor"

// outdatedSurvivor kills a voter, lets the cluster continue without it, and then loses all other nodes.
func outdatedSurvivor(e *episode) {
	if len(e.voters()) < 3 {
		return
	}
	survivor := e.victimWithBothRoles()
	if survivor == nil || e.awaitUsableCheckpoint() == nil || survivor.serving() == nil {
		return
	}
	defer e.afflict(diskFailed, survivor, nil)()
	sleepAlone(time.Millisecond)
	kept := map[kafka.TopicIDPartition]product.Replica{}
	for _, r := range product.Inspect(survivor.serving()).Replicas() {
		if r.Err == nil {
			kept[r.ID] = r
		}
	}
	e.crash(machine.LoseNothing, survivor)
	time.Sleep(between(e.random, 2*e.session, 16*e.session))
	if e.awaitUsableCheckpoint() == nil {
		survivor.start()
		return
	}
	lost, options := e.peersOf(survivor), firn.RecoverOptions{Execute: true}
	e.sampleReplicas()
	e.halt(machine.LoseNothing, lost...)
	for _, n := range lost {
		options.Lost = append(options.Lost, n.brokerID())
		n.wipe()
	}
	time.Sleep(between(e.random, e.session, 3*e.session))
	saved, err := checkpoint.Read(e.ended, e.bucket, e.newestImage().ClusterID)
	e.must("read the last checkpoint", err)
	report := e.recoverOn(survivor, options)
	position, err := metastore.ParsePosition(report.Position)
	e.must("parse the survivor's position", err)
	images, since := e.model.imagesFrom(saved.Root.Index)
	if saved.Root.Index > position.Index && len(report.Unproven) > 0 {
		e.failf("the checkpoint shows that the survivor is outdated, but %v are only unproven", report.Unproven)
	}
	e.cutToSurvivor(saved, kept, report)
	e.setBack(setback{since: since, saved: saved, images: images})
	if recovered := e.startAlone(survivor); saved.Root.Index > position.Index {
		e.expectMetadataOf(images, recovered)
		e.reach(recoveredFromCheckpoint, 1)
	}
	e.regrow(survivor)
}

// cutToSurvivor tells the ledgers that each partition has only what the survivor or the bucket had.
func (e *episode) cutToSurvivor(
	saved *checkpoint.Checkpoint, kept map[kafka.TopicIDPartition]product.Replica, report *firn.RecoverReport,
) {
	e.model.mu.Lock()
	defer e.model.mu.Unlock()
	for _, h := range e.model.histories {
		r, end := kept[h.id], int64(0)
		topic, _ := e.model.newest.TopicInfoByID(h.id.ID)
		_, known := saved.Image().PartitionByID(h.id)
		if known || topic.Internal {
			end = r.HighWatermark
		}
		if tier := h.spec.Tier; known && tier != nil && tier.Segments > 0 {
			end = max(end, tier.End)
		}
		if known && h.spec.Tier == nil {
			e.expectListed(h, r, report)
		}
		h.cutAt(cut{end: end, skipsOffsets: h.getsNewOffsets(saved)})
		// As after an unclean election, the survivor's uncommitted records may take the place of committed ones.
		h.mayHaveGap = true
		if r.End > end {
			h.addLoss(&loss{from: end, to: r.End, measured: true, settled: time.Now()})
		}
	}
	e.model.startOver()
}

// expectListed fails the run if the report does not name an untiered partition whose committed records are lost.
func (e *episode) expectListed(h *history, survivor product.Replica, report *firn.RecoverReport) {
	listed := slices.ContainsFunc(slices.Concat(report.Behind, report.Unproven), func(p firn.BehindPartition) bool {
		return p.Topic == h.name.Topic && p.Partition == h.name.Partition
	}) || slices.ContainsFunc(report.Moved, func(p firn.MovedPartition) bool {
		return p.Topic == h.name.Topic && p.Partition == h.name.Partition
	})
	for _, f := range h.factsIn(survivor.End, anyOffset) {
		if !listed && !e.excuse("lost-before-restore", h.lost(f.offset, f.at)) {
			e.failf("offset %d of %v was %s and is lost, and the recovery does not list the partition", f.offset, h.name, f.how)
		}
	}
}
