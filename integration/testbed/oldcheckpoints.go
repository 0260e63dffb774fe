package testbed

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// AgeCheckpoints rewrites the roots of all checkpoints in a bucket in the format of a feature level from 1 to 10, and
// without what that format lacks. The shards stay, since each has its own version. No node may be running.
func AgeCheckpoints(t testing.TB, bucket objectstore.Bucket, level int16) {
	t.Helper()
	var roots []objectstore.ObjectInfo
	Must(t, bucket.List(t.Context(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.HasSuffix(object.Key, ".ckpt") {
			roots = append(roots, object)
		}
		return nil
	}))
	for _, root := range roots {
		object := make([]byte, root.Size)
		Try(bucket.Get(t.Context(), root.Key, 0, object)).OrFail(t)
		contents, version := agedRoot(object[:len(object)-segment.TrailerSize], level)
		object = segment.Trailer{
			TailBytes: int32(len(contents)), TailChecksum: crc32.Checksum(contents, crc32.MakeTable(crc32.Castagnoli)),
			Kind: segment.KindCheckpoint, Version: version,
		}.AppendTo(contents)
		Must(t, bucket.Delete(t.Context(), root.Key))
		Must(t, bucket.Put(t.Context(), root.Key, bytes.NewReader(object), int64(len(object)), objectstore.PutOptions{}))
	}
}

// agedRoot converts the contents of a root of version 8 or 9. Package checkpoint describes the layout.
func agedRoot(contents []byte, level int16) (aged []byte, version uint8) {
	c := command.NewCursor(contents)
	span := func(read func()) []byte {
		from := len(contents) - c.Remaining()
		read()
		return contents[from : len(contents)-c.Remaining()]
	}
	aged = bytes.Clone(span(func() {
		_, _, _, _, _, _ = c.UUID(), c.Uvarint(), c.UUID(), c.Int64(), c.Int64(), c.Configs()
		for range c.Count(1) {
			_, _ = c.String(), c.Configs()
		}
	}))
	_, static := c.Int16(), c.Configs()
	delete(static, settings.BackupIntervalMs)
	addresses := span(func() {
		for range c.Count(1) {
			_, _, _, _, _ = c.Broker(), c.String(), c.String(), c.String(), c.Int32()
		}
	})
	aged, version = binary.AppendVarint(aged, int64(level)), 4
	lastKind := uint8(9)
	if level >= 3 {
		version = 5
	}
	if level >= 9 {
		aged, version, lastKind = command.AppendConfigs(aged, static), 6, 10
	}
	if level >= 10 {
		aged, version = append(aged, addresses...), 7
	}
	var shards [][]byte
	for range c.Count(1) {
		ref := span(func() {
			_, _, _, _ = c.Uint8(), c.Uvarint(), c.UUID(), c.Int64()
			for range 4 + 16 { // the checksum and the digest
				c.Uint8()
			}
		})
		if ref[0] <= lastKind {
			shards = append(shards, ref)
		}
	}
	return append(binary.AppendUvarint(aged, uint64(len(shards))), bytes.Join(shards, nil)...), version
}
