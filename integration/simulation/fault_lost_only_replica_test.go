//go:build integration

package simulation

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

const onlyTopic = "only"

// backedUpReplica adds a tiered topic without replication.
func backedUpReplica(a *actor) {
	a.on(preparing, func(a *actor) {
		a.createShared(onlyTopic, 1, 1, "remote.storage.enable=true", "remote.copy.lag.ms=0")
	})
}

// comeback is what a partition must have when it gets a leader again, after its only replica has lost its disk.
type comeback struct {
	broker    kafka.BrokerID
	directory kafka.UUID // the lost one
	backedUp  int64      // the end of the partition in the newest restore point

	// These fields are set at the election.
	elected bool
	tier    image.TierState
	seen    int64 // the end of the lost log, as far as it is known
}

// lostOnlyReplica replaces the disks of the node with the only replica of a partition that has a backup. The next leader
// must have the records of the newest restore point, and must not reuse an offset. The ledgers check those records.
func lostOnlyReplica(e *episode) {
	all := e.placements()
	at := slices.IndexFunc(all, func(p placement) bool { return p.name.Topic == onlyTopic && len(p.Replicas) == 1 })
	if at < 0 || !e.hasBackup() || !e.canSpare(e.nodeOf(all[at].Replicas[0])) {
		return
	}
	id := kafka.TopicIDPartition{ID: all[at].topic.ID, Partition: all[at].name.Partition}
	var wanted *comeback
	e.replaceDisks([]*node{e.nodeOf(all[at].Replicas[0])}, func(n *node) { wanted = e.expectComeback(id, n) })
	if wanted == nil {
		return
	}
	e.model.mu.Lock()
	got := *wanted
	e.model.mu.Unlock()
	switch next := max(got.tier.End, got.tier.Ceiling); {
	case !got.elected:
	case got.tier.End < got.backedUp:
		e.failf("%v has lost records of the backup, which ended at offset %d: %+v", all[at].name, got.backedUp, got.tier)
	case next < got.seen:
		e.failf("%v reuses the offsets [%d, %d)", all[at].name, next, got.seen)
	default:
		e.tracef("%v has the records of its backup again: %+v", all[at].name, got)
	}
}

// expectComeback returns nil unless a node, which is down, has the only replica of a partition with a current backup.
func (e *episode) expectComeback(id kafka.TopicIDPartition, n *node) *comeback {
	point := e.newestPoint(e.backupFolder())
	e.model.mu.Lock()
	defer e.model.mu.Unlock()
	h := e.model.historyByID[id]
	if point == nil || h == nil || !slices.Equal(h.spec.Replicas, []kafka.BrokerID{n.brokerID()}) {
		return nil
	}
	entry := point.Entry(id)
	if entry == nil || entry.Problem != "" || entry.LeaderEpoch != h.spec.Epoch || !isCovered(e.model.newest, id) {
		return nil
	}
	h.comeback = &comeback{broker: n.brokerID(), directory: h.spec.Directories[0], backedUp: entry.End}
	return h.comeback
}

// followComeback notes the election of an empty replica. From then on, the ledger accepts no reused offset.
func (h *history) followComeback() {
	c := h.comeback
	if c == nil || !isCovered(h.model.newest, h.id) {
		h.comeback = nil
		return
	}
	if h.spec.Leader == kafka.NoBroker || h.spec.Directory(h.spec.Leader) == c.directory {
		return
	}
	// A reassignment may have added a replica, which such a topic elects before anyone knows that the disk is lost.
	former, registered := h.model.newest.Broker(c.broker)
	if h.model.excuse("elected-before-known-loss", h.spec.Leader != c.broker && registered && former.Serves(c.directory) &&
		h.inEffect(func(l limits) bool { return l.unclean })) {
		h.comeback = nil
		return
	}
	h.comeback, c.elected, c.seen = nil, true, max(h.highestEnd, h.end())
	if h.spec.Tier != nil {
		c.tier = *h.spec.Tier
	}
	for _, l := range h.losses {
		if l.settled.IsZero() {
			l.skipsOffsets, l.to = true, c.tier.Ceiling
		}
	}
}

// awaitsBackup reports whether the guarantees allow a ceiling before the next election: the partition has a backup and
// no leader, and an operator has requested an unclean election, its topic enables them, a reassignment is adding a
// replica, or the broker of a replica runs without its log directory.
func (h *history) awaitsBackup() bool {
	img := h.model.newest
	lostDisk := slices.ContainsFunc(h.spec.Replicas, func(id kafka.BrokerID) bool {
		broker, registered := img.Broker(id)
		return registered && !broker.Serves(h.spec.Directory(id))
	})
	return h.spec.Leader == kafka.NoBroker && isCovered(img, h.id) &&
		(lostDisk || !h.uncleanUntil.IsZero() || len(h.spec.Adding) > 0 ||
			h.inEffect(func(l limits) bool { return l.unclean }))
}
