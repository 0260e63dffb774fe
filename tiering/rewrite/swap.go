package rewrite

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// swapAttempts limits the attempts to commit a replacement while concurrent uploads, sealing or log start changes keep
// modifying the manifest.
const swapAttempts = 10

// reserve reserves count new upload ids in the metadata, for objects whose base offset is at least from.
func (l *Log) reserve(ctx context.Context, count int, from int64) ([]kafka.UUID, error) {
	ids := make([]kafka.UUID, count)
	for i := range ids {
		ids[i] = kafka.NewUUID()
	}
	now := l.options.Metadata.ElapsedMs()
	_, err := l.options.Metadata.Propose(ctx, command.ReserveUploads{
		Partition: l.tp, LeaderEpoch: l.epoch, UploadIDs: ids, ElapsedMs: now,
		DeadlineMs: now + l.options.Reservation.Milliseconds(), Rewrite: true, From: from,
	})
	return ids, err
}

// swap commits a plan's new items in place of the old ones, retrying if the manifest changes concurrently. After a
// failed proposal, it checks the manifest in case the command was applied anyway.
func (l *Log) swap(ctx context.Context, planned plan) error {
	s := planned.sink
	for attempt := 1; ; attempt++ {
		tier, items, err := l.options.Metadata.Items(l.tp)
		if err != nil {
			return err
		}
		if tier == nil { // the topic was deleted, and the image does not show that yet
			return storage.ErrSegmentsChanged
		}
		p := planned
		p.consumed, p.discarded = slices.Clone(p.consumed), slices.Clone(p.discarded)
		cmd, err := p.command(ctx, items, tier.Start)
		if err != nil {
			return err
		}
		if s.wanted != nil && !s.wanted(tier.Start) {
			return storage.ErrSegmentsChanged
		}
		cmd.Compacted = s.compacts // the state machine rejects it if a legal hold began during the upload
		cmd.Version = tier.Version
		proposal := command.Command(cmd)
		if s.command != nil {
			proposal = s.command(cmd)
		}
		_, err = l.options.Metadata.Propose(ctx, proposal)
		if err == nil {
			return nil
		}
		if done, lookErr := l.isPlaced(ctx, p.added[0]); done || lookErr != nil {
			return errors.Join(lookErr)
		}
		if s.compacts && errors.Is(err, kafka.PolicyViolation) { // a legal hold has begun
			return storage.ErrSegmentsChanged
		}
		if !errors.Is(err, command.ErrTierMoved) || attempt == swapAttempts {
			return err
		}
	}
}

// isPlaced reports whether the current manifest lists item.
func (l *Log) isPlaced(ctx context.Context, item command.Item) (bool, error) {
	l.options.Manifests.Forget(l.tp)
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return false, err
	}
	found, err := tree.Lookup(ctx, l.keyOf(item))
	return found != nil, err
}

// plan describes a manifest change in which the added items replace the sink's old segments.
type plan struct {
	log       *Log
	sink      *Sink
	added     []command.Item
	placed    bool
	replaced  int // how many of the old segments were found
	consumed  []kafka.UUID
	discarded []command.Garbage
}

// command builds the ReplaceRange command for a manifest with the given top-level items and log start offset. It
// uploads the new manifest objects that the command refers to.
func (p *plan) command(ctx context.Context, items []command.Item, start int64) (command.ReplaceRange, error) {
	from := slices.IndexFunc(items, func(item command.Item) bool { return item.Summary().EndOffset > p.sink.firstBase })
	to := slices.IndexFunc(items, func(item command.Item) bool { return item.Summary().EndOffset >= p.sink.endBase })
	if from < 0 || to < from {
		return command.ReplaceRange{}, storage.ErrSegmentsChanged
	}
	removed := items[from : to+1]
	added, err := p.rebuild(ctx, removed, true)
	if err == nil && p.replaced != len(p.sink.old) {
		err = storage.ErrSegmentsChanged
	}
	if err != nil {
		return command.ReplaceRange{}, err
	}
	cmd := command.ReplaceRange{
		Partition: p.log.tp, LeaderEpoch: p.log.epoch, Added: added, Consumed: p.consumed, Discarded: p.discarded,
		ElapsedMs: p.log.options.Metadata.ElapsedMs(),
	}
	for _, item := range removed {
		cmd.Removed = append(cmd.Removed, item.Summary().UploadID)
	}
	if from == 0 {
		cmd.Below, err = p.below(ctx, added, start)
	}
	return cmd, err
}

// rebuild returns items with the old segments replaced by p.added, and uploads a new version of each manifest object
// that changes. It adds replaced items to p.discarded unless top is true, because the ReplaceRange command itself
// discards top-level items.
func (p *plan) rebuild(ctx context.Context, items []command.Item, top bool) (rebuilt []command.Item, err error) {
	for _, item := range items {
		s := item.Summary()
		if s.EndOffset <= p.sink.firstBase || s.BaseOffset >= p.sink.endBase {
			rebuilt = append(rebuilt, item)
			continue
		}
		if !top && !command.Kept(p.added, item) {
			p.discard(item)
		}
		reference, sealed := item.(command.Reference)
		if slices.ContainsFunc(p.sink.old, func(old command.SegmentEntry) bool { return old.UploadID == s.UploadID }) {
			p.replaced++
			if !p.placed {
				p.placed = true
				rebuilt = append(rebuilt, p.added...)
			}
			continue
		}
		if !sealed {
			return nil, storage.ErrSegmentsChanged
		}
		inner, err := p.log.openSealed(ctx, reference)
		if err == nil {
			inner, err = p.rebuild(ctx, inner, false)
		}
		if err != nil {
			return nil, err
		}
		if len(inner) > 0 {
			next, err := p.seal(ctx, inner)
			if err != nil {
				return nil, err
			}
			rebuilt = append(rebuilt, next)
		}
	}
	return rebuilt, nil
}

func (p *plan) discard(item command.Item) {
	s := item.Summary()
	garbage := command.Garbage{
		Kind: command.RemovedSegment, UploadID: s.UploadID, Origin: s.Origin(), LeaderEpoch: s.LeaderEpoch,
		BaseOffset: s.BaseOffset, EndOffset: s.EndOffset, ObjectBytes: s.ObjectBytes,
	}
	if reference, sealed := item.(command.Reference); sealed {
		garbage.Kind, garbage.Tree, garbage.ObjectBytes = command.ReplacedManifest, reference, int64(reference.SealedBytes)
	}
	p.discarded = append(p.discarded, garbage)
}

// seal uploads a new manifest object that lists items, and returns a reference to it.
func (p *plan) seal(ctx context.Context, items []command.Item) (command.Reference, error) {
	l := p.log
	ids, err := l.reserve(ctx, 1, items[0].Summary().BaseOffset)
	if err != nil {
		return command.Reference{}, err
	}
	data, reference := manifest.Seal(segment.Key{
		ClusterID: l.topic.OriginID(l.options.ClusterID, l.topic.Origin()), Partition: l.tp, LeaderEpoch: l.epoch,
		UploadID: ids[0],
	}, l.topic.Name, l.topic.Origin(), items)
	p.consumed = append(p.consumed, ids[0])
	if l.sealed != nil {
		l.sealed[ids[0]] = items
	}
	return reference, l.writer().Put(ctx, l.key(reference), bytes.NewReader(data), int64(len(data)),
		objectstore.PutOptions{CRC32C: reference.Checksum, HasCRC32C: true})
}

// below counts the segments and bytes that items[0] lists below the log start offset, start. The result is zero unless
// items[0] is a manifest object that spans start.
func (p *plan) below(ctx context.Context, items []command.Item, start int64) (below command.Below, err error) {
	inside, sealed := items[0].(command.Reference)
	if !sealed || inside.BaseOffset >= start || inside.EndOffset <= start {
		return command.Below{}, nil
	}
	below.Reference = inside.UploadID
	for at := items[:1]; len(at) > 0; {
		reference, sealed := at[0].(command.Reference)
		if !sealed {
			break
		}
		inner, err := p.log.options.Manifests.Open(ctx, p.log.tp, reference)
		if err != nil {
			return command.Below{}, err
		}
		for len(inner) > 0 && inner[0].Summary().EndOffset <= start {
			below.Segments += inner[0].Summary().Segments
			below.Bytes += inner[0].Summary().ObjectBytes
			inner = inner[1:]
		}
		if len(inner) > 0 && inner[0].Summary().BaseOffset >= start {
			break
		}
		at = inner
	}
	return below, nil
}
