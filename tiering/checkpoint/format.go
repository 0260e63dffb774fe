package checkpoint

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// A checkpoint consists of a root object and shard objects. All are immutable, and their keys are never reused. Each
// ends in a segment.Trailer of kind 4 (root) or 5 (shard), which describes the whole content as the tail. Fields are
// encoded as in package command: uvarints for counts, varints for numbers, 16 bytes for ids, and a length before each
// string. Below, a 1 after a flag (as in "tiered 1") is its size in bytes, and a journal is a partition of
// __consumer_offsets.
//
//	root:   cluster id, index (uvarint), id, written at, next producer id, settings of all brokers, list of (broker,
//	        its settings), feature level, static settings, list of (broker, listener, protocol, host, port),
//	        list of shards:
//	        kind (1 byte), number (uvarint), id, object size, object checksum (4 bytes), digest (16 bytes)
//	shard:  kind (1 byte), number (uvarint), cluster id, and then
//	  kind 1, topics: list of (id, name, settings, origins, number of partitions, replication factor),
//	          list of (topic id, partition, leader epoch, tiered 1, and if it is: start, end, version, segments,
//	          bytes, list of items in the form of the manifest, undo, ceiling)
//	  kind 2, groups: list of (name, settings, list of (topic, topic id, partition, offset, leader epoch, metadata,
//	          time at which it expires, or 0))
//	  kind 3, offsets: number of journals (uvarint), groups as in kind 2, without their settings
//	          and, only if there are share groups, for each group a list of (topic id, partition, state as a string)
//	  kind 4, settings of groups: groups as in kind 2, without offsets
//	  kind 5, access: list of ACLs, list of SCRAM credentials, list of quotas
//	  kind 6, deleted topics: list of (id, deleted at, wait, kept 1, list of (done 1, unsure 1, aborted), list of (group,
//	          list of (partition, offset, leader epoch, metadata, time at which it expires, or 0)))
//	  kind 7, attachments: list of (cluster id, URL, pattern, prefix, list of command.AttachedTopic)
//	  kind 8, erasures: list of erasures, as command.AppendErasure writes them
//	  kind 9, links: list of links, list of (topic id, its link state)
//	  kind 10, watermarks: list of (topic id, partition, leader epoch, offset, margin, reported at, gap start)
//	  kind 11, inheritance: list of predecessors, list of final deletions (topic id, name, partitions, origins)
//
// Version 9 is written. Shards of kind 5 always have version 4, and those of kind 10 version 6. Every version from 1 on
// is read, and a root may reference unchanged shards of earlier versions.
//
// Topics and partitions are spread over the topic shards by the hash of their ids, so that a large topic does not make
// one shard large. The number of topic shards depends on the partition count (spread.go).
//
// Up to version 2, the shards of kind 2 hold all groups, spread by the hash of their names. From version 3 on, the
// coordinator of each journal writes a shard of kind 3 with the journal's number, and one shard of kind 4, number 0,
// holds the group settings. The shards of kind 2 stay until each journal has a shard of kind 3. Meanwhile they supply
// the offsets for the journals that have no such shard yet, and their settings are ignored.
//
// Version 2 adds the per-broker settings and the expiry times of offsets, version 3 the feature level and the
// replication factors, version 4 kind 5, and version 5 the undo state. Version 6 adds static settings, ceilings and
// kind 10. No two roots share a shard of kind 10. Version 7 adds the addresses, and version 8 kind 11. Version 9 adds
// the hidden records that are kept for a table to the undo state.
//
// An empty shard of kind 1, 2, 5 to 9 or 11 is omitted. The object keys are:
//
//	<cluster id>/meta/ckpt/<index, 20 digits>-<id>.ckpt
//	<cluster id>/meta/shard/<id>.shard

// shardKind identifies what a shard holds.
type shardKind uint8

const (
	shardOfTopics       shardKind = 1
	shardOfGroups       shardKind = 2
	shardOfOffsets      shardKind = 3
	shardOfGroupConfigs shardKind = 4
	shardOfAccess       shardKind = 5
	shardOfDeleted      shardKind = 6
	shardOfErasures     shardKind = 8
	shardOfAttachments  shardKind = 7
	shardOfLinks        shardKind = 9
	shardOfWatermarks   shardKind = 10
	shardOfInheritance  shardKind = 11
)

// accessShards is the number of access shards. More shards mean fewer bytes to write after a few changes, but more
// requests after many. Readers rely only on the root's list of shards.
const accessShards = 16

const (
	oldestVersion    = 1 // the oldest version that can be read
	versionOfLevel0  = 2
	versionOfLevel1  = 3
	formatVersion    = 4 // the first version with ACLs, credentials and quotas
	versionOfLevel3  = 5
	versionOfLevel9  = 6
	versionOfLevel10 = 7
	versionOfLevel12 = 9
	digestSize       = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// shardID identifies a shard within a checkpoint.
type shardID struct {
	kind   shardKind
	number uint32
}

// shardRef references a shard's object.
type shardRef struct {
	shardID
	id       kafka.UUID
	bytes    int64
	checksum uint32 // CRC-32C of the whole object
	digest   [digestSize]byte
}

// digestOf returns a collision-resistant digest, which is used to skip writing unchanged shards.
func digestOf(contents []byte) (digest [digestSize]byte) {
	sum := sha256.Sum256(contents)
	copy(digest[:], sum[:])
	return digest
}

// hash computes FNV-1a, which is stable across platforms and releases.
func hash(parts ...[]byte) uint32 {
	h := fnv.New32a()
	for _, part := range parts {
		_, _ = h.Write(part) // never fails
	}
	return h.Sum32()
}

// seal appends the object trailer to contents.
func seal(kind segment.Kind, version int, contents []byte) []byte {
	trailer := segment.Trailer{
		TailBytes: int32(len(contents)), TailChecksum: crc32.Checksum(contents, castagnoli), Kind: kind,
		Version: uint8(version),
	}
	return trailer.AppendTo(contents)
}

// CorruptError reports a checkpoint object that is missing, corrupt, inconsistent with its key, or in a newer format
// (ErrNewerFormat). Retrying does not help.
type CorruptError struct {
	Key string
	Err error
}

// Error names the object and the cause.
func (e *CorruptError) Error() string {
	if errors.Is(e.Err, objectstore.ErrNotFound) {
		return e.Key + " is missing"
	}
	if errors.Is(e.Err, ErrNewerFormat) {
		return fmt.Sprintf("%s cannot be read: %s", e.Key, e.Err.Error())
	}
	return fmt.Sprintf("%s is corrupt: %s", e.Key, e.Err.Error())
}

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Err }

// unseal verifies an object, and returns its contents and format version.
func unseal(kind segment.Kind, object []byte) (contents []byte, version int, err error) {
	trailer, err := segment.ParseTrailer(object)
	if err != nil {
		return nil, 0, err
	}
	if trailer.Kind != kind || trailer.ObjectBytes() != int64(len(object)) || trailer.DataBytes != 0 {
		return nil, 0, fmt.Errorf("found an object of kind %d and %d bytes, expected kind %d and %d bytes",
			trailer.Kind, trailer.ObjectBytes(), kind, len(object))
	}
	version = int(trailer.Version)
	if version < oldestVersion || version > versionOfLevel12 {
		return nil, 0, fmt.Errorf("format version %d is not supported by release %s, which reads versions %d to %d: %w",
			version, buildinfo.Release, oldestVersion, versionOfLevel12, ErrNewerFormat)
	}
	contents = object[:trailer.TailBytes]
	if got := crc32.Checksum(contents, castagnoli); got != trailer.TailChecksum {
		return nil, 0, fmt.Errorf("stored checksum is %08x but the computed checksum is %08x", trailer.TailChecksum, got)
	}
	return contents, version, nil
}

func (r *Root) append(dst []byte) []byte {
	dst = append(dst, r.ClusterID[:]...)
	dst = binary.AppendUvarint(dst, r.Index)
	dst = append(dst, r.ID[:]...)
	dst = binary.AppendVarint(dst, r.WrittenAt)
	dst = binary.AppendVarint(dst, r.NextProducerID)
	dst = command.AppendConfigs(dst, r.BrokerConfigs)
	dst = binary.AppendUvarint(dst, uint64(len(r.SingleBrokerConfigs)))
	for _, broker := range slices.Sorted(maps.Keys(r.SingleBrokerConfigs)) {
		dst = command.AppendString(dst, broker)
		dst = command.AppendConfigs(dst, r.SingleBrokerConfigs[broker])
	}
	dst = binary.AppendVarint(dst, int64(r.FeatureLevel))
	dst = command.AppendConfigs(dst, r.StaticConfigs)
	dst = appendAddresses(dst, r.Addresses)
	dst = binary.AppendUvarint(dst, uint64(len(r.shards)))
	for i := range r.shards {
		dst = r.shards[i].append(dst)
	}
	return dst
}

func (s *shardRef) append(dst []byte) []byte {
	dst = append(dst, byte(s.kind))
	dst = binary.AppendUvarint(dst, uint64(s.number))
	dst = append(dst, s.id[:]...)
	dst = binary.AppendVarint(dst, s.bytes)
	dst = binary.BigEndian.AppendUint32(dst, s.checksum)
	return append(dst, s.digest[:]...)
}

func parseRoot(object []byte) (*Root, error) {
	contents, version, err := unseal(segment.KindCheckpoint, object)
	if err != nil {
		return nil, err
	}
	c := command.NewCursor(contents)
	root := &Root{
		ClusterID: c.UUID(), Index: c.Uvarint(), ID: c.UUID(), WrittenAt: c.Int64(), NextProducerID: c.Int64(),
		BrokerConfigs: c.Configs(),
	}
	if version > 1 {
		root.SingleBrokerConfigs = readSingleBrokers(&c)
	}
	if version > versionOfLevel0 {
		if root.FeatureLevel = c.Int16(); root.FeatureLevel < 0 || root.FeatureLevel == 0 && version == versionOfLevel1 {
			c.Fail(fmt.Sprintf("feature level %d in version %d", root.FeatureLevel, version))
		}
	}
	if version >= versionOfLevel9 {
		root.StaticConfigs = c.Configs()
	}
	if version >= versionOfLevel10 {
		root.Addresses = readAddresses(&c)
	}
	root.shards = list(&c, minRefBytes, readRef)
	return root, c.Finish()
}

const minRefBytes = 1 + 1 + 16 + 1 + 4 + digestSize

func readRef(c *command.Cursor) shardRef {
	ref := shardRef{shardID: readShardID(c), id: c.UUID(), bytes: c.Int64()}
	for range 4 {
		ref.checksum = ref.checksum<<8 | uint32(c.Uint8())
	}
	ref.digest = c.UUID()
	if ref.bytes < segment.TrailerSize || ref.bytes > segment.MaxTailBytes+segment.TrailerSize {
		c.Fail(fmt.Sprintf("a shard of %d bytes", ref.bytes))
	}
	return ref
}

func readSingleBrokers(c *command.Cursor) map[string]map[string]string {
	const minBytes = 1 + 1
	var all map[string]map[string]string
	for range c.Count(minBytes) {
		if all == nil {
			all = map[string]map[string]string{}
		}
		broker := c.String()
		all[broker] = c.Configs()
	}
	return all
}

func readShardID(c *command.Cursor) shardID {
	return shardID{kind: shardKind(c.Uint8()), number: uint32(c.Uvarint())}
}

// list reads a count and that many elements of at least minBytes each.
func list[T any](c *command.Cursor, minBytes int, read func(*command.Cursor) T) []T {
	count := c.Count(minBytes)
	if count == 0 {
		return nil
	}
	elements := make([]T, 0, count)
	for range count {
		elements = append(elements, read(c))
	}
	return elements
}
