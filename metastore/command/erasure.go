package command

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// An erasure command with a Stage field is rejected with ErrTierMoved if the
// erasure is at a different stage.

const (
	// MaxRunningErasures limits concurrent erasures. Each scans its topic, so users should batch their requests.
	MaxRunningErasures = 64
	// KeptErasures limits the erasures in the metadata, both running and finished. The receipts of older erasures remain
	// in the bucket.
	KeptErasures = 256
)

// StartErasure stores an erasure request. It is rejected unless the request contains the current leader epoch of each
// partition. If Restored is set, it instead imports an existing erasure from a checkpoint. It is idempotent.
type StartErasure struct {
	Erasure  image.Erasure
	Restored bool
}

// Type is TypeStartErasure.
func (StartErasure) Type() Type { return TypeStartErasure }

func (c StartErasure) appendBody(dst []byte) []byte {
	return AppendBool(AppendErasure(dst, &c.Erasure), c.Restored)
}

// ReplaceErased applies a ReplaceRange on behalf of the erasure ID, and adds Records to that erasure's count of removed
// records. The result is the image.TierState.
type ReplaceErased struct {
	ID      kafka.UUID
	Records int64
	Replace ReplaceRange
}

// Type is TypeReplaceErased.
func (ReplaceErased) Type() Type { return TypeReplaceErased }

func (c ReplaceErased) appendBody(dst []byte) []byte {
	return c.Replace.appendBody(binary.AppendVarint(append(dst, c.ID[:]...), c.Records))
}

// ErasureProgress records that a partition's leader has scanned up to offset Next, and that no records to erase remain
// below it.
type ErasureProgress struct {
	ID          kafka.UUID
	Stage       image.ErasureStage
	Partition   int32
	LeaderEpoch kafka.LeaderEpoch
	Next        int64
}

// Type is TypeErasureProgress.
func (ErasureProgress) Type() Type { return TypeErasureProgress }

func (c ErasureProgress) appendBody(dst []byte) []byte {
	return appendVarints(appendStage(dst, c.ID, c.Stage), int64(c.Partition), int64(c.LeaderEpoch), c.Next)
}

// ReportErasure records a node's status in an erasure. If ConfirmedAt is set, the node's disks hold no copy of the
// erased records. Otherwise Cause describes what the node is waiting for.
type ReportErasure struct {
	ID          kafka.UUID
	Stage       image.ErasureStage
	Node        kafka.BrokerID
	ConfirmedAt int64
	Cause       string
	Blocked     bool
}

// Type is TypeReportErasure.
func (ReportErasure) Type() Type { return TypeReportErasure }

func (c ReportErasure) appendBody(dst []byte) []byte {
	dst = appendVarints(appendStage(dst, c.ID, c.Stage), int64(c.Node), c.ConfirmedAt)
	return AppendBool(AppendString(dst, c.Cause), c.Blocked)
}

// AdvanceErasure ends an erasure's current stage. It is rejected while the stage is still waiting for a partition, a
// broker or an exported table.
type AdvanceErasure struct {
	ID        kafka.UUID
	Stage     image.ErasureStage
	At        int64 // Unix milliseconds
	ElapsedMs int64
	Unreached []string // copies that cannot be erased; added to image.Erasure.Unreached
}

// Type is TypeAdvanceErasure.
func (AdvanceErasure) Type() Type { return TypeAdvanceErasure }

func (c AdvanceErasure) appendBody(dst []byte) []byte {
	return AppendList(appendVarints(appendStage(dst, c.ID, c.Stage), c.At, c.ElapsedMs), c.Unreached, AppendString)
}

// ConfirmTable records that an erasure's records have been removed from an exported table. It is idempotent.
type ConfirmTable struct {
	ID    kafka.UUID
	Table string // the value of firn.export.table
	Rows  int64
	// Unreached describes rows that an erasure by terms could not examine. It is encoded only if it is not empty.
	Unreached []string
}

// Type is TypeConfirmTable.
func (ConfirmTable) Type() Type { return TypeConfirmTable }

func (c ConfirmTable) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(AppendString(append(dst, c.ID[:]...), c.Table), c.Rows)
	if len(c.Unreached) == 0 {
		return dst
	}
	return AppendList(dst, c.Unreached, AppendString)
}

// IsErasure reports whether t is an erasure command.
func (t Type) IsErasure() bool { return t >= TypeStartErasure && t <= TypeConfirmTable }

func readErasureBody(kind Type, c *Cursor) Command {
	switch kind {
	case TypeStartErasure:
		return StartErasure{Erasure: *c.Erasure(), Restored: c.Bool()}
	case TypeReplaceErased:
		return ReplaceErased{ID: c.UUID(), Records: c.Int64(), Replace: readReplaceRange(c, version1)}
	case TypeErasureProgress:
		return ErasureProgress{
			ID: c.UUID(), Stage: c.stage(), Partition: c.Int32(), LeaderEpoch: c.LeaderEpoch(), Next: c.Int64(),
		}
	case TypeReportErasure:
		return ReportErasure{
			ID: c.UUID(), Stage: c.stage(), Node: c.Broker(), ConfirmedAt: c.Int64(), Cause: c.String(), Blocked: c.Bool(),
		}
	case TypeAdvanceErasure:
		return AdvanceErasure{
			ID: c.UUID(), Stage: c.stage(), At: c.Int64(), ElapsedMs: c.Int64(), Unreached: readList(c, 1, (*Cursor).String),
		}
	default:
		confirm := ConfirmTable{ID: c.UUID(), Table: c.String(), Rows: c.Int64()}
		if c.Remaining() > 0 && c.data[c.position] != 0 {
			confirm.Unreached = c.someStrings()
		}
		return confirm
	}
}

// someStrings reads a list that is encoded only if it is not empty.
func (c *Cursor) someStrings() []string {
	list := readList(c, 1, (*Cursor).String)
	if len(list) == 0 {
		c.Fail("unexpected empty list")
	}
	return list
}

// byTerms takes the place of image.Erasure.ByOffset if Terms follows.
const byTerms = 2

func appendSelection(dst []byte, e *image.Erasure) []byte {
	if len(e.Terms) == 0 {
		return AppendBool(dst, e.ByOffset)
	}
	return AppendList(append(dst, byTerms), e.Terms, AppendString)
}

// terms reads nothing unless the erasure has terms.
func (c *Cursor) terms() []string {
	if c.err != nil || c.Remaining() == 0 || c.data[c.position] != byTerms {
		return nil
	}
	c.Uint8()
	return c.someStrings()
}

func appendStage(dst []byte, id kafka.UUID, stage image.ErasureStage) []byte {
	return append(append(dst, id[:]...), byte(stage))
}

func (c *Cursor) stage() image.ErasureStage {
	stage := c.Uint8()
	if stage > uint8(image.ErasureDone) {
		c.Fail(fmt.Sprintf("unknown erasure stage %d", stage))
		return 0
	}
	return image.ErasureStage(stage)
}

func appendVarints(dst []byte, numbers ...int64) []byte {
	for _, number := range numbers {
		dst = binary.AppendVarint(dst, number)
	}
	return dst
}

// AppendErasure appends the fields of an erasure, in the order of their declaration.
func AppendErasure(dst []byte, e *image.Erasure) []byte {
	dst = append(append(dst, e.ID[:]...), e.TopicID[:]...)
	dst = binary.AppendVarint(AppendString(AppendString(dst, e.Topic), e.Principal), e.OrderedAt)
	dst = binary.AppendVarint(appendSelection(AppendString(dst, e.KeyList), e), e.Entries)
	dst = AppendUUIDs(AppendString(dst, e.Digest), e.Origins)
	dst = AppendList(dst, e.Namesakes, func(dst []byte, n image.Namesake) []byte {
		return AppendUUIDs(append(dst, n.ID[:]...), n.Origins)
	})
	dst = AppendList(dst, e.Partitions, AppendErasedPartition)
	dst = binary.AppendVarint(binary.AppendUvarint(append(dst, byte(e.Stage)), e.StageIndex), e.StageMs)
	dst = AppendList(dst, e.Nodes, func(dst []byte, n image.ErasureNode) []byte {
		dst = append(AppendBool(binary.AppendVarint(dst, int64(n.ID)), n.Broker), byte(n.Confirmed))
		return AppendBool(AppendString(binary.AppendVarint(dst, n.ConfirmedAt), n.Cause), n.Blocked)
	})
	dst = binary.AppendVarint(AppendBool(AppendString(dst, e.Table), e.TableErased), e.TableRows)
	return binary.AppendVarint(AppendList(dst, e.Unreached, AppendString), e.FinishedAt)
}

// Erasure reads what AppendErasure has written.
func (c *Cursor) Erasure() *image.Erasure {
	const namesakeBytes, partitionBytes, nodeBytes = 17, 5, 6
	id, topicID, topic, principal, orderedAt, keyList := c.UUID(), c.UUID(), c.String(), c.String(), c.Int64(), c.String()
	terms := c.terms()
	return &image.Erasure{
		ID: id, TopicID: topicID, Topic: topic, Principal: principal, OrderedAt: orderedAt, KeyList: keyList,
		Terms: terms, ByOffset: terms == nil && c.Bool(), Entries: c.Int64(), Digest: c.String(), Origins: c.UUIDs(),
		Namesakes: readList(c, namesakeBytes, func(c *Cursor) image.Namesake {
			return image.Namesake{ID: c.UUID(), Origins: c.UUIDs()}
		}),
		Partitions: readList(c, partitionBytes, (*Cursor).ErasedPartition),
		Stage:      c.stage(), StageIndex: c.Uvarint(), StageMs: c.Int64(),
		Nodes: readList(c, nodeBytes, func(c *Cursor) image.ErasureNode {
			return image.ErasureNode{
				ID: c.Broker(), Broker: c.Bool(), Confirmed: c.stage(), ConfirmedAt: c.Int64(), Cause: c.String(),
				Blocked: c.Bool(),
			}
		}),
		Table: c.String(), TableErased: c.Bool(), TableRows: c.Int64(),
		Unreached: readList(c, 1, (*Cursor).String), FinishedAt: c.Int64(),
	}
}

// AppendErasedPartition appends the fields of p as varints.
func AppendErasedPartition(dst []byte, p image.ErasedPartition) []byte {
	return appendVarints(dst, p.End, int64(p.Epoch), p.Next, p.Records, p.Objects)
}

// ErasedPartition reads what AppendErasedPartition has written.
func (c *Cursor) ErasedPartition() image.ErasedPartition {
	return image.ErasedPartition{
		End: c.Int64(), Epoch: c.LeaderEpoch(), Next: c.Int64(), Records: c.Int64(), Objects: c.Int64(),
	}
}
