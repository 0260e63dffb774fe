package upload

import (
	"fmt"
	"math"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// Job describes one segment object to upload. [BaseOffset, EndOffset) is the part of a sealed local segment that is
// not remote yet, usually all of it.
type Job struct {
	SegmentBase int64 // base offset of the local segment
	BaseOffset  int64
	EndOffset   int64
	Bytes       int64 // the size of the whole local segment
	Appended    Times
	Corrupt     bool // the segment is corrupt, so upload only its intact batches
}

// Times holds the append times of a segment's first and last batch, in Unix milliseconds, or −1 if unknown.
type Times struct{ First, Last int64 }

// GapError means that the local log starts above the remote end, so the records in between are missing. Uploads stop
// at the gap, because the remote range would otherwise claim to include them.
type GapError struct {
	RemoteEnd  int64
	LocalStart int64
}

// Error names both ends of the gap.
func (e *GapError) Error() string {
	return fmt.Sprintf("the remote segments end at offset %d but the local log starts at %d: the records in between are "+
		"missing",
		e.RemoteEnd, e.LocalStart)
}

// Unwrap returns KAFKA_STORAGE_ERROR.
func (e *GapError) Unwrap() error { return kafka.KafkaStorageError }

// UploadState is the input of Plan.
type UploadState struct {
	Segments  []storage.SegmentInfo // oldest first; the last is active
	RemoteEnd int64
	// Bound is the offset up to which segments may be uploaded. It is normally the lower of the high watermark and the
	// last stable offset, so that every uploaded transaction is decided.
	Bound int64
	Now   int64 // Unix milliseconds
	// Salvage allows corrupt segments to be uploaded without their corrupt batches. Otherwise the plan stops at the first
	// corrupt segment.
	Salvage bool
}

// Plan lists the eligible uploads in commit order. Each range starts where the previous one ends, regardless of
// offset gaps between batches.
func Plan(state UploadState, hold Hold) ([]Job, error) {
	from := state.RemoteEnd
	var jobs []Job
	for i, segment := range state.Segments {
		if segment.EndOffset <= from {
			continue
		}
		if i == 0 && segment.BaseOffset > from {
			return nil, &GapError{RemoteEnd: from, LocalStart: segment.BaseOffset}
		}
		if !segment.Sealed || segment.EndOffset > state.Bound || segment.Damaged && !state.Salvage ||
			!hold.releases(segment, state.Segments[i+1:], state.Now) {
			break // later segments must wait too
		}
		jobs = append(jobs, Job{
			SegmentBase: segment.BaseOffset,
			BaseOffset:  from,
			EndOffset:   segment.EndOffset,
			Bytes:       segment.Size,
			Appended:    Times{First: segment.FirstAppendedAt, Last: segment.LastAppendedAt},
			Corrupt:     segment.Damaged,
		})
		from = segment.EndOffset
	}
	return jobs, nil
}

// Hold delays the upload of a sealed segment until either of its limits is reached (KIP-1241). It is unrelated to legal
// holds.
type Hold struct {
	LagMs    int64 // limit on the age of the segment's newest record, or unlimited
	LagBytes int64 // limit on the size of the newer local segments, or unlimited
}

const unlimited = math.MaxInt64

// HoldOf returns the Hold for a topic's remote.copy.lag.* settings. A value of 0 means no delay, and −1 stands for the
// local retention limit.
func HoldOf(cfg *settings.TopicConfig) Hold {
	return Hold{
		LagMs:    lag(cfg.RemoteCopyLagMs, cfg.EffectiveLocalRetentionMs()),
		LagBytes: lag(cfg.RemoteCopyLagBytes, cfg.EffectiveLocalRetentionBytes()),
	}
}

func lag(setting, localRetention int64) int64 {
	if setting < 0 {
		setting = localRetention
	}
	if setting < 0 {
		return unlimited
	}
	return setting
}

// holds reports whether h delays uploads at all.
func (h Hold) holds() bool { return h.LagMs > 0 && h.LagBytes > 0 }

// releases reports whether h allows a segment to be uploaded at time now. newer lists the local segments that follow
// it.
func (h Hold) releases(segment storage.SegmentInfo, newer []storage.SegmentInfo, now int64) bool {
	if !h.holds() {
		return true
	}
	if h.LagMs != unlimited && now-newest(segment) >= h.LagMs {
		return true
	}
	var bytes int64
	for _, segment := range newer {
		bytes += segment.Size
	}
	return bytes >= h.LagBytes
}

// newest returns the time from which a segment's age is measured: its largest timestamp, capped at its last append time
// so that a producer whose clock is ahead cannot delay the upload indefinitely.
func newest(segment storage.SegmentInfo) int64 {
	switch {
	case segment.MaxTimestamp < 0:
		return segment.LastAppendedAt
	case segment.LastAppendedAt < 0:
		return segment.MaxTimestamp
	}
	return min(segment.MaxTimestamp, segment.LastAppendedAt)
}

// Lag measures the part of a log that is not uploaded yet.
type Lag struct {
	Segments int64 // number of sealed segments
	Bytes    int64 // size of the sealed segments, as in Kafka's lag metric
	// PendingBytes is like Bytes, but includes the active segment. Oldest is the first known append time of the segments
	// that are not fully uploaded, in Unix milliseconds, or −1 if there is none. Without the continuous backup, a disaster
	// loses the records appended since then.
	PendingBytes int64
	Oldest       int64
}

// LagOf computes the lag from the current segments and not from events, so that it stays correct when uploads fail.
func LagOf(segments []storage.SegmentInfo, remoteEnd int64) Lag {
	lag := Lag{Oldest: -1}
	for _, segment := range segments {
		if segment.EndOffset <= remoteEnd || segment.EndOffset == segment.BaseOffset {
			continue
		}
		if segment.Sealed {
			lag.Segments++
			lag.Bytes += segment.Size
		}
		lag.PendingBytes += segment.Size
		if lag.Oldest < 0 {
			lag.Oldest = segment.FirstAppendedAt
		}
	}
	return lag
}
