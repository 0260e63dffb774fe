package upload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

var (
	// errMoved means that the upload no longer starts at the partition's remote end.
	errMoved = errors.New("the remote end offset has moved")
	// errRewritten means that the log cleaner has replaced the segment to upload.
	errRewritten = errors.New("compaction combined the segment with adjacent segments")
	// errLapsed means that the upload id's reservation expired before the upload was committed.
	errLapsed = errors.New("the upload's reservation has expired")
	// errLacksEpochs delays uploads until the log knows the leader epochs of its remote segments. Replicas and restores
	// read the whole epoch history from the newest segment, so it must be complete.
	errLacksEpochs = errors.New("the leader epochs of the remote segments have not been read yet")
)

// copySegments uploads all eligible segments concurrently, and commits them strictly in order.
func (t *Task) copySegments(ctx context.Context, log *storage.Log, tier image.TierState) error {
	p := t.newPipeline(ctx, log)
	defer p.close()
	for {
		var err error
		if tier, err = t.sealDue(ctx, log, tier); err != nil {
			return err
		}
		if err = t.fill(p, tier.End); err != nil || len(p.flights) == 0 {
			return err
		}
		object, err := p.oldest()
		if err != nil {
			return err
		}
		tier, err = t.commit(ctx, log, tier, object.entry)
		switch {
		case errors.Is(err, errLapsed):
			t.failed(object.entry.BaseOffset, err)
			p.repeatOldest(p.flights[0].job)
			continue
		case err != nil:
			return err
		}
		p.removeOldest()
		object.lease.Release()
		t.committed(object.entry)
	}
}

// fill plans uploads from the remote end, or from the last job in flight, and starts as many as the pipeline allows. It
// returns a planning error only once the pipeline is empty.
func (t *Task) fill(p *pipeline, end int64) error {
	if p.waitsForCommits() { // planning scans the whole backlog, which is too slow to do for each commit
		return nil
	}
	if len(p.flights) > 0 {
		end = p.flights[len(p.flights)-1].job.EndOffset
	}
	jobs, err := t.plan(p.log, end)
	if err != nil && len(p.flights) == 0 {
		return err
	}
	for i := 0; i < len(jobs) && p.awaitRoom(jobs[i]) && !t.isPaused(p.log); i++ {
		p.add(jobs[i], len(jobs)-i)
	}
	return nil
}

func (t *Task) isPaused(log *storage.Log) bool { return t.settings.Load().Paused || log.UploadsHeld() }

// plan returns the upload jobs that are eligible, starting at offset from. If the next sealed segment must wait for the
// high watermark or last stable offset, it stores that segment's end offset in t.awaited.
func (t *Task) plan(log *storage.Log, from int64) ([]Job, error) {
	if t.isPaused(log) {
		return nil, nil
	}
	state := UploadState{Segments: log.Segments(), RemoteEnd: from, Now: t.options.Now().UnixMilli()}
	t.awaited.Store(firstSealed(state.Segments, from))
	// Read these offsets after setting t.awaited, so that any later advance wakes the task.
	state.Bound = min(log.HighWatermark(), log.LastStableOffset())
	if awaited := t.awaited.Load(); awaited <= state.Bound {
		t.awaited.Store(0)
	}
	t.boundByPoint(log, &state)
	rejection := t.maySalvage()
	state.Salvage = rejection == nil
	hold := t.settings.Load().Hold
	if from < t.hurriedTo.Load() {
		hold = Hold{}
	}
	jobs, err := Plan(state, hold)
	if err == nil && rejection != nil {
		err = blockedBy(state.Segments, from, rejection)
	}
	if len(jobs) > 0 && log.AwaitsEpochs() {
		return nil, errLacksEpochs
	}
	if len(jobs) > 0 {
		t.packing.planned(jobs[len(jobs)-1].EndOffset)
	}
	return jobs, err
}

// firstSealed returns the end offset of the first sealed segment that ends above from, or 0 if there is none.
func firstSealed(segments []storage.SegmentInfo, from int64) int64 {
	for _, segment := range segments {
		if segment.Sealed && segment.EndOffset > from {
			return segment.EndOffset
		}
	}
	return 0
}

// upload uploads a segment with retries, using a new upload id for each attempt. Each attempt calls admitted once the
// uploader's concurrency limit lets it start.
func (t *Task) upload(ctx context.Context, log *storage.Log, job Job, waiting int, delay *backoff, admitted func()) (
	uploaded, error,
) {
	for {
		begun := time.Now()
		object, err := t.uploadOnce(ctx, log, job, waiting, admitted)
		switch {
		case err == nil:
			t.uploader.metrics.seconds.Observe(time.Since(begun).Seconds())
			return object, nil
		case ctx.Err() != nil || errors.Is(err, errFenced) || isLasting(err):
			return object, fmt.Errorf("upload segment %d: %w", job.SegmentBase, err)
		}
		wait := delay.next()
		if errors.Is(err, errNotSaved) {
			wait = notSavedWait
		} else {
			t.packing.hurry()
			t.failed(job.BaseOffset, fmt.Errorf("upload segment %d: %w", job.SegmentBase, err))
		}
		if retry.Sleep(ctx, wait) != nil {
			return object, ctx.Err()
		}
	}
}

// uploadOnce makes one attempt to upload a segment. Each attempt builds the object again, because the tail contains the
// attempt's upload id.
func (t *Task) uploadOnce(ctx context.Context, log *storage.Log, job Job, waiting int, admitted func()) (
	uploaded, error,
) {
	free, err := t.uploader.acquire(ctx, job)
	if err != nil {
		return uploaded{}, err
	}
	admitted()
	var id kafka.UUID
	if err = t.uploader.probe(ctx); err == nil {
		id, err = t.reserved.take(ctx, job, log.HighWatermark(), waiting)
	}
	if err != nil {
		free()
		return uploaded{}, err
	}
	leased, held := t.keep(ctx, job, id)
	built, err := t.build(leased, log, job, id)
	if err != nil {
		free()
		return uploaded{}, abandon(held, err)
	}
	built.free = free
	entry := built.object.Tail.Entry().WithOrigin(t.origin())
	t.uploader.metrics.requests.WithLabelValues(t.partition.Name.Topic).Inc()
	err = t.uploader.put(leased, built)
	if err != nil {
		err = abandon(held, err)
		held = nil
	}
	t.uploader.noteResult(err)
	return uploaded{entry, held}, err
}

// commit adds an uploaded segment to the partition's manifest, with retries. A proposal that returns an error may still
// have been applied, so commit looks for the upload id in the manifest before it retries or gives up.
func (t *Task) commit(ctx context.Context, log *storage.Log, tier image.TierState, entry command.SegmentEntry) (
	image.TierState, error,
) {
	if t.options.Checkpointed != nil {
		if err := t.options.Checkpointed(ctx, t.partition.ID.ID); err != nil {
			return tier, fmt.Errorf("segment [%d, %d): %w", entry.BaseOffset, entry.EndOffset, err)
		}
	}
	delay, endEpoch := newBackoff(t.random), log.EpochAt(entry.EndOffset-1)
	for {
		state, err := t.propose(ctx, command.CommitSegment{
			Partition: t.partition.ID, LeaderEpoch: t.partition.Epoch, Version: tier.Version, Entry: entry,
			EndEpoch: max(0, endEpoch), EndsInEpochZero: endEpoch == 0,
		})
		if err == nil || errors.Is(err, errFenced) {
			return state, err
		}
		lapsed := errors.Is(err, command.ErrUploadNotReserved)
		overtaken, proposed := errors.Is(err, command.ErrTierMoved), tier.Version
		if tier, err = t.settle(ctx, log); err != nil {
			return tier, err
		}
		found, err := t.isCommitted(entry.UploadID)
		switch {
		case err != nil || found:
			return tier, err
		case tier.End != entry.BaseOffset:
			return tier, fmt.Errorf("segment [%d, %d): %w to %d", entry.BaseOffset, entry.EndOffset, errMoved, tier.End)
		case lapsed:
			return tier, fmt.Errorf("segment [%d, %d): %w", entry.BaseOffset, entry.EndOffset, errLapsed)
		case overtaken && tier.Version != proposed:
			// Another change to the manifest, such as a merge, won the race. Retry at once, or the next merge would win too.
			continue
		}
		if retry.Sleep(ctx, delay.next()) != nil {
			return tier, ctx.Err()
		}
	}
}

// settle reads the tier state, retrying until the metastore responds.
func (t *Task) settle(ctx context.Context, log *storage.Log) (image.TierState, error) {
	delay := newBackoff(t.random)
	for {
		tier, err := t.readTier(ctx, log)
		if err == nil || errors.Is(err, errFenced) {
			return tier, err
		}
		t.failed(-1, err)
		if retry.Sleep(ctx, delay.next()) != nil {
			return tier, ctx.Err()
		}
	}
}

// origin returns this cluster's index in the topic's list of clusters that have written its objects.
func (t *Task) origin() int {
	topic, found := topicInfoOf(t.options.Metadata.Image(), t.partition.ID.ID)
	if !found {
		return 0 // the topic is gone, so the commit will fail
	}
	return topic.Origin()
}

func (t *Task) isCommitted(upload kafka.UUID) (bool, error) {
	_, items, err := t.options.Metadata.Items(t.partition.ID)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(items, func(item command.Item) bool { return item.Summary().UploadID == upload }), nil
}

func (t *Task) committed(entry command.SegmentEntry) {
	t.packing.committed(entry.EndOffset)
	if manifest.HasLost(entry) {
		t.losses.any.Store(true)
	}
	t.uploader.metrics.bytes.WithLabelValues(t.partition.Name.Topic).Add(float64(entry.ObjectBytes))
	t.uploader.metrics.lastCommit.SetToCurrentTime()
	t.logger().Info("uploaded segment", "base", entry.BaseOffset, "end", entry.EndOffset,
		"bytes", entry.ObjectBytes, "upload", entry.UploadID.Hex())
	if t.options.Events.Committed != nil {
		t.options.Events.Committed(t.partition.Name, entry)
	}
}
