package metastore

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// leads returns a partition after checking that epoch is its current leader epoch, and that the topic's state allows
// changes to its tier state.
func (t *transition) leads(tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch) (*image.Partition, error) {
	topic, found := t.image.TopicInfoByID(tp.ID)
	if !found {
		return nil, fmt.Errorf("partition %s: %w", tp, kafka.UnknownTopicID)
	}
	if err := t.image.Check(topic, image.ChangeTier); err != nil {
		return nil, err
	}
	partition, found := t.image.PartitionByID(tp)
	switch {
	case !found:
		return nil, fmt.Errorf("partition %s: %w", tp, kafka.UnknownTopicOrPartition)
	case epoch < partition.Epoch:
		return partition, fmt.Errorf("partition %s has leader epoch %d, not %d: %w",
			tp, partition.Epoch, epoch, kafka.FencedLeaderEpoch)
	case epoch > partition.Epoch:
		return partition, fmt.Errorf("partition %s has leader epoch %d, not %d: %w",
			tp, partition.Epoch, epoch, kafka.UnknownLeaderEpoch)
	}
	return partition, nil
}

// opened returns a partition's tier state. It fails if epoch is not the current leader epoch, or if tiering has not
// started.
func (t *transition) opened(tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch) (image.TierState, error) {
	partition, err := t.leads(tp, epoch)
	switch {
	case err != nil:
		return tierOf(partition), err
	case partition.Tier == nil:
		return image.TierState{}, fmt.Errorf("partition %s: %w", tp, command.ErrTierNotOpen)
	}
	return *partition.Tier, nil
}

func tierOf(partition *image.Partition) image.TierState {
	if partition == nil || partition.Tier == nil {
		return image.TierState{}
	}
	return *partition.Tier
}

// setTier increments the version of next, sets its leader epoch, and stores and returns it as the partition's tier
// state. The previous ceiling is kept until the remote end reaches it.
func (t *transition) setTier(tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch, next image.TierState) image.TierState {
	before, _ := t.image.PartitionByID(tp)
	next = t.withCeiling(next, tierOf(before).Ceiling)
	next.Version++
	next.LeaderEpoch = epoch
	t.storeTier(tp, next)
	return next
}

func (t *transition) storeTier(tp kafka.TopicIDPartition, next image.TierState) {
	t.batch.Set(state.SpaceTier, partitionKey(keyTier, tp), encodeTier(&next))
	t.image = t.image.WithTier(tp, &next)
	t.delta.TierChanged = append(t.delta.TierChanged, tp)
}

func (t *transition) tierCleaned(cmd command.TierCleaned) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tier, err
	}
	if offset := cmd.Cleaned.Offset; offset < 0 || offset > tier.End {
		return tier, fmt.Errorf("the remote segments end at offset %d and cannot be compacted up to %d: %w", tier.End, offset,
			command.ErrTierMoved)
	}
	tier.Cleaned = image.Cleaned(cmd.Cleaned)
	t.storeTier(cmd.Partition, tier)
	return tier, nil
}

func (t *transition) openTier(cmd command.OpenTier) (any, error) {
	partition, err := t.leads(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tierOf(partition), err
	}
	if partition.Tier != nil {
		return *partition.Tier, nil
	}
	if cmd.Start < 0 {
		return image.TierState{}, fmt.Errorf("invalid log start offset %d: %w", cmd.Start, kafka.InvalidRequest)
	}
	return t.setTier(cmd.Partition, cmd.LeaderEpoch, image.TierState{Start: cmd.Start, End: cmd.Start}), nil
}

func (t *transition) reserveUploads(cmd command.ReserveUploads) (any, error) {
	tier, err := t.reservable(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tier, err
	}
	if err := t.checkReservation(cmd); err != nil {
		return tier, err
	}
	t.observe(cmd.ElapsedMs)
	reserved := reservation{
		leaderEpoch: cmd.LeaderEpoch, lowest: tier.End, deadlineMs: cmd.DeadlineMs, rewrite: cmd.Rewrite,
	}
	if cmd.Rewrite {
		reserved.lowest = min(max(cmd.From, 0), tier.End)
	}
	for _, upload := range cmd.UploadIDs {
		t.batch.Set(state.SpaceTier, uploadKey(keyReservation, cmd.Partition, upload), reserved.encode())
		t.batch.Set(state.SpaceTier, deadlineKey(cmd.DeadlineMs, cmd.Partition, upload), nil)
	}
	return tier, nil
}

func (t *transition) renewUpload(cmd command.RenewUpload) (any, error) {
	tier, err := t.reservable(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tier, err
	}
	reserved, _ := t.reservation(cmd.Partition, cmd.UploadID)
	if err := t.consume(cmd.Partition, cmd.UploadID); err != nil {
		return tier, err
	}
	t.observe(cmd.ElapsedMs)
	reserved.deadlineMs = max(reserved.deadlineMs, cmd.DeadlineMs)
	t.batch.Set(state.SpaceTier, uploadKey(keyReservation, cmd.Partition, cmd.UploadID), reserved.encode())
	t.batch.Set(state.SpaceTier, deadlineKey(reserved.deadlineMs, cmd.Partition, cmd.UploadID), nil)
	return tier, nil
}

// checkReservation rejects ids that are already reserved or garbage. It does not check for committed ids, which would
// be expensive. Ids are random, so only a bug in the proposer could reuse one.
func (t *transition) checkReservation(cmd command.ReserveUploads) error {
	if len(cmd.UploadIDs) == 0 || len(cmd.UploadIDs) > command.MaxReservedUploads {
		return fmt.Errorf("cannot reserve %d upload ids at once: %w", len(cmd.UploadIDs), kafka.InvalidRequest)
	}
	if now := max(cmd.ElapsedMs, t.image.ElapsedMs); cmd.DeadlineMs <= now {
		return fmt.Errorf("the deadline %d ms has passed at %d ms: %w", cmd.DeadlineMs, now, kafka.InvalidRequest)
	}
	for _, upload := range cmd.UploadIDs {
		if upload.IsZero() ||
			t.get(uploadKey(keyReservation, cmd.Partition, upload)) != nil ||
			t.get(uploadKey(keyGarbage, cmd.Partition, upload)) != nil {
			return fmt.Errorf("upload id %s is not new: %w", upload, kafka.InvalidRequest)
		}
	}
	return nil
}

func (t *transition) commitSegment(cmd command.CommitSegment) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	if err != nil {
		return tier, err
	}
	entry := cmd.Entry
	if err := entry.Validate(); err != nil {
		return tier, err
	}
	if entry.LeaderEpoch > cmd.LeaderEpoch {
		return tier, fmt.Errorf("the segment's leader epoch %d is greater than the current leader epoch %d: %w",
			entry.LeaderEpoch, cmd.LeaderEpoch, kafka.InvalidRequest)
	}
	if err := t.checkOrigin(cmd.Partition, entry.Origin()); err != nil {
		return tier, err
	}
	if cmd.Version != tier.Version || entry.BaseOffset != tier.End {
		return tier, fmt.Errorf("segment [%d, %d) at version %d does not follow the remote end offset %d at version %d: %w",
			entry.BaseOffset, entry.EndOffset, cmd.Version, tier.End, tier.Version, command.ErrTierMoved)
	}
	if err := t.consume(cmd.Partition, entry.UploadID); err != nil {
		return tier, err
	}
	// The top level of the manifest is not bounded here. The leader seals its oldest entries over time, and uploads must
	// continue when sealing fails.
	t.batch.Set(state.SpaceTier, headKey(cmd.Partition, entry.BaseOffset), entry.AppendTo(nil))
	tier.End, tier.EndEpoch, tier.EndsInEpochZero = entry.EndOffset, cmd.EndEpoch, cmd.EndsInEpochZero
	tier.Bytes += entry.ObjectBytes
	tier.Segments++
	return t.setTier(cmd.Partition, cmd.LeaderEpoch, tier), nil
}

func (t *transition) reservation(tp kafka.TopicIDPartition, upload kafka.UUID) (reservation, bool) {
	value := t.get(uploadKey(keyReservation, tp, upload))
	if value == nil {
		return reservation{}, false
	}
	reserved, err := parseReservation(value)
	t.note(err)
	return reserved, err == nil
}

// consume deletes the reservations of uploads. If any of them is not reserved, it fails and deletes none.
func (t *transition) consume(tp kafka.TopicIDPartition, uploads ...kafka.UUID) error {
	deadlines := make([]int64, len(uploads))
	for i, upload := range uploads {
		reserved, found := t.reservation(tp, upload)
		if !found {
			return fmt.Errorf("upload id %s of partition %s: %w", upload, tp, command.ErrUploadNotReserved)
		}
		deadlines[i] = reserved.deadlineMs
	}
	for i, upload := range uploads {
		t.batch.Delete(state.SpaceTier, uploadKey(keyReservation, tp, upload))
		t.batch.Delete(state.SpaceTier, deadlineKey(deadlines[i], tp, upload))
	}
	return nil
}

// checkOrigin rejects a new object unless origin is this cluster's index in the topic's Origins. The object's key is
// derived from its origin, and would otherwise be wrong.
func (t *transition) checkOrigin(tp kafka.TopicIDPartition, origin int) error {
	topic, _ := t.image.TopicInfoByID(tp.ID)
	if want := topic.Origin(); origin != want {
		return fmt.Errorf("an object of %s has origin %d, expected %d: %w", tp, origin, want, kafka.InvalidRequest)
	}
	return nil
}

func (t *transition) advanceStart(cmd command.AdvanceStart) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	if err != nil || cmd.Start <= tier.Start {
		return tier, err
	}
	items := t.items(cmd.Partition)
	gone := 0
	for gone < len(items) && items[gone].Summary().EndOffset <= cmd.Start {
		gone++
	}
	kept := items[gone:]
	hidden := belowStart(items, tier)
	if err := checkBelow(kept, cmd.Start, cmd.Below); err != nil {
		return tier, err
	}
	if gone == 0 && cmd.Below.Segments < hidden.Segments {
		return tier, fmt.Errorf("inconsistent count of %d segments below offset %d, where %d were already removed: %w",
			cmd.Below.Segments, cmd.Start, hidden.Segments, kafka.InvalidRequest)
	}
	elapsedMs := t.observe(cmd.ElapsedMs)
	for _, item := range items[:gone] {
		t.batch.Delete(state.SpaceTier, headKey(cmd.Partition, item.Summary().BaseOffset))
		t.discard(cmd.Partition, expired(item), elapsedMs)
	}
	newlyBelow := cmd.Below
	if gone == 0 {
		newlyBelow.Segments -= hidden.Segments
		newlyBelow.Bytes -= hidden.Bytes
	}
	if newlyBelow.Segments > 0 {
		t.discard(cmd.Partition, expiredPart(kept[0].(command.Reference), newlyBelow, tier.Start, cmd.Start), elapsedMs)
	}
	tier.Segments, tier.Bytes = totals(kept, cmd.Below)
	tier.Start, tier.Undo = cmd.Start, tier.Undo.Within(cmd.Start, math.MaxInt64)
	if tier.Start > tier.End {
		tier.End, tier.EndEpoch, tier.EndsInEpochZero = tier.Start, 0, false
	}
	return t.setTier(cmd.Partition, cmd.LeaderEpoch, tier), nil
}

func (t *transition) emptyTier(cmd command.EmptyTier) (any, error) {
	tier, err := t.opened(cmd.Partition, cmd.LeaderEpoch)
	start := max(tier.Start, cmd.Start)
	if err != nil || tier.Start == start && tier.End == start {
		return tier, err
	}
	if err := t.checkEmptyTier(cmd.Partition, tier); err != nil {
		return tier, err
	}
	elapsedMs := t.observe(cmd.ElapsedMs)
	for _, item := range t.items(cmd.Partition) {
		t.batch.Delete(state.SpaceTier, headKey(cmd.Partition, item.Summary().BaseOffset))
		t.discard(cmd.Partition, expired(item), elapsedMs)
	}
	// Expire all reservations, because the remote end may move back. An upload could then start below its reservation's
	// lowest offset, where garbage collection would not look for it.
	t.lapseAll(cmd.Partition, elapsedMs)
	tier.Segments, tier.Bytes, tier.Cleaned = 0, 0, image.Cleaned{}
	tier.Start, tier.End, tier.EndEpoch, tier.EndsInEpochZero = start, start, 0, false
	return t.setTier(cmd.Partition, cmd.LeaderEpoch, tier), nil
}

// expired returns the garbage entry for an item that is entirely below the log start offset.
func expired(item command.Item) command.Garbage {
	s := item.Summary()
	garbage := command.Garbage{
		Kind: command.RemovedSegment, UploadID: s.UploadID, Origin: s.Origin(), LeaderEpoch: s.LeaderEpoch,
		BaseOffset: s.BaseOffset, EndOffset: s.EndOffset, ObjectBytes: s.ObjectBytes,
	}
	if reference, sealed := item.(command.Reference); sealed {
		garbage.Kind, garbage.Tree, garbage.Whole = command.ExpiredTree, reference, true
		garbage.ObjectBytes += int64(reference.SealedBytes)
	}
	return garbage
}

// expiredPart returns the garbage entry for the segments of a manifest tree that expire when the log start offset
// advances from oldStart to newStart, an offset inside the tree.
func expiredPart(tree command.Reference, gone command.Below, oldStart, newStart int64) command.Garbage {
	from := max(oldStart, tree.BaseOffset)
	return command.Garbage{
		Kind: command.ExpiredTree, UploadID: tree.UploadID, Origin: tree.Origin(), LeaderEpoch: tree.LeaderEpoch,
		BaseOffset: from, EndOffset: newStart, ObjectBytes: gone.Bytes, Tree: tree, From: from, To: newStart,
	}
}

// discard records a garbage entry. An entry for a whole manifest tree replaces the earlier entries for parts of that
// tree.
func (t *transition) discard(tp kafka.TopicIDPartition, garbage command.Garbage, elapsedMs int64) {
	garbage.Partition, garbage.ElapsedMs, garbage.Index = tp, elapsedMs, t.index
	if garbage.Kind == command.ExpiredTree && garbage.Whole {
		t.batch.DeleteRange(state.SpaceTier, state.Prefix(uploadKey(keyGarbage, tp, garbage.UploadID)))
	}
	t.batch.Set(state.SpaceTier, garbageKey(garbage.Object()), encodeGarbage(garbage))
}

func (t *transition) lapseReservations(cmd command.LapseReservations) (any, error) {
	elapsedMs := t.observe(cmd.ElapsedMs)
	var lapsed command.ReservationsLapsed
	for _, key := range t.deadlinesUpTo(elapsedMs) {
		_, tp, upload := parseDeadline(key)
		t.batch.Delete(state.SpaceTier, key)
		reserved, found := t.reservation(tp, upload)
		if !found {
			continue // the reservation is already gone, for example with its topic
		}
		t.lapse(tp, upload, reserved, elapsedMs)
		lapsed.Uploads++
	}
	t.lapsePins(elapsedMs)
	return lapsed, nil
}

// lapse turns a reservation into garbage, since its object may exist. The entry in the deadline index stays.
func (t *transition) lapse(tp kafka.TopicIDPartition, upload kafka.UUID, reserved reservation, elapsedMs int64) {
	t.batch.Delete(state.SpaceTier, uploadKey(keyReservation, tp, upload))
	garbage := command.Garbage{
		Kind: command.LapsedUpload, UploadID: upload, LeaderEpoch: reserved.leaderEpoch,
		BaseOffset: reserved.lowest, EndOffset: -1,
	}
	if reserved.rewrite {
		garbage.Kind = command.LapsedRewrite
	}
	t.discard(tp, garbage, elapsedMs)
}

// lapseAll turns all upload reservations of a partition into garbage entries.
func (t *transition) lapseAll(tp kafka.TopicIDPartition, elapsedMs int64) {
	reserved := map[kafka.UUID]reservation{}
	prefix := partitionKey(keyReservation, tp)
	t.note(t.batch.Scan(state.SpaceTier, state.Prefix(prefix), func(key, value []byte) error {
		parsed, err := parseReservation(value)
		reserved[kafka.UUID(key[len(prefix):])] = parsed
		return err
	}))
	if t.fault != nil {
		return
	}
	for _, upload := range slices.SortedFunc(maps.Keys(reserved), func(a, b kafka.UUID) int {
		return bytes.Compare(a[:], b[:])
	}) {
		t.lapse(tp, upload, reserved[upload], elapsedMs)
	}
}

// deadlinesUpTo returns the keys of the deadline index that are due at elapsedMs.
func (t *transition) deadlinesUpTo(elapsedMs int64) [][]byte {
	var keys [][]byte
	due := state.Range{
		Start: []byte{keyDeadline},
		End:   deadlineKey(elapsedMs+1, kafka.TopicIDPartition{}, kafka.UUID{}),
	}
	t.note(t.batch.Scan(state.SpaceTier, due, func(key, _ []byte) error {
		keys = append(keys, append([]byte(nil), key...))
		return nil
	}))
	return keys
}

func (t *transition) collected(cmd command.Collected) {
	for _, object := range cmd.Objects {
		t.batch.Delete(state.SpaceTier, garbageKey(object))
	}
}

func (t *transition) topicCollected(cmd command.TopicCollected) {
	t.batch.Delete(state.SpaceTier, topicKey(keyDeletedTopic, cmd.TopicID))
}
