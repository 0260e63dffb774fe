package logfiles

import (
	"context"
	"fmt"
	"io"
	"os"
	"reflect"
	"strings"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// dumpedObject is the metadata at the end of a segment object (segment.Tail).
type dumpedObject struct {
	File           string `json:"file"`
	ClusterID      string `json:"clusterId"`
	Topic          string `json:"topic"`
	TopicID        string `json:"topicId"`
	Partition      int32  `json:"partition"`
	BaseOffset     int64  `json:"baseOffset"`
	EndOffset      int64  `json:"endOffset"` // exclusive
	LeaderEpoch    int32  `json:"leaderEpoch"`
	UploadID       string `json:"uploadId"`
	LogStartOffset int64  `json:"logStartOffset"`
	Batches        int64  `json:"batches"`
	Records        int64  `json:"records"`
	DataBytes      int64  `json:"dataBytes"`
	ObjectBytes    int64  `json:"objectBytes"`
	MinTimestamp   int64  `json:"minTimestamp"`
	MaxTimestamp   int64  `json:"maxTimestamp"`
}

// String formats the object's metadata as a heading line.
func (o dumpedObject) String() string { return "Object: " + o.File + fieldsOf(o) }

// fieldsOf formats an item's fields with their JSON names. It omits "file", which the heading shows.
func fieldsOf(item any) string {
	var line strings.Builder
	value := reflect.ValueOf(item)
	for i := range value.NumField() {
		name := value.Type().Field(i).Tag.Get("json")
		if name == "file" {
			continue
		}
		var text string
		switch field := value.Field(i).Interface().(type) {
		case map[string]string:
			for _, key := range cli.SortedKeys(field) {
				text += "," + key + "=" + field[key]
			}
			text = strings.TrimPrefix(text, ",")
		case []string:
			text = strings.Join(field, ",")
		default:
			text = fmt.Sprint(field)
		}
		fmt.Fprintf(&line, " %s: %s", name, text)
	}
	return line.String()
}

// dumpObject visits the contents of a bucket object: a segment's batches, or the items of a manifest, checkpoint or
// backup.
func dumpObject(ctx context.Context, object bucketObject, options storage.DumpOptions, visit func(fmt.Stringer) error,
) error {
	if object.isSegment() {
		return dumpSegment(ctx, object, options, visit)
	}
	parsed, err := object.parse(ctx)
	if err != nil {
		return err
	}
	var items []fmt.Stringer
	switch parsed := parsed.(type) {
	case *manifest.Sealed:
		items = dumpedManifest(object.name, parsed)
	case *checkpoint.Object:
		items = dumpedCheckpointObject(object.name, parsed)
	case *backup.Contents:
		items = dumpedBackup(object.name, parsed)
	}
	for _, item := range items {
		if err := visit(item); err != nil {
			return err
		}
	}
	return nil
}

// dumpSegment visits a segment object's metadata, and then its batches.
func dumpSegment(ctx context.Context, object bucketObject, options storage.DumpOptions, visit func(fmt.Stringer) error,
) error {
	tail, err := object.tail()
	if err != nil {
		return err
	}
	err = visit(dumpedObject{File: object.name, ClusterID: tail.ClusterID.String(), Topic: tail.Topic,
		TopicID: tail.Partition.ID.String(), Partition: tail.Partition.Partition, BaseOffset: tail.BaseOffset,
		EndOffset: tail.EndOffset, LeaderEpoch: int32(tail.LeaderEpoch), UploadID: tail.UploadID.Hex(),
		LogStartOffset: tail.LogStartOffset, Batches: tail.BatchCount, Records: tail.RecordCount, DataBytes: tail.DataBytes,
		ObjectBytes: object.size, MinTimestamp: tail.MinTimestamp, MaxTimestamp: tail.MaxTimestamp})
	if err != nil {
		return err
	}
	data := objectData{FS: vfs.OS(), object: segment.NewCodec(nil).Data(ctx, object, tail), dataBytes: tail.DataBytes}
	return storage.Dump(data, object.name+logSuffix, options, func(item fmt.Stringer) error {
		if _, heading := item.(storage.DumpedFile); heading {
			return nil // dumpedObject was already printed as the heading
		}
		return visit(item)
	})
}

// logSuffix is the extension of Kafka's segment files.
const logSuffix = ".log"

// objectData is a vfs.FS that presents a segment object's batches, without the trailing metadata, as a log file.
type objectData struct {
	vfs.FS
	object    io.ReaderAt
	dataBytes int64
}

// Stat implements vfs.FS.
func (o objectData) Stat(string) (os.FileInfo, error) { return dataInfo{}, nil }

// Open implements vfs.FS.
func (o objectData) Open(name string) (vfs.File, error) { return dataFile{data: o, name: name}, nil }

// dataInfo implements only IsDir, which is all that storage.Dump calls.
type dataInfo struct{ os.FileInfo }

// IsDir implements os.FileInfo.
func (dataInfo) IsDir() bool { return false }

// dataFile is the read-only file that objectData opens.
type dataFile struct {
	vfs.File
	data objectData
	name string
}

// Name implements vfs.File.
func (f dataFile) Name() string { return f.name }

// Size implements vfs.File.
func (f dataFile) Size() (int64, error) { return f.data.dataBytes, nil }

// ReadAt implements vfs.File.
func (f dataFile) ReadAt(p []byte, position int64) (int, error) {
	return f.data.object.ReadAt(p, position)
}

// Close implements vfs.File. It leaves the object open.
func (f dataFile) Close() error { return nil }
