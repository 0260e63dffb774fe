package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// CommitLastUpload atomically adds segments to a partition of a deleted topic, as part of its last upload: the upload
// of the records that were only on brokers at the deletion. It is rejected with ErrTierMoved if the segments do not
// start at the remote end, or if the last upload is already done. It has no result beyond the error.
type CommitLastUpload struct {
	Partition kafka.TopicIDPartition
	// Start is the log start offset on the uploading broker. If the partition has no remote segments, its empty remote
	// range first moves up to Start.
	Start     int64
	Entries   []SegmentEntry
	EndEpoch  kafka.LeaderEpoch // the leader epoch of the last record in Entries
	ElapsedMs int64
	// Done, Unsure and Aborted are as in image.LastUpload.
	Done, Unsure bool
	Aborted      int32
}

// Type is TypeCommitLastUpload.
func (CommitLastUpload) Type() Type { return TypeCommitLastUpload }

func (c CommitLastUpload) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(AppendPartition(dst, c.Partition), c.Start)
	dst = AppendList(dst, c.Entries, func(dst []byte, entry SegmentEntry) []byte { return entry.AppendTo(dst) })
	dst = binary.AppendVarint(dst, int64(c.EndEpoch))
	dst = binary.AppendVarint(dst, c.ElapsedMs)
	return binary.AppendVarint(AppendBool(AppendBool(dst, c.Done), c.Unsure), int64(c.Aborted))
}

func readCommitLastUpload(c *Cursor) Command {
	return CommitLastUpload{
		Partition: c.Partition(), Start: c.Int64(),
		Entries: readList(c, SegmentEntrySize, func(c *Cursor) SegmentEntry {
			entry, isEntry := c.Item().(SegmentEntry)
			if !isEntry {
				c.Fail("expected a segment entry")
			}
			return entry
		}),
		EndEpoch: c.LeaderEpoch(), ElapsedMs: c.Int64(), Done: c.Bool(), Unsure: c.Bool(), Aborted: c.Int32(),
	}
}

// UndoDeletion brings a deleted topic back, with new replicas that start at the remote end offsets. It is rejected once
// the time for an undo has run out. It has no result beyond the error.
type UndoDeletion struct {
	ID         kafka.TopicID
	Name       string // the topic's name after the undo; must not be in use
	Partitions []NewPartition
	ElapsedMs  int64
	// AcceptLoss allows the undo even if a partition's last upload is not done, so that records may be lost.
	AcceptLoss bool
	// Ceilings holds each partition's lowest offset for a new record, or is nil. A ceiling applies only to a partition
	// that may have lost records. Ceilings require feature level 9.
	Ceilings []int64
}

// Type is TypeUndoDeletion.
func (UndoDeletion) Type() Type { return TypeUndoDeletion }

func (c UndoDeletion) bodyVersion() uint8 {
	if len(c.Ceilings) > 0 {
		return version2
	}
	return version1
}

func (c UndoDeletion) appendBody(dst []byte) []byte {
	dst = appendNewPartitions(AppendString(append(dst, c.ID[:]...), c.Name), c.Partitions)
	dst = AppendBool(binary.AppendVarint(dst, c.ElapsedMs), c.AcceptLoss)
	if c.bodyVersion() > version1 {
		dst = AppendList(dst, c.Ceilings, binary.AppendVarint)
	}
	return dst
}

func readUndoDeletion(c *Cursor, version uint8) Command {
	cmd := UndoDeletion{
		ID: c.UUID(), Name: c.String(), Partitions: readNewPartitions(c), ElapsedMs: c.Int64(), AcceptLoss: c.Bool(),
	}
	if version > version1 {
		cmd.Ceilings = readList(c, 1, (*Cursor).Int64)
	}
	return cmd
}

// DropDeleted makes a topic's deletion final: it can no longer be undone, and the topic's objects become garbage. It
// has no result beyond the error.
type DropDeleted struct {
	ID        kafka.TopicID
	ElapsedMs int64
	// IfDue rejects the command if the time for an undo has not run out yet.
	IfDue bool
}

// Type is TypeDropDeleted.
func (DropDeleted) Type() Type { return TypeDropDeleted }

func (c DropDeleted) appendBody(dst []byte) []byte {
	return AppendBool(binary.AppendVarint(append(dst, c.ID[:]...), c.ElapsedMs), c.IfDue)
}

// SaveOffsets stores the committed offsets of a deleted topic, until the group coordinators have committed them again
// after an undo. Each offset replaces the group's saved offset for that partition, and an empty list removes the
// group's entry. The command does nothing for a topic that neither exists nor can be brought back. It has no result
// beyond the error.
type SaveOffsets struct {
	TopicID kafka.TopicID
	Groups  []SavedGroup
}

// SavedGroup holds a consumer group's committed offsets for one topic.
type SavedGroup struct {
	Name    string
	Offsets []SavedOffset // sorted by partition once stored
}

// SavedOffset is a committed offset.
type SavedOffset struct {
	Partition   int32
	Offset      int64
	LeaderEpoch kafka.LeaderEpoch
	Metadata    string
	ExpiresAt   int64 // Unix milliseconds; 0 unless the client has set it
}

// Type is TypeSaveOffsets.
func (SaveOffsets) Type() Type { return TypeSaveOffsets }

func (c SaveOffsets) appendBody(dst []byte) []byte {
	return AppendSavedGroups(append(dst, c.TopicID[:]...), c.Groups)
}

// AppendSavedGroups appends a list of groups.
func AppendSavedGroups(dst []byte, groups []SavedGroup) []byte {
	return AppendList(dst, groups, func(dst []byte, group SavedGroup) []byte {
		return AppendSavedOffsets(AppendString(dst, group.Name), group.Offsets)
	})
}

// SavedGroups reads what AppendSavedGroups has written.
func (c *Cursor) SavedGroups() []SavedGroup {
	const minBytes = 2 // an empty name and an empty list
	return readList(c, minBytes, func(c *Cursor) SavedGroup {
		return SavedGroup{Name: c.String(), Offsets: c.SavedOffsets()}
	})
}

// AppendSavedOffsets appends a list of offsets.
func AppendSavedOffsets(dst []byte, offsets []SavedOffset) []byte {
	return AppendList(dst, offsets, func(dst []byte, o SavedOffset) []byte {
		dst = binary.AppendVarint(binary.AppendVarint(dst, int64(o.Partition)), o.Offset)
		dst = AppendString(binary.AppendVarint(dst, int64(o.LeaderEpoch)), o.Metadata)
		return binary.AppendVarint(dst, o.ExpiresAt)
	})
}

// SavedOffsets reads what AppendSavedOffsets has written.
func (c *Cursor) SavedOffsets() []SavedOffset {
	const minBytes = 5 // four numbers and an empty string
	return readList(c, minBytes, func(c *Cursor) SavedOffset {
		return SavedOffset{
			Partition: c.Int32(), Offset: c.Int64(), LeaderEpoch: c.LeaderEpoch(), Metadata: c.String(), ExpiresAt: c.Int64(),
		}
	})
}

// maxSavedBytes limits the size of one SaveOffsets command, because clients can commit long metadata strings.
const maxSavedBytes = 256 << 10

// SplitSaveOffsets splits the groups' offsets into SaveOffsets commands of about maxSavedBytes each.
func SplitSaveOffsets(topic kafka.TopicID, groups []SavedGroup) []SaveOffsets {
	const fixedBytes = 32
	var commands []SaveOffsets
	size := maxSavedBytes
	for _, group := range groups {
		for rest, first := group.Offsets, true; first || len(rest) > 0; first = false {
			if size >= maxSavedBytes {
				commands, size = append(commands, SaveOffsets{TopicID: topic}), 0
			}
			n := 0
			for ; n < len(rest) && size < maxSavedBytes; n++ {
				size += fixedBytes + len(rest[n].Metadata)
			}
			size += fixedBytes + len(group.Name)
			last := &commands[len(commands)-1]
			last.Groups, rest = append(last.Groups, SavedGroup{Name: group.Name, Offsets: rest[:n]}), rest[n:]
		}
	}
	return commands
}

// readDeletedBody reads a command about a deleted topic.
func readDeletedBody(kind Type, version uint8, c *Cursor) Command {
	switch kind {
	case TypeCommitLastUpload:
		return readCommitLastUpload(c)
	case TypeUndoDeletion:
		return readUndoDeletion(c, version)
	case TypeDropDeleted:
		return DropDeleted{ID: c.UUID(), ElapsedMs: c.Int64(), IfDue: c.Bool()}
	case TypeSaveOutcome:
		return SaveOutcome{TopicID: c.UUID(), Deletion: c.Uvarint(), Outcome: c.Outcome()}
	default:
		return SaveOffsets{TopicID: c.UUID(), Groups: c.SavedGroups()}
	}
}
