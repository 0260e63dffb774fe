package storage

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// The kinds of entries that the state database holds for a log. A key consists of the topic id (16 bytes), the
// partition (int32), the kind and, for some kinds, an offset (int64). All are big-endian, so that a log's keys are
// adjacent and sorted.
//
//	'c'          checkpoint: the flushed offset, high watermark and start offsets
//	's' + base   a segment's end offset, size, largest timestamp and append times
//	'v' + base   a segment's checksums, and when it was last scrubbed
//	'p' + offset producer state at a segment's base offset, or at the log end after a clean shutdown
//	'e'          the leader epochs at a clean shutdown, if the epoch file was stale; ignored after a crash
//	'k'          the progress of compaction in the local and the remote segments
//	'd'          the first dirty offset, the former format of 'k'; only read
//	'h'          the id of the log directory to which the log belongs
//	'f'          the id of the log directory to which the log is to move
//	'm'          the log's actual log directory, while the metadata may name a different one
//	'w' + base   a rewritten segment that is about to replace existing segments
//
// Each value begins with a version byte. Segment and producer state that does not match the log is rebuilt.
const (
	checkpointKind = 'c'
	segmentKind    = 's'
	checkKind      = 'v'
	producerKind   = 'p'
	epochsKind     = 'e'
	cleanedKind    = 'k'
	oldCleanedKind = 'd'
	homeKind       = 'h'
	targetKind     = 'f'
	moveKind       = 'm'
	rewriteKind    = 'w'

	storeVersion = 1
	// segmentStateVersion is the format version of a segmentState. Version 1 lacked the number of transaction index
	// entries.
	segmentStateVersion = 2
	// timedProducersVersion is the format version of a producer checkpoint with append times.
	timedProducersVersion = 2
)

// logKeys builds the state database keys of one log.
type logKeys struct{ prefix []byte }

func keysOf(id kafka.TopicID, partition int32) logKeys {
	return logKeys{prefix: binary.BigEndian.AppendUint32(append([]byte(nil), id[:]...), uint32(partition))}
}

func (k logKeys) kind(kind byte) []byte { return append(k.prefix[:len(k.prefix):len(k.prefix)], kind) }

func (k logKeys) at(kind byte, offset int64) []byte {
	return binary.BigEndian.AppendUint64(k.kind(kind), uint64(offset))
}

func offsetOfKey(key []byte) int64 { return int64(binary.BigEndian.Uint64(key[len(key)-8:])) }

// savedState holds the offsets of a log that saveCheckpoint writes to the state database, every second if they have
// changed.
type savedState struct {
	FlushedOffset  int64
	FlushedEpoch   kafka.LeaderEpoch // leader epoch of the last record below the flushed offset
	HighWatermark  int64
	LogStartOffset int64
	LocalStart     int64 // base offset of the oldest local segment
}

const savedStateSize = 1 + 8 + 4 + 8 + 8 + 8

func (c savedState) append(dst []byte) []byte {
	dst = append(dst, storeVersion)
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.FlushedOffset))
	dst = binary.BigEndian.AppendUint32(dst, uint32(c.FlushedEpoch))
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.HighWatermark))
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.LogStartOffset))
	return binary.BigEndian.AppendUint64(dst, uint64(c.LocalStart))
}

func parseSavedState(data []byte) (savedState, error) {
	if len(data) != savedStateSize || data[0] != storeVersion {
		return savedState{}, fmt.Errorf("unsupported log checkpoint (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	return savedState{
		FlushedOffset:  int64(binary.BigEndian.Uint64(data[1:])),
		FlushedEpoch:   kafka.LeaderEpoch(binary.BigEndian.Uint32(data[9:])),
		HighWatermark:  int64(binary.BigEndian.Uint64(data[13:])),
		LogStartOffset: int64(binary.BigEndian.Uint64(data[21:])),
		LocalStart:     int64(binary.BigEndian.Uint64(data[29:])),
	}, nil
}

const (
	segmentStateSizeV1 = 1 + 1 + 9*8 + 4 + 4
	segmentStateSize   = segmentStateSizeV1 + 4
)

func (s segmentState) append(dst []byte) []byte {
	sealed := byte(0)
	if s.Sealed {
		sealed = 1
	}
	dst = append(dst, segmentStateVersion, sealed)
	for _, field := range []int64{
		s.EndOffset, s.Size, s.FirstTimestamp, s.MaxTimestamp, s.MaxTimestampLast, s.MaxTimestampOffset,
		s.FirstAppendedAt, s.LastAppendedAt, s.NextBaseOffset,
	} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(field))
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(s.OffsetEntries))
	dst = binary.BigEndian.AppendUint32(dst, uint32(s.TimeEntries))
	return binary.BigEndian.AppendUint32(dst, uint32(s.AbortedEntries))
}

func parseSegmentState(data []byte) (segmentState, error) {
	size := segmentStateSize
	if len(data) > 0 && data[0] == storeVersion {
		size = segmentStateSizeV1
	}
	if len(data) != size || data[0] != storeVersion && data[0] != segmentStateVersion {
		return segmentState{}, fmt.Errorf("unsupported segment state (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	s := segmentState{Sealed: data[1] == 1}
	at := data[2:]
	for _, field := range []*int64{
		&s.EndOffset, &s.Size, &s.FirstTimestamp, &s.MaxTimestamp, &s.MaxTimestampLast, &s.MaxTimestampOffset,
		&s.FirstAppendedAt, &s.LastAppendedAt, &s.NextBaseOffset,
	} {
		*field, at = int64(binary.BigEndian.Uint64(at)), at[8:]
	}
	s.OffsetEntries, s.TimeEntries = int32(binary.BigEndian.Uint32(at)), int32(binary.BigEndian.Uint32(at[4:]))
	if data[0] == segmentStateVersion {
		s.AbortedEntries = int32(binary.BigEndian.Uint32(at[8:]))
	}
	return s, nil
}

// rewriteNote records a rewritten segment's state and the base offsets of the adjacent segments that it replaces.
// replaced[0] is also the new segment's base offset.
type rewriteNote struct {
	state    segmentState
	replaced []int64
}

func (n rewriteNote) append(dst []byte) []byte {
	dst = n.state.append(append(dst, storeVersion))
	for _, base := range n.replaced {
		dst = binary.BigEndian.AppendUint64(dst, uint64(base))
	}
	return dst
}

func parseRewriteNote(data []byte) (rewriteNote, error) {
	if len(data) < 1+segmentStateSize || data[0] != storeVersion || (len(data)-1-segmentStateSize)%8 != 0 {
		return rewriteNote{}, fmt.Errorf("unsupported rewrite record (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	state, err := parseSegmentState(data[1 : 1+segmentStateSize])
	if err != nil {
		return rewriteNote{}, err
	}
	note := rewriteNote{state: state}
	for at := data[1+segmentStateSize:]; len(at) > 0; at = at[8:] {
		note.replaced = append(note.replaced, int64(binary.BigEndian.Uint64(at)))
	}
	return note, nil
}

// parseSavedEpochs parses saved leader epochs: a version byte followed by the epoch file format.
func parseSavedEpochs(data []byte) (epochs.History, error) {
	if len(data) == 0 || data[0] != storeVersion {
		return nil, fmt.Errorf("unsupported leader epoch record (%d bytes, version % x)", len(data), data[:min(1, len(data))])
	}
	return parseEpochFile(data[1:])
}

// producerCheckpoint is the state of a log's producers at an offset. Epoch is the leader epoch of the preceding
// record. A checkpoint whose epoch does not match the log is ignored.
type producerCheckpoint struct {
	Offset   int64
	Epoch    kafka.LeaderEpoch
	Snapshot []byte // Kafka's .snapshot format
	// AppendedAt holds the broker time of each producer's last write, in producer id order. It is nil in a version 1
	// checkpoint, which is also written for producers that were read from the bucket.
	AppendedAt []int64
}

const producerCheckpointHeader = 1 + 4

func (c producerCheckpoint) append(dst []byte) []byte {
	if c.AppendedAt == nil {
		return append(binary.BigEndian.AppendUint32(append(dst, storeVersion), uint32(c.Epoch)), c.Snapshot...)
	}
	dst = binary.BigEndian.AppendUint32(append(dst, timedProducersVersion), uint32(c.Epoch))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(c.AppendedAt)))
	for _, at := range c.AppendedAt {
		dst = binary.BigEndian.AppendUint64(dst, uint64(at))
	}
	return append(dst, c.Snapshot...)
}

// producerCheckpointEpoch reads the leader epoch from the header of an encoded producer checkpoint.
func producerCheckpointEpoch(data []byte) (kafka.LeaderEpoch, error) {
	if len(data) < producerCheckpointHeader || data[0] != storeVersion && data[0] != timedProducersVersion {
		return kafka.NoLeaderEpoch, fmt.Errorf("unsupported producer state checkpoint (%d bytes, version % x)",
			len(data), data[:min(1, len(data))])
	}
	return kafka.LeaderEpoch(binary.BigEndian.Uint32(data[1:])), nil
}

func parseProducerCheckpoint(offset int64, data []byte) (producerCheckpoint, error) {
	epoch, err := producerCheckpointEpoch(data)
	if err != nil {
		return producerCheckpoint{}, err
	}
	c, rest := producerCheckpoint{Offset: offset, Epoch: epoch}, data[producerCheckpointHeader:]
	if data[0] == timedProducersVersion {
		if len(rest) < 4 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-4)/8 {
			return producerCheckpoint{}, errSnapshotShort
		}
		c.AppendedAt, rest = make([]int64, binary.BigEndian.Uint32(rest)), rest[4:]
		for i := range c.AppendedAt {
			c.AppendedAt[i], rest = int64(binary.BigEndian.Uint64(rest)), rest[8:]
		}
	}
	c.Snapshot = append([]byte(nil), rest...)
	return c, nil
}

func partitionOfKey(key [logKeySize]byte) kafka.TopicIDPartition {
	return kafka.TopicIDPartition{ID: kafka.TopicID(key[:]), Partition: int32(binary.BigEndian.Uint32(key[16:]))}
}
