//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// A disaster takes the cluster back to what the bucket and an outdated survivor have. The workloads continue on the
// result. fault_restore_test.go and fault_outdated_survivor_test.go have the two kinds.

// notWithDisasters are the parts that expect one cluster to own the bucket for the whole run.
func notWithDisasters() []string {
	return []string{"wrong-store", "old-snapshot", "clones", "lagging-copies"}
}

// setback tells the parts how far the metadata has gone back.
type setback struct {
	since     time.Time // changes that were acknowledged from this time on may be lost
	saved     *checkpoint.Checkpoint
	recreated []string       // topics that have come back with a new id
	images    []*image.Image // the metadata as of the checkpoint, and all later versions
}

// appliedImage is the metadata, and when the first node had it.
type appliedImage struct {
	*image.Image
	at time.Time
}

// victimWithBothRoles claims the whole cluster, and returns a node that can continue alone, or nil.
func (e *episode) victimWithBothRoles() *node {
	able := slices.DeleteFunc(e.voters(), func(n *node) bool { return !n.broker })
	if len(able) == 0 || holdsWithin(60*e.session, func() error {
		if !e.maintain() {
			return errors.New("other work needs all nodes")
		}
		return nil
	}) != nil || !e.claimCalmCluster() {
		return nil
	}
	return oneOf(e.random, able...)
}

// awaitUsableCheckpoint returns the newest checkpoint once it has what the workloads cannot create again. It returns
// nil if that takes too long.
func (e *episode) awaitUsableCheckpoint() (saved *checkpoint.Checkpoint) {
	if holdsWithin(20*e.session, func() (err error) {
		if saved, err = checkpoint.Read(e.ended, e.bucket, e.newestImage().ClusterID); err != nil {
			return err
		}
		for _, t := range e.allTopics() {
			if found, _ := saved.Image().TopicInfoByID(kafka.TopicID(t.id)); int(found.PartitionCount) < len(t.partitions) {
				return errors.New("it lacks partitions of " + t.name)
			}
		}
		for _, t := range e.newestImage().LinkTopics(linkName) {
			if saved.Links.ByTopic()[t.ID] == nil {
				return errors.New("it lacks the link of " + t.Name)
			}
		}
		if _, found := saved.Image().TopicInfo(importedTopic); !found && e.has("import") {
			return errors.New("it lacks " + importedTopic)
		}
		if e.has("share-group") && !slices.ContainsFunc(saved.Groups, func(g checkpoint.Group) bool {
			return g.Name == shareGroupName && len(g.Configs) > 0
		}) {
			return errors.New("it lacks the settings of the share group")
		}
		return nil
	}) != nil {
		return nil
	}
	return saved
}

// imagesFrom returns the metadata as of an index and all later versions, and the time of the first later one.
func (m *model) imagesFrom(index uint64) (images []*image.Image, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return imagesFrom(m.applied, index)
}

func imagesFrom(all []appliedImage, index uint64) (images []*image.Image, since time.Time) {
	since = time.Now()
	for _, applied := range slices.Backward(all) {
		images = append(images, applied.Image)
		if applied.Index <= index {
			break
		}
		since = applied.at
	}
	return images, since
}

// startOver makes the model follow metadata that does not continue the one it knows. It needs mu.
func (m *model) startOver() {
	m.newest, m.applied = image.Empty(), nil
	clear(m.observed)
	clear(m.shortened)
	for _, h := range m.histories {
		h.spec, h.alwaysInSync = &image.Partition{Leader: kafka.NoBroker}, nil
		h.unflushed, h.uncleanUntil = unflushedCommits{}, time.Time{}
		clear(h.damaged)
		clear(h.flushed)
	}
}

// setBack tells all parts of a disaster. Call it while no node runs.
func (e *episode) setBack(to setback) {
	e.faults.replicasMoved.Store(true)
	e.faults.setbacks.Add(1)
	e.observer.forget()
	e.noteLeftovers(untracedBy(to.saved, to.images))
	e.excuse("change-after-checkpoint", e.alterations.mayBeLost(to.since))
	e.model.mu.Lock()
	for _, order := range e.model.erasures {
		order.setBack(to.saved)
	}
	e.model.mu.Unlock()
	for _, tell := range e.onSetback {
		tell(to)
	}
}

// promisesNewOffsets reports whether the guarantees promise that a partition of a checkpoint does not reuse offsets.
func promisesNewOffsets(saved *checkpoint.Checkpoint, id kafka.TopicIDPartition) bool {
	topic, _ := saved.Image().TopicInfoByID(id.ID)
	p, found := saved.Image().PartitionByID(id)
	return found && p.Tier != nil && settings.IsTiered(topic.Configs) && topic.Name != settings.RegistryTopic
}

// getsNewOffsets is promisesNewOffsets, unless the log has skipped to an offset that the checkpoint does not know. It
// needs the model's mutex.
func (h *history) getsNewOffsets(saved *checkpoint.Checkpoint) bool {
	var known int64
	for _, t := range saved.Topics {
		if t.ID == h.id.ID && int(h.id.Partition) < len(t.Partitions) {
			p := &t.Partitions[h.id.Partition]
			known = max(p.End, p.Ceiling, p.Watermark.Offset)
		}
	}
	return promisesNewOffsets(saved, h.id) && !h.model.excuse("change-after-checkpoint",
		slices.ContainsFunc(h.gaps, func(g gap) bool { return g.to > known }))
}

// rebind gives the ledgers of a topic to its successor, so that clients continue with that. It needs the model's mutex.
func (s *simulation) rebind(from, to kafka.TopicID) {
	for _, h := range s.model.histories {
		if h.id.ID == from {
			delete(s.model.historyByID, h.id)
			h.id.ID, h.elections, h.gaps = to, nil, nil
			s.model.historyByID[h.id] = h
		}
	}
	for _, t := range s.model.topics {
		if t.id == kadm.TopicID(from) {
			t.id = kadm.TopicID(to)
		}
	}
}

// expectMetadataOf fails the run if the cluster lacks a topic, an ACL or a user that all of the images have, or has one
// that none of them has.
func (e *episode) expectMetadataOf(images []*image.Image, got *image.Image) {
	counts := map[string]int{}
	for _, img := range images {
		for _, thing := range namedIn(img) {
			counts[thing]++
		}
	}
	has := namedIn(got)
	for _, thing := range has {
		if counts[thing] == 0 {
			e.failf("%s is back, although it was removed before the last checkpoint", thing)
		}
	}
	for _, thing := range namedIn(images[0]) {
		if !slices.Contains(has, thing) && !e.excuse("change-after-checkpoint", counts[thing] < len(images)) {
			e.failf("%s is missing, although it is older than the last checkpoint", thing)
		}
	}
}

func namedIn(img *image.Image) (things []string) {
	for topic := range img.TopicInfos() {
		if !topic.Internal && topic.Name != settings.RegistryTopic {
			things = append(things, "topic "+topic.Name)
		}
	}
	for acl := range img.ACLs() {
		things = append(things, "the ACL of "+acl.Principal)
	}
	for credential := range img.Credentials() {
		things = append(things, "the credential of "+credential.User)
	}
	return things
}

// regrow starts the other nodes on empty disks, and waits until the cluster is whole again.
func (e *episode) regrow(first *node) {
	e.pause()
	var starts []func()
	for _, n := range e.peersOf(first) {
		starts = append(starts, n.start)
	}
	e.healInTurn(starts)
	e.awaitReturn(e.nodes()...)
	e.awaitAllVoters(first)
	e.repair(first, func(placement) bool { return true })
	e.persistDespite(first, "all topics have their replication factor again", func() error {
		for _, p := range e.placements() {
			if wanted := min(p.topic.WantedReplicas(), len(e.brokers())); len(p.Replicas) < wanted && !e.has("reassignments") {
				return fmt.Errorf("%v has the replicas %v, and wants %d", p.name, p.Replicas, wanted)
			}
		}
		return e.replicated()
	})
}
