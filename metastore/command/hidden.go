package command

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// Undo mirrors image.Undo, a partition's ranges of hidden records, for use in commands and checkpoints.
type Undo struct {
	Hidden       [8]struct{ End, DueMs int64 }
	CleanAfterMs int64
	ForTable     bool
	TableFrom    int64
}

// forTableFlag is added to the number of hidden ranges if TableFrom follows that number.
const forTableFlag = 16

// AppendUndo appends the list of hidden ranges and CleanAfterMs.
func AppendUndo(dst []byte, undo Undo) []byte {
	n := 0
	for n < len(undo.Hidden) && undo.Hidden[n].End > 0 {
		n++
	}
	if undo.ForTable {
		dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(n|forTableFlag)), undo.TableFrom)
	} else {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	for _, hidden := range undo.Hidden[:n] {
		dst = binary.AppendVarint(binary.AppendVarint(dst, hidden.End), hidden.DueMs)
	}
	return binary.AppendVarint(dst, undo.CleanAfterMs)
}

// Undo reads what AppendUndo has written.
func (c *Cursor) Undo() (undo Undo) {
	n := c.Uvarint()
	if undo.ForTable = n&forTableFlag != 0; undo.ForTable {
		n, undo.TableFrom = n&^forTableFlag, c.Int64()
	}
	if n > uint64(len(undo.Hidden)) {
		c.Fail(fmt.Sprintf("%d hidden ranges", n))
		return undo
	}
	var end, dueMs int64
	for i := range n {
		hidden := &undo.Hidden[i]
		if hidden.End, hidden.DueMs = c.Int64(), c.Int64(); hidden.End <= end || hidden.DueMs < dueMs {
			c.Fail("the hidden ranges are not in order")
		}
		end, dueMs = hidden.End, hidden.DueMs
	}
	undo.CleanAfterMs = c.Int64()
	return undo
}

// HideRecords advances the client-visible log start offset to To. The records below it are kept for WaitMs. From is the
// visible start offset that the proposer saw: if records below From have since been brought back, the command is stale
// and is rejected with ErrTierMoved. The result is the image.TierState.
type HideRecords struct {
	Partition         kafka.TopicIDPartition
	LeaderEpoch       kafka.LeaderEpoch
	From, To          int64
	ElapsedMs, WaitMs int64
	// ForTable keeps the records for the topic's managed table (see image.Undo). If it is false, no record below To stays
	// for the table, even if it was hidden earlier.
	ForTable bool
}

func (c HideRecords) bodyVersion() uint8 {
	if c.ForTable {
		return version2 // the same body
	}
	return version1
}

// Type is TypeHideRecords.
func (HideRecords) Type() Type { return TypeHideRecords }

func (c HideRecords) appendBody(dst []byte) []byte {
	dst = appendTierTarget(dst, c.Partition, c.LeaderEpoch)
	for _, number := range []int64{c.From, c.To, c.ElapsedMs, c.WaitMs} {
		dst = binary.AppendVarint(dst, number)
	}
	return dst
}

// ExpireHidden is like AdvanceStart, but removes only hidden records. It is rejected with ErrTierMoved unless all
// records below Start are hidden and due for removal, so it cannot remove records that ShowRecords has brought back.
type ExpireHidden AdvanceStart

// Type is TypeExpireHidden.
func (ExpireHidden) Type() Type { return TypeExpireHidden }

func (c ExpireHidden) appendBody(dst []byte) []byte { return AdvanceStart(c).appendBody(dst) }

// ShowRecords makes a topic's hidden records visible again. Records that are already due for removal stay hidden,
// unless the topic is under a legal hold. It is rejected with ErrTierMoved if there is nothing to bring back, and has
// no result beyond the error.
type ShowRecords struct {
	TopicID   kafka.TopicID
	ElapsedMs int64
}

// Type is TypeShowRecords.
func (ShowRecords) Type() Type { return TypeShowRecords }

func (c ShowRecords) appendBody(dst []byte) []byte {
	return binary.AppendVarint(append(dst, c.TopicID[:]...), c.ElapsedMs)
}

// DropRecords makes the hidden records of a topic due for removal now. It has no result beyond the error.
type DropRecords ShowRecords

// Type is TypeDropRecords.
func (DropRecords) Type() Type { return TypeDropRecords }

func (c DropRecords) appendBody(dst []byte) []byte { return ShowRecords(c).appendBody(dst) }

// ClampHidden truncates the hidden ranges at LogEnd, the log end offset of a leader that has lost records, as after an
// unclean election. New records reuse the offsets from LogEnd on, and must be visible. The result is the
// image.TierState.
type ClampHidden struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch
	LogEnd      int64
}

// Type is TypeClampHidden.
func (ClampHidden) Type() Type { return TypeClampHidden }

func (c ClampHidden) appendBody(dst []byte) []byte {
	return binary.AppendVarint(appendTierTarget(dst, c.Partition, c.LeaderEpoch), c.LogEnd)
}

// DelayCleaner postpones a partition's compaction by setting image.Undo.CleanAfterMs. It does not change the version of
// the tier state. The result is the image.TierState.
type DelayCleaner struct {
	Partition    kafka.TopicIDPartition
	LeaderEpoch  kafka.LeaderEpoch
	CleanAfterMs int64
}

// Type is TypeDelayCleaner.
func (DelayCleaner) Type() Type { return TypeDelayCleaner }

func (c DelayCleaner) appendBody(dst []byte) []byte {
	return binary.AppendVarint(appendTierTarget(dst, c.Partition, c.LeaderEpoch), c.CleanAfterMs)
}

// readHiddenBody reads the commands about hidden records, and returns nil for others.
func readHiddenBody(kind Type, version uint8, c *Cursor) Command {
	switch kind {
	case TypeHideRecords:
		return HideRecords{
			Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), From: c.Int64(), To: c.Int64(),
			ElapsedMs: c.Int64(), WaitMs: c.Int64(), ForTable: version == version2,
		}
	case TypeExpireHidden:
		return ExpireHidden(readAdvanceStart(c, version2).(AdvanceStart))
	case TypeShowRecords:
		return ShowRecords{TopicID: c.UUID(), ElapsedMs: c.Int64()}
	case TypeDropRecords:
		return DropRecords{TopicID: c.UUID(), ElapsedMs: c.Int64()}
	case TypeClampHidden:
		return ClampHidden{Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), LogEnd: c.Int64()}
	case TypeDelayCleaner:
		return DelayCleaner{Partition: c.Partition(), LeaderEpoch: c.LeaderEpoch(), CleanAfterMs: c.Int64()}
	default:
		return nil
	}
}
