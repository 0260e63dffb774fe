package logfiles

import (
	"fmt"
	"io"
	"reflect"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// dumpedItem is one line of `log dump --format json`.
type dumpedItem struct {
	Type string `json:"type"`
	Item any    `json:"item"`
}

// dumpedProducer is an entry of a producer snapshot in JSON.
type dumpedProducer struct {
	ProducerID       int64 `json:"producerId"`
	ProducerEpoch    int16 `json:"producerEpoch"`
	LastSequence     int32 `json:"lastSequence"`
	LastOffset       int64 `json:"lastOffset"`
	OffsetDelta      int32 `json:"offsetDelta"`
	Timestamp        int64 `json:"timestamp"`
	CoordinatorEpoch int32 `json:"coordinatorEpoch"`
	TxnFirstOffset   int64 `json:"currentTxnFirstOffset"` // −1 without an open transaction
}

// dumpedEpoch is an entry of leader-epoch-checkpoint in JSON.
type dumpedEpoch struct {
	Epoch       int32 `json:"epoch"`
	StartOffset int64 `json:"startOffset"`
}

// dumpedLine wraps an item with its JSON type name.
func dumpedLine(item fmt.Stringer) dumpedItem {
	switch item := item.(type) {
	case storage.DumpedFile:
		return dumpedItem{"file", item}
	case dumpedObject:
		return dumpedItem{"object", item}
	case storage.DumpedBatch:
		return dumpedItem{"batch", item}
	case storage.DumpedRecord:
		return dumpedItem{"record", item}
	case storage.DumpedOffset:
		return dumpedItem{"offset", item}
	case storage.DumpedTime:
		return dumpedItem{"time", item}
	case storage.AbortedTransaction:
		return dumpedItem{"transaction", item}
	case storage.DumpedJournal:
		return dumpedItem{"journal", item}
	case storage.DumpedMetadata:
		return dumpedItem{"metadata", item}
	case storage.SnapshotEntry:
		return dumpedItem{"producer", dumpedProducer{ProducerID: item.ProducerID, ProducerEpoch: item.ProducerEpoch,
			LastSequence: item.LastSequence, LastOffset: item.LastOffset, OffsetDelta: item.OffsetDelta,
			Timestamp: item.Timestamp, CoordinatorEpoch: item.CoordinatorEpoch, TxnFirstOffset: item.TxnFirstOffset}}
	case storage.DumpedEpoch:
		return dumpedItem{"epoch", dumpedEpoch{Epoch: int32(item.Epoch), StartOffset: item.StartOffset}}
	}
	return dumpedPart(item)
}

// dumpedPart wraps an item of a manifest, checkpoint or backup with its JSON type name. An item of an unlisted type is
// wrapped as text, with the type "other".
func dumpedPart(item fmt.Stringer) dumpedItem {
	switch item := item.(type) {
	case dumpedSealed:
		return dumpedItem{"manifest", item}
	case dumpedSegment:
		return dumpedItem{"segment", item}
	case dumpedReference:
		return dumpedItem{"reference", item}
	case dumpedCheckpoint:
		return dumpedItem{"checkpoint", item}
	case dumpedShardName:
		return dumpedItem{"shard", item}
	case dumpedShard:
		return dumpedItem{"contents", item}
	case dumpedTopic:
		return dumpedItem{"topic", item}
	case dumpedPartition:
		return dumpedItem{"partition", item}
	case dumpedGroup:
		return dumpedItem{"group", item}
	case dumpedCommit:
		return dumpedItem{"commit", item}
	case dumpedRestorePoint:
		return dumpedItem{"restorePoint", item}
	case dumpedBackupEntry:
		return dumpedItem{"backupEntry", item}
	case dumpedBackupObject:
		return dumpedItem{"backupObject", item}
	case dumpedBackupPart:
		return dumpedItem{"backupPart", item}
	}
	return dumpedItem{"other", item.String()}
}

// writeDumpSchema prints the JSON fields of each type of line, for `log dump -f help`.
func writeDumpSchema(w io.Writer) error {
	for _, item := range []fmt.Stringer{
		storage.DumpedFile{}, dumpedObject{}, storage.DumpedBatch{}, storage.DumpedRecord{}, storage.DumpedOffset{},
		storage.DumpedTime{}, storage.SnapshotEntry{}, storage.DumpedEpoch{}, storage.AbortedTransaction{},
		storage.DumpedMetadata{}, dumpedSealed{}, dumpedSegment{}, dumpedReference{}, dumpedCheckpoint{}, dumpedShardName{},
		dumpedShard{}, dumpedTopic{}, dumpedPartition{}, dumpedGroup{}, dumpedCommit{}, dumpedRestorePoint{},
		dumpedBackupEntry{}, dumpedBackupObject{}, dumpedBackupPart{}, storage.DumpedJournal{},
	} {
		line := dumpedLine(item)
		schema := cli.SchemaOf(reflect.TypeOf(line.Item), "  ")
		_, err := fmt.Fprintf(w, "{\n  \"type\": %q\n  \"item\": %s\n}\n", line.Type, schema)
		if err != nil {
			return err
		}
	}
	return nil
}
