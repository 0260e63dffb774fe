package replica

import (
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Attached reports whether the partition belongs to another cluster. Its log then has offsets, but no files.
func (p *Partition) Attached() bool { return !p.source.IsZero() }

// errReadOnly rejects a change to an attached partition.
func (p *Partition) errReadOnly(code kafka.Errno) error {
	return image.ReadOnlyError(image.TopicInfo{Name: p.topicPartition.Topic, Source: p.source}, code)
}

// applyAttached takes the offsets of an attached partition from the metadata. Until it has a manifest, clients retry.
func (p *Partition) applyAttached(spec *image.Partition, next *leadership) {
	if spec.Tier == nil {
		next.leader = kafka.NoBroker
	} else {
		epochs := make([]storage.EpochEntry, len(spec.SourceEpochs))
		for i, start := range spec.SourceEpochs {
			epochs[i] = start
		}
		p.log.SetAttached(storage.RemoteRange{StartOffset: spec.Tier.Start, EndOffset: spec.Tier.End}, epochs)
	}
	p.state.Store(next)
}

// sourceEpochEnd returns where an epoch ends in an attached log. Elections in this cluster never end one. An epoch that
// is newer than the known ones is still open: the manifest may be ahead of the list of epochs.
func sourceEpochEnd(log *storage.Log, epoch kafka.LeaderEpoch) storage.EpochEndOffset {
	if epoch > log.LatestEpoch() {
		return storage.EpochEndOffset{Epoch: epoch, EndOffset: log.EndOffset()}
	}
	return log.EndOffsetForEpoch(epoch)
}

// readAttached is read for an attached partition. An offset beyond the end is one that the source has not uploaded yet,
// so the fetch waits.
func readAttached(log *storage.Log, f *FetchPartition, params *FetchParams, maxBytes int) (FetchResult, *coldRead) {
	result := bounds(log)
	if f.Offset < result.LogStartOffset {
		return failed(&storage.RangeError{
			Partition: f.Partition.topicPartition, Offset: f.Offset, Start: result.LogStartOffset,
			EndOffset: result.HighWatermark,
		}), nil
	}
	// Only an epoch that is known to have ended before the offset shows that the reader has other records.
	if epochs := log.Epochs(); len(epochs) > 0 && f.LastFetchedEpoch != kafka.NoLeaderEpoch &&
		f.LastFetchedEpoch < epochs[len(epochs)-1].Epoch {
		if end := log.EndOffsetForEpoch(f.LastFetchedEpoch); end.EndOffset >= 0 && end.EndOffset < f.Offset {
			result.Diverging = &end
			return result, nil
		}
	}
	if result.AtEnd = f.Offset >= result.HighWatermark; result.AtEnd || params.NoRecords {
		return result, nil
	}
	return result, &coldRead{
		partition: f.Partition, isolation: params.Isolation,
		request: storage.RemoteReadRequest{
			Offset: f.Offset, MaxBytes: min(maxBytes, f.MaxBytes), AtLeastOne: true, UpTo: result.HighWatermark,
		},
	}
}

// sourceAdvanced reports whether an attached partition has got records while the fetch waited at its end. Remote reads
// start only with a request, so the client is told the new high watermark at once.
func (f *Fetch) sourceAdvanced(cold []coldRead) bool {
	return !f.beganCold && slices.ContainsFunc(cold, func(read coldRead) bool { return read.partition.Attached() })
}
