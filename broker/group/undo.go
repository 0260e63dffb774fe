package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/classic"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// Undo stores the committed offsets of deleted topics while the deletion can be undone. They cannot stay in
// __consumer_offsets, because a new topic of the same name would use the same keys.
type Undo interface {
	// Keeps reports whether the offsets of a deleted topic must be saved, and returns the topic id to save them under. id
	// may be zero if it is unknown.
	Keeps(name string, id kafka.TopicID) (kafka.TopicID, bool)
	// Save stores offsets, which have the topic ids from Keeps and are sorted by group.
	Save(ctx context.Context, offsets []Committed) error
	// Returned returns the saved offsets of restored topics, which must be committed again. The caller must not modify the
	// result.
	Returned() *Returned
	// Returning returns the names of the topics whose deletion was undone, but that Returned may not cover yet.
	Returning() []string
	// Forget deletes saved offsets once they have been committed again, so that Returned no longer includes them.
	Forget(ctx context.Context, offsets []Committed) error
}

// Returned holds the saved offsets of topics whose deletion was undone.
type Returned struct {
	ByGroup map[string][]Committed
	// Unread holds the error for each topic, by name, whose saved offsets could not be read. Options.AwaitTopics retries
	// the read.
	Unread map[string]error
	Ends   map[string]Ends // by the name of the topic
}

// Ends are the end offsets that a topic had when its deletion was undone.
type Ends struct {
	Topic   string
	TopicID kafka.TopicID
	AtMs    int64   // the time of the undo
	Offsets []int64 // by partition
}

// returned returns the result of Undo.Returned, which each undo replaces, or nil if there is no Undo.
func (c *Coordinator) returned() *Returned {
	if c.options.Undo == nil {
		return nil
	}
	return c.options.Undo.Returned()
}

// endsOf returns a topic's end offsets at its last undo, or the zero value.
func (c *Coordinator) endsOf(topic string) Ends {
	if c.options.Undo == nil {
		return Ends{}
	}
	return c.options.Undo.Returned().Ends[topic]
}

// clamp adjusts a stored offset in place before it is reported, and returns value. It applies dropEpochAhead for read
// replicas and cutOffset for links. It also caps an offset committed before an undo at the partition's end offset at
// that undo. The journal still holds such an offset if no coordinator saw the topic as deleted.
func (c *Coordinator) clamp(key records.Key, value *kmsg.OffsetCommitValue) *kmsg.OffsetCommitValue {
	c.dropEpochAhead(key, value)
	c.linked(key.Topic, key.Partition).cutOffset(key.Group, value)
	c.endsOf(key.Topic).apply(key, value)
	return value
}

// apply caps a stored offset in place.
func (e Ends) apply(key records.Key, value *kmsg.OffsetCommitValue) {
	if e.caps(key, value) {
		value.Offset, value.LeaderEpoch = e.Offsets[key.Partition], int32(kafka.NoLeaderEpoch)
	}
}

// caps reports whether a stored offset is from before the undo, and beyond the end of its partition.
func (e Ends) caps(key records.Key, value *kmsg.OffsetCommitValue) bool {
	p := int(key.Partition)
	return p >= 0 && p < len(e.Offsets) && value.Offset > e.Offsets[p] &&
		value.CommitTimestamp <= e.AtMs && !differ(value.TopicID, e.TopicID) && !kafka.IsImportPosition(key.Group)
}

// storeCaps rewrites a journal's offsets that an undo or a quorum recovery has capped. A restore from the backup reads
// the journal, and not every restore point has the caps.
func (c *Coordinator) storeCaps(shard *coordinator.Shard) error {
	if c.options.Undo == nil || len(c.options.Undo.Returned().Ends) == 0 {
		return nil
	}
	open := c.checkStagedCaps(shard) // before the scan, during which a transaction can commit
	groups := map[string]bool{}
	err := eachOffset(shard, records.Prefix(records.OffsetCommit),
		func(key records.Key, _ []byte, value *kmsg.OffsetCommitValue) error {
			if c.endsOf(key.Topic).caps(key, value) {
				groups[key.Group] = true
			}
			return nil
		})
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		c.visit(shard, id, func(r *registry, s *slot) error {
			storeErr := r.storeCaps(s)
			err = cmp.Or(err, storeErr)
			return nil
		})
	}
	return cmp.Or(err, open)
}

// errStagedCap means that the sweep must be repeated, to store the cap if the transaction commits.
var errStagedCap = errors.New("an open transaction has an offset of lost records")

// checkStagedCaps returns errStagedCap if an open transaction has an offset that is capped once it commits.
func (c *Coordinator) checkStagedCaps(shard *coordinator.Shard) error {
	for _, encoded := range shard.StagedKeys(records.Prefix(records.OffsetCommit)) {
		key, _ := records.ParseKey(encoded) // cannot fail: the coordinator encoded the key
		entries, err := shard.StagedEntries(encoded)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if value, err := parseOffset(key, entry); err != nil || c.endsOf(key.Topic).caps(key, value) {
				return cmp.Or(err, errStagedCap)
			}
		}
	}
	return nil
}

// storeCaps rewrites a group's capped offsets. It skips those with a commit in progress, which the new record would
// overwrite, and then returns errChanged.
func (r *registry) storeCaps(s *slot) error {
	var list []coordinator.Record
	var skipped error
	staged := r.stagedOffsets(s.id)
	err := r.eachOffset(s.id, func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error {
		switch _, appended := s.appended[string(encoded)]; {
		case !r.coordinator.endsOf(key.Topic).caps(key, value):
		case appended || staged[string(encoded)]:
			skipped = errChanged
		default:
			list = append(list, coordinator.NewRecord(key.Encode(), r.coordinator.clamp(key, value)))
		}
		return nil
	})
	return errors.Join(err, skipped, r.appendRecords(s, list))
}

// checkSaved returns a retriable error if a commit would overwrite the offset of a deleted topic of the same name
// before that offset has been saved for an undo.
func (t turn) checkSaved(key records.Key, topic kafka.TopicID) error {
	c := t.coordinator
	if c.options.Undo == nil || !c.sweeping.Load() {
		return nil
	}
	entry, found, err := t.shard.Get(key.Encode())
	if err != nil || !found {
		return err
	}
	value, err := parseOffset(key, entry)
	if err != nil || !differ(value.TopicID, topic) || !c.unsaved(key, value, nil) {
		return err
	}
	c.sweepLater(t.shard) // the last sweep may have failed
	return kafka.CoordinatorLoadInProgress
}

// errChanged means that an offset has changed since the sweep for deleted topics read it, or that an offset which the
// sweep has yet to remove is in the way. The operation must be retried.
var errChanged = errors.New("the offset has changed in the meantime")

// errStaged means that an open transaction contains an offset of a deleted topic, so the sweep must be repeated after
// the transaction ends.
var errStaged = errors.New("an open transaction has an offset of a deleted topic")

// keeps reports whether an undo may need an offset of a deleted topic, and sets committed.TopicID.
func (c *Coordinator) keeps(committed *Committed) (keeps bool) {
	if c.options.Undo != nil {
		committed.TopicID, keeps = c.options.Undo.Keeps(committed.Topic, committed.TopicID)
	}
	return keeps
}

// saveOrphans saves a journal's offsets of deleted topics for an undo, and returns them by key.
func (c *Coordinator) saveOrphans(ctx context.Context, shard *coordinator.Shard, offsets []Committed) (
	map[string]int64, error,
) {
	if len(offsets) == 0 || !serves(shard) { // the view may be outdated if this broker no longer serves the journal
		return nil, nil
	}
	saved := map[string]int64{}
	for i := range offsets {
		saved[string(keyOf(&offsets[i]).Encode())] = offsets[i].Offset
	}
	return saved, c.options.Undo.Save(ctx, offsets)
}

func keyOf(committed *Committed) records.Key {
	return records.Key{
		Kind: records.OffsetCommit, Group: committed.Group, Topic: committed.Topic, Partition: committed.Partition,
	}
}

// unsaved reports whether an offset of a deleted topic must be saved before it is removed.
func (c *Coordinator) unsaved(key records.Key, value *kmsg.OffsetCommitValue, saved map[string]int64) bool {
	if c.options.Undo == nil {
		return false
	}
	_, keeps := c.options.Undo.Keeps(key.Topic, value.TopicID)
	offset, found := saved[string(key.Encode())]
	return keeps && (!found || offset != value.Offset)
}

// awaitsOffsets reports whether an undo is still restoring a group's offsets. A consumer that fetched them now would
// find none, and would apply auto.offset.reset.
func (c *Coordinator) awaitsOffsets(asked *kmsg.OffsetFetchRequestGroup) bool {
	if c.options.Undo == nil {
		return false
	}
	returning := c.options.Undo.Returning() // read this first, because topics move from Returning to Returned
	returned := c.options.Undo.Returned()
	if len(returned.ByGroup[asked.Group]) > 0 {
		return true
	}
	unknown := func(topic kmsg.OffsetFetchRequestGroupTopic) bool {
		return returned.Unread[topic.Topic] != nil || slices.Contains(returning, topic.Topic)
	}
	return len(returning)+len(returned.Unread) > 0 && (asked.Topics == nil || slices.ContainsFunc(asked.Topics, unknown))
}

// hasReturned reports whether a topic restored by an undo has saved offsets that must be committed again, or that could
// not be read.
func (c *Coordinator) hasReturned() bool {
	if c.options.Undo == nil {
		return false
	}
	returned := c.options.Undo.Returned()
	return len(returned.ByGroup)+len(returned.Unread) > 0
}

// commitReturned commits the saved offsets of topics restored by an undo, for the groups that this broker coordinates.
func (c *Coordinator) commitReturned(ctx context.Context) error {
	if c.options.Undo == nil {
		return nil
	}
	all := c.options.Undo.Returned()
	returned, errs := all.ByGroup, slices.Collect(maps.Values(all.Unread))
	var done []Committed
	for _, id := range slices.Sorted(maps.Keys(returned)) {
		shard, err := c.runtime.Find(id)
		if err != nil {
			continue // left to the broker that loads the group's journal
		}
		// The empty step waits until the sweep's tombstones are applied. Any record in flight after that is a client's
		// commit.
		err = c.step(ctx, shard, id, func(*registry, *slot) error { return nil })
		if err == nil {
			err = c.step(ctx, shard, id, func(r *registry, s *slot) error { return r.commitFinal(s, returned[id]) })
		}
		errs = append(errs, err)
		if err == nil {
			done = append(done, returned[id]...)
		}
	}
	if len(done) > 0 {
		errs = append(errs, c.options.Undo.Forget(ctx, done))
	}
	return errors.Join(errs...)
}

// step calls do with a group's slot under the shard's lock. If do succeeds, step waits until the view has applied all
// offsets that were appended for the group.
func (c *Coordinator) step(ctx context.Context, shard *coordinator.Shard, id string, do func(*registry, *slot) error,
) error {
	applied := coordinator.NewPromise[error]()
	func() {
		shard.Lock()
		defer shard.Unlock()
		if err := shard.Serving(); err != nil {
			applied.Resolve(err)
			return
		}
		r := shard.State.(*registry)
		s, err := r.find(id)
		if err != nil {
			applied.Resolve(err)
			return
		}
		defer r.settle(s)
		err = do(r, s)
		end := s.lastAppended()
		if s.isShare() && s.inFlight > 0 {
			end = s.awaited
		}
		if err != nil || end == 0 {
			applied.Resolve(err)
			return
		}
		r.await(s, end, applied.Resolve)
	}()
	select {
	case <-applied.Done():
		return applied.Value()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// commitSaved appends the given offsets, except for partitions in which the group already has an offset. It returns
// errChanged if an existing offset belongs to another topic of the same name. It does nothing for a share group.
func (r *registry) commitSaved(s *slot, offsets []Committed) error {
	var list []coordinator.Record
	if s.isShare() { // a share group has taken the group's name
		return nil
	}
	for i := range offsets {
		key := keyOf(&offsets[i])
		if _, appended := s.appended[string(key.Encode())]; appended {
			continue
		}
		entry, found, err := r.shard.Get(key.Encode())
		if err != nil {
			return err
		}
		if !found {
			list = append(list, offsetRecord(&offsets[i], r.coordinator.options.Now()))
			continue
		}
		value, err := parseOffset(key, entry)
		if err != nil {
			return err
		}
		if differ(value.TopicID, offsets[i].TopicID) { // an offset of another deleted topic, which is not swept yet
			return errChanged
		}
	}
	return r.appendRecords(s, list)
}

// appendRecords appends offset records that the coordinator itself generated, splitting them into batches. It creates
// the group if necessary.
func (r *registry) appendRecords(s *slot, list []coordinator.Record) error {
	if s.group == nil && len(list) > 0 {
		r.put(s, classic.New(s.id, r.coordinator.options.Config.Classic, time.Now()))
	}
	for len(list) > 0 {
		n := 0
		for size := 0; n < len(list) && size < maxTombstoneBytes; n++ {
			size += len(list[n].Key) + len(list[n].Value)
		}
		if err := r.writeOffsets(s, nil, list[:n], func(error) {}); err != nil {
			return err
		}
		list = list[n:]
	}
	return nil
}
