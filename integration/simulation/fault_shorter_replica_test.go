//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	product "github.com/firnlog/firn/node"
	continuous "github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const backupTaken = "an only replica took the rest of its backup"

// pointPoll is how often this fault reads the newest restore point.
const pointPoll = 50 * time.Millisecond

// unflushedReplica lets a power loss take committed records from the topic without replication. A roll flushes.
func unflushedReplica(a *actor) { a.set("firn.log.flush.policy=os", "firn.tier.roll.ms=3600000") }

// shorterOnlyReplica cuts the power of the node with the only replica of a partition that has a backup. Its log must
// then have the records of the newest restore point, and skip the offsets of later ones. The ledgers check both. Only
// if another fault has hindered its start may those records be set aside instead.
func shorterOnlyReplica(e *episode) {
	all := e.placements()
	at := slices.IndexFunc(all, func(p placement) bool { return p.name.Topic == onlyTopic && len(p.Replicas) == 1 })
	if at < 0 || !e.hasBackup() {
		return
	}
	n := e.victim([]*node{e.nodeOf(all[at].Replicas[0])})
	if n == nil {
		return
	}
	id := kafka.TopicIDPartition{ID: all[at].topic.ID, Partition: all[at].name.Partition}
	wanted := e.awaitUnflushedEntry(id, n)
	if wanted == nil {
		return
	}
	gaps, taken := e.countGaps(id), e.timesReached(backupTaken)
	e.crash(oneOf(e.random, machine.LoseSome, machine.LoseAllUnsynced, machine.LoseAllUnsynced), n)
	e.pause()
	begun, repair := time.Now(), func() {}
	if e.random.IntN(3) == 0 {
		repair = e.breakBucket(n, objectstoretest.Rule{
			When: objectstoretest.KeyContains("/backup/"), Then: objectstoretest.Refuse(),
		})
	}
	n.start()
	_ = holdsWithin(10*e.session, n.expectServing)
	repair()
	e.awaitReturn(n)
	if !e.isOnlyReplica(id, n) {
		return
	}
	hindered := slices.ContainsFunc(e.conditions(), func(c condition) bool {
		own := c.node == n && c.kind == nodeDown
		return !own && c.kind != clockStepped && (c.until.IsZero() || c.until.After(begun))
	})
	if e.hasRecordsOf(wanted, n) {
		shorter := e.timesReached(backupTaken) > taken
		time.Sleep(doubtTimeout) // the model may learn of the ceiling later than the node
		if shorter && e.countGaps(id) == gaps && !e.excuse("hindered-catch-up", hindered) {
			e.failf("%v has returned shorter than its backup, and reuses the offsets after it", all[at].name)
		}
		return
	}
	if !e.excuse("hindered-catch-up", hindered) {
		e.failf("%v has returned without records of its backup, which ended at offset %d", all[at].name, wanted.End)
	}
	e.expectSetAside(wanted)
}

func (e *episode) countGaps(id kafka.TopicIDPartition) int {
	e.model.mu.Lock()
	defer e.model.mu.Unlock()
	return len(e.model.historyByID[id].gaps)
}

func (e *episode) isOnlyReplica(id kafka.TopicIDPartition, n *node) bool {
	img := e.newestImage()
	p, found := img.PartitionByID(id)
	return found && isCovered(img, id) && slices.Equal(p.Replicas, []kafka.BrokerID{n.brokerID()})
}

// awaitUnflushedEntry waits until the newest restore point has records that a partition's only replica has not flushed,
// and returns its entry. It returns nil if that does not happen soon.
func (e *episode) awaitUnflushedEntry(id kafka.TopicIDPartition, n *node) *continuous.Entry {
	for end := time.Now().Add(10 * e.session); time.Now().Before(end); time.Sleep(pointPoll) {
		point, process := e.newestPoint(e.backupFolder()), n.serving()
		if point == nil || process == nil || n.frozen() || !e.isOnlyReplica(id, n) {
			continue
		}
		r, found := product.Inspect(process).Replica(id)
		entry := point.Entry(id)
		if found && r.Err == nil && entry != nil && entry.Problem == "" && entry.LeaderEpoch == r.LeaderEpoch &&
			len(entry.Spans) > 0 && r.Flushed < entry.End {
			return entry
		}
	}
	return nil
}

// hasRecordsOf reports whether the node's log, or the remote segments before it, reach the end of an entry in its epoch.
func (e *episode) hasRecordsOf(entry *continuous.Entry, n *node) bool {
	process := n.serving()
	if process == nil {
		return false
	}
	r, found := product.Inspect(process).Replica(entry.Partition)
	if !found || r.Err != nil || r.End < entry.End {
		return false
	}
	epoch := r.Epochs().At(entry.End - 1)
	return epoch == entry.EndEpoch || epoch == kafka.NoLeaderEpoch && r.LocalStart >= entry.End
}

// expectSetAside follows the next restore points, none of which may drop an entry before it is set aside.
func (e *episode) expectSetAside(entry *continuous.Entry) {
	for end := time.Now().Add(10 * e.session); time.Now().Before(end); time.Sleep(pointPoll) {
		point := e.newestPoint(e.backupFolder())
		for key := range e.bucket.AllVersions() {
			if a, isAside := continuous.ParseAside(key); isAside && a.Partition == entry.Partition && a.To >= entry.End {
				return
			}
		}
		if point == nil || e.mayBeRemoved(entry) {
			return
		}
		if now := point.Entry(entry.Partition); now == nil || now.EndEpoch != entry.EndEpoch || now.End < entry.End {
			e.failf("the backup %+v is now %+v, and nothing is set aside", entry, now)
		}
	}
}

// mayBeRemoved reports whether retention, a deletion or an erasure may have removed the records of an entry.
func (e *episode) mayBeRemoved(entry *continuous.Entry) bool {
	img := e.newestImage()
	p, _ := img.PartitionByID(entry.Partition)
	if !isCovered(img, entry.Partition) || p.Tier != nil && p.Tier.Start >= entry.End {
		return true
	}
	e.model.mu.Lock()
	defer e.model.mu.Unlock()
	return e.model.historyByID[entry.Partition].inEffect(func(l limits) bool { return l.ms >= 0 }) ||
		slices.ContainsFunc(e.model.erasures, func(erased *erasure) bool { return erased.topic == entry.Partition.ID })
}
