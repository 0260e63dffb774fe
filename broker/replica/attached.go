package replica

import (
	"slices"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Attached reports whether this cluster serves the partition as a read replica, from another cluster's bucket. Its log
// then has offsets, but no files.
func (p *Partition) Attached() bool { return !p.source.IsZero() }

// applyAttached sets the offsets of a read replica's partition from the metadata, and publishes next. Until the
// partition has a tier state, it is marked as leaderless, so that clients retry.
func (p *Partition) applyAttached(spec *image.Partition, next *leadership) {
	if spec.Tier == nil {
		next.leader = kafka.NoBroker
	} else {
		p.log.SetAttached(storage.RemoteRange{StartOffset: spec.Tier.Start, EndOffset: spec.Tier.End}, spec.SourceEpochs)
	}
	p.state.Store(next)
}

// readAttached is the equivalent of Manager.read for an attached partition. An offset beyond the end is one that the
// source has not uploaded yet, so the fetch waits.
func readAttached(log *storage.Log, f *FetchPartition, params *FetchParams, maxBytes int) (FetchResult, *coldRead) {
	result := bounds(log)
	if f.Offset < result.LogStartOffset {
		return failed(&storage.RangeError{
			Partition: f.Partition.topicPartition, Offset: f.Offset, Start: result.LogStartOffset,
			EndOffset: result.HighWatermark,
		}), nil
	}
	// Report a divergence only if the reader's last epoch is known to have ended below its fetch offset.
	if f.LastFetchedEpoch != kafka.NoLeaderEpoch && f.LastFetchedEpoch < log.LatestEpoch() {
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

// sourceAdvanced reports whether the source of a read replica has added records to a partition while the fetch waited
// at its end. A waiting fetch cannot start a remote read, so it responds at once with the new high watermark, and the
// client fetches again.
func (f *Fetch) sourceAdvanced(cold []coldRead) bool {
	return !f.beganCold && slices.ContainsFunc(cold, func(read coldRead) bool { return read.partition.Attached() })
}
