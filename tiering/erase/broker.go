package erase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/repair"
)

// brokerRole deletes this broker's local copies of erased records, and confirms the deletion in the metadata.
type brokerRole struct {
	*Eraser
	// temporary holds, per erasure stage, the temporary files that may contain erased records. The broker waits for their
	// deletion before it confirms the stage; see awaitTemporary.
	temporary map[step][]string
	// caughtUp holds the erasures that finished without this broker, and whose local copies it has deleted since it
	// started.
	caughtUp map[kafka.UUID]bool
	// spared holds the stray logs that contain no record to erase, so that a retry does not read them again.
	spared map[strayLog]bool
}

func (b *brokerRole) due(img *image.Image) (due []*image.Erasure) {
	maps.DeleteFunc(b.temporary, func(s step, _ []string) bool {
		e, found := img.Erasure(s.id)
		return !found || e.Stage != s.stage
	})
	maps.DeleteFunc(b.spared, func(s strayLog, _ bool) bool {
		e, found := img.Erasure(s.erasure)
		return !found || !isRunning(e)
	})
	if _, registered := img.Broker(b.options.NodeID); !registered {
		return nil
	}
	for _, e := range img.Erasures {
		confirmed := e.Node(b.options.NodeID).Confirmed
		missed := !isRunning(e) && confirmed != image.ErasureConfirming && !b.caughtUp[e.ID]
		if missed || e.Stage.OnBrokers() && confirmed != e.Stage {
			due = append(due, e)
		}
	}
	return due
}

func (b *brokerRole) work(ctx context.Context, e *image.Erasure) error {
	img, err := b.current(ctx)
	if err != nil {
		return err
	}
	if cause := paused(img, e); cause != "" {
		return waitError(cause)
	}
	topics := []kafka.TopicID{e.TopicID}
	for _, namesake := range e.Namesakes {
		if !img.Retains(namesake.ID) {
			topics = append(topics, namesake.ID)
		}
	}
	purge := storage.Purge{Below: leftovers(img, e, topics), Spare: b.spare(ctx, e)}
	segmentsErr := b.dropSegments(ctx, img, e)
	leftoversErr := b.options.Logs.PurgeLeftovers(purge)
	cachesErr := b.options.Tier.PurgeCaches(ctx, topics)
	err = cmp.Or(segmentsErr, leftoversErr, cachesErr)
	if err == nil {
		err = b.awaitTemporary(step{e.ID, e.Stage})
	}
	if err == nil {
		err = b.options.Logs.EmptyJournals()
	}
	if err != nil {
		return err
	}
	if !isRunning(e) {
		b.caughtUp[e.ID] = true
		return nil
	}
	return b.propose(ctx, command.ReportErasure{
		ID: e.ID, Stage: e.Stage, Node: b.options.NodeID, ConfirmedAt: b.options.Now().UnixMilli(),
	})
}

// leftovers returns the storage.Purge.Below function for an erasure. For a partition directory, that function returns
// the offset below which segment files that belong to no open log must be deleted.
func leftovers(img *image.Image, e *image.Erasure, topics []kafka.TopicID) func(storage.Leftover) int64 {
	return func(dir storage.Leftover) int64 {
		named := (dir.HasName(e.Topic) || dir.HasName(nameOf(img, e))) && !img.Retains(dir.TopicID)
		own := dir.TopicID == e.TopicID || named && dir.TopicID.IsZero()
		// An unused log from before the erasure started may also hold matching records above the erasure's end offset.
		old := dir.Unused && isRunning(e) && !e.ByOffset
		switch partition := int(dir.TopicPartition.Partition); {
		case old && (own || named), !own && slices.Contains(topics, dir.TopicID):
			return math.MaxInt64
		case own && partition < len(e.Partitions):
			return e.Partitions[partition].End
		}
		return 0
	}
}

// dropSegments deletes the local segments that overlap the erasure's offset range. Such a segment may end above the
// remote end, because replicas roll at different offsets. The leader is then asked to upload more first.
func (b *brokerRole) dropSegments(ctx context.Context, img *image.Image, e *image.Erasure) (worst error) {
	topic, found := img.TopicInfoByID(e.TopicID)
	if found && !settings.IsTiered(topic.Configs) {
		return nil // tiering was disabled after the erasure, so the local segments are the only copy
	}
	requests := map[kafka.BrokerID]logsRequest{}
	for _, log := range b.options.Logs.Logs() {
		partition := log.TopicPartition().Partition
		if log.TopicID() != e.TopicID || int(partition) >= len(e.Partitions) {
			continue
		}
		spec, found := img.PartitionByID(partitionOf(e, partition))
		if !found {
			return waitingFor("the deletion of partition %d", partition)
		}
		if breakage.EraseKeepsLocal && spec.Leader != b.options.NodeID {
			continue
		}
		if mustTruncateFirst(log, spec, b.options.NodeID) {
			worst = worse(worst, waitingFor("partition %d to truncate the records that contradict the bucket", partition))
			continue
		}
		uploadTo, err := b.dropCovered(log, spec.Tier, e)
		if uploadTo > 0 && spec.Leader != kafka.NoBroker {
			request := requests[spec.Leader]
			request.Topic, request.Seal = e.TopicID, append(request.Seal, position{partition, uploadTo})
			requests[spec.Leader] = request
		}
		if err != nil {
			worst = worse(worst, fmt.Errorf("partition %d: %w", partition, err))
		}
	}
	for _, result := range logsRPC.CallEach(ctx, b.options.Brokers, requests) {
		worst = worse(worst, result.Err)
	}
	return worst
}

// mustTruncateFirst reports whether a replica's log diverges from the remote segments and must be truncated before its
// local segments are deleted. Its segments below the remote end are the only evidence of the divergence. If it were
// elected leader without them, it would serve its divergent records, which may contain an erased key.
func mustTruncateFirst(log *storage.Log, p *image.Partition, own kafka.BrokerID) bool {
	if p.Tier == nil || p.Leader != kafka.NoBroker && slices.Contains(p.ISR, own) {
		return false
	}
	return log.EndOffset() >= p.Tier.End && log.DivergesFrom(p.Tier.Start, p.Tier.End, p.Tier.LastEpoch())
}

// dropCovered deletes one log's segments that overlap the erasure's offset range. If an upload must come first,
// uploadTo is the offset that it must reach.
func (b *brokerRole) dropCovered(log *storage.Log, tier *image.TierState, e *image.Erasure) (
	uploadTo int64, err error,
) {
	partition := log.TopicPartition().Partition
	end := coveredEnd(log, e.Partitions[partition])
	if !hasSegmentBelow(log, end) {
		return 0, nil
	}
	if err := errors.Join(log.Err(), seal(log, end)); err != nil {
		return 0, err
	}
	segments := log.Segments()
	first := slices.IndexFunc(segments, func(s storage.SegmentInfo) bool { return s.BaseOffset >= end })
	if first < 0 || tier == nil {
		return 0, waitingFor("the replica to catch up")
	}
	bound, committed := segments[first].BaseOffset, log.HighWatermark()
	uploaded := repair.Range{BaseOffset: log.LocalLogStartOffset(), EndOffset: min(bound, tier.End, committed)}
	if e.Stage == image.ErasureDropping { // in later stages, repairs must not use these segments anyway
		confirmed := b.options.Evictable(repair.Eviction{
			Partition: partitionOf(e, partition), Range: uploaded, Retry: func() {},
		})
		if confirmed < uploaded.EndOffset {
			return 0, waitingFor("the check or repair of the remote segment at offset %d", confirmed)
		}
	}
	switch _, err := log.MoveLocalStart(uploaded.EndOffset, "erasure"); {
	case err != nil || !hasSegmentBelow(log, end):
		return 0, err
	case committed < bound:
		return 0, waitingFor("the records below offset %d to be committed", bound)
	}
	return bound, waitingFor("the upload of the records below offset %d", bound)
}

// hasSegmentBelow reports whether a local segment starts below offset. It ignores the log start offset, because the
// first segment can still hold deleted records.
func hasSegmentBelow(log *storage.Log, offset int64) bool {
	segments := log.Segments()
	if len(segments) == 0 { // the log is closed
		return log.LocalLogStartOffset() < offset
	}
	return segments[0].BaseOffset < offset
}

// awaitTemporary returns a waitError while temporary files remain from uploads or rewrites that may have read erased
// records before the local copies were deleted.
func (b *brokerRole) awaitTemporary(s step) error {
	files, err := b.options.Rewriter.Temporary()
	if err != nil {
		return err
	}
	if before, known := b.temporary[s]; known {
		files = slices.DeleteFunc(files, func(file string) bool { return !slices.Contains(before, file) })
	}
	b.temporary[s] = files
	if len(files) > 0 {
		return waitingFor("the deletion of the temporary file %s", files[0])
	}
	return nil
}
