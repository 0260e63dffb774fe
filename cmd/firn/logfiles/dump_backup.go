package logfiles

import (
	"fmt"

	"github.com/firnlog/firn/tiering/backup"
)

// dumpedRestorePoint is the header of a restore point of the continuous backup, or of the copy that a restore saves to
// record which point it used.
type dumpedRestorePoint struct {
	File                string `json:"file"`
	TakenAt             int64  `json:"takenAt"` // Unix milliseconds
	MetadataIndex       uint64 `json:"metadataIndex"`
	Partitions          int    `json:"partitions"`
	Objects             int    `json:"objects"` // number of backup objects that the restore point refers to
	CommittingProducers int    `json:"committingProducers"`
}

// String formats the restore point as a heading line.
func (p dumpedRestorePoint) String() string { return "Restore point: " + p.File + fieldsOf(p) }

// dumpedBackupEntry is one partition's entry in a restore point. The backup objects hold the partition's offsets
// [BaseOffset, EndOffset).
type dumpedBackupEntry struct {
	TopicID          string `json:"topicId"`
	Partition        int32  `json:"partition"`
	LeaderEpoch      int32  `json:"leaderEpoch"`
	BaseOffset       int64  `json:"baseOffset"`
	EndOffset        int64  `json:"endOffset"`
	LastStableOffset int64  `json:"lastStableOffset"`
	LogStartOffset   int64  `json:"logStartOffset"`
	Problem          string `json:"problem"` // why the partition is not up to date in this restore point; empty if it is
}

// String formats the entry as one line.
func (e dumpedBackupEntry) String() string { return "| partition" + fieldsOf(e) }

// dumpedBackupObject is the header of a backup object, which holds batches of many partitions or snapshots of
// __consumer_offsets.
type dumpedBackupObject struct {
	File  string `json:"file"`
	Parts int    `json:"parts"`
}

// String formats the backup object as a heading line.
func (o dumpedBackupObject) String() string { return "Backup object: " + o.File + fieldsOf(o) }

// dumpedBackupPart is one partition's data in a backup object. For a snapshot, BaseOffset equals EndOffset.
type dumpedBackupPart struct {
	TopicID    string `json:"topicId"`
	Partition  int32  `json:"partition"`
	BaseOffset int64  `json:"baseOffset"`
	EndOffset  int64  `json:"endOffset"` // exclusive
	DataBytes  int    `json:"dataBytes"` // uncompressed size
}

// String formats the part as one line.
func (p dumpedBackupPart) String() string { return "| part" + fieldsOf(p) }

func dumpedBackup(file string, contents *backup.Contents) []fmt.Stringer {
	p := contents.Point
	if p == nil {
		items := []fmt.Stringer{dumpedBackupObject{File: file, Parts: len(contents.Parts)}}
		for i, part := range contents.Parts {
			items = append(items, dumpedBackupPart{
				TopicID: part.Partition.ID.String(), Partition: part.Partition.Partition, BaseOffset: part.From,
				EndOffset: part.To, DataBytes: len(contents.Data[i]),
			})
		}
		return items
	}
	items := []fmt.Stringer{dumpedRestorePoint{
		File: file, TakenAt: p.At, MetadataIndex: p.Index, Partitions: len(p.Entries), Objects: len(p.Objects),
		CommittingProducers: len(p.Committing),
	}}
	for _, e := range p.Entries {
		items = append(items, dumpedBackupEntry{
			TopicID: e.Partition.ID.String(), Partition: e.Partition.Partition, LeaderEpoch: int32(e.LeaderEpoch),
			BaseOffset: e.From, EndOffset: e.End, LastStableOffset: e.Stable, LogStartOffset: e.Start, Problem: e.Problem,
		})
	}
	return items
}
