package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// The format versions. Backup objects and restore points are immutable, end in a segment.Trailer, and use the field
// encoding of package command. See docs/internals/format.md.
const (
	formatVersion = 1
	// extendedVersion is that of a restore point with caps or removed records, which follow all other fields.
	extendedVersion = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// DamageError reports that a backup object or restore point is missing or corrupt.
type DamageError struct {
	Key string
	Err error
}

// Error names the object and the cause.
func (e *DamageError) Error() string {
	if errors.Is(e.Err, objectstore.ErrNotFound) {
		return e.Key + " is missing"
	}
	return fmt.Sprintf("%s is corrupt: %v", e.Key, e.Err)
}

// seal appends the trailer to an object. The trailer's checksum covers the tail, which is object[tailAt:].
func seal(object []byte, kind segment.Kind, tailAt int) []byte {
	return sealVersion(object, kind, formatVersion, tailAt)
}

func sealVersion(object []byte, kind segment.Kind, version uint8, tailAt int) []byte {
	return segment.Trailer{
		DataBytes: int64(tailAt), TailBytes: int32(len(object) - tailAt),
		TailChecksum: crc32.Checksum(object[tailAt:], castagnoli), Kind: kind, Version: version,
	}.AppendTo(object)
}

// unseal verifies data, which is an object's tail followed by its trailer, and returns the tail and its version.
func unseal(data []byte, kind segment.Kind) ([]byte, uint8, error) {
	trailer, err := segment.ParseTrailer(data)
	switch {
	case err != nil:
		return nil, 0, err
	case trailer.Kind != kind || int(trailer.TailBytes) != len(data)-segment.TrailerSize:
		return nil, 0, fmt.Errorf("found an object of kind %d with a tail of %d bytes", trailer.Kind, trailer.TailBytes)
	case trailer.Version != formatVersion && (trailer.Version != extendedVersion || kind != segment.KindRestorePoint):
		return nil, 0, fmt.Errorf("format version %d is not supported by release %s", trailer.Version, buildinfo.Release)
	}
	tail := data[:trailer.TailBytes]
	if got := crc32.Checksum(tail, castagnoli); got != trailer.TailChecksum {
		return nil, 0, fmt.Errorf("stored checksum is %08x but the computed checksum is %08x", trailer.TailChecksum, got)
	}
	return tail, trailer.Version, nil
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendVarint(dst, n)
	}
	return dst
}

func readList[T any](c *command.Cursor, minBytes int, read func(*command.Cursor) T) (list []T) {
	for range c.Count(minBytes) {
		list = append(list, read(c))
	}
	return list
}

// encodePoint serializes a restore point. groups is empty except in a Restored record.
func encodePoint(p *Point, groups []byte) []byte {
	dst := binary.AppendUvarint(nil, p.ID.Generation)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, p.ID.Term), p.ID.Round)
	dst = binary.AppendUvarint(binary.AppendVarint(dst, p.At), p.Index)
	dst = command.AppendString(p.appendContents(dst), string(groups))
	if len(p.Caps) == 0 && !slices.ContainsFunc(p.Entries, func(e Entry) bool { return e.RemovedBelow != 0 }) {
		return seal(dst, segment.KindRestorePoint, 0)
	}
	return sealVersion(p.appendExtension(dst), segment.KindRestorePoint, extendedVersion, 0)
}

// digest hashes all fields of p except ID, At and Index, which can change even when the cluster is idle.
func (p *Point) digest() [sha256.Size]byte {
	return sha256.Sum256(p.appendExtension(p.appendContents(nil)))
}

func (p *Point) appendExtension(dst []byte) []byte {
	for i := range p.Entries {
		dst = binary.AppendVarint(dst, p.Entries[i].RemovedBelow)
	}
	return command.AppendList(dst, p.Caps, func(dst []byte, c Cap) []byte {
		dst = append(command.AppendString(dst, c.Topic), c.TopicID[:]...)
		return command.AppendList(binary.AppendVarint(dst, c.AtMs), c.Offsets, binary.AppendVarint)
	})
}

func (p *Point) readExtension(c *command.Cursor) {
	for i := range p.Entries {
		p.Entries[i].RemovedBelow = c.Int64()
	}
	p.Caps = readList(c, minCapBytes, func(c *command.Cursor) Cap {
		return Cap{Topic: c.String(), TopicID: c.UUID(), AtMs: c.Int64(), Offsets: readList(c, 1, (*command.Cursor).Int64)}
	})
}

func (p *Point) appendContents(dst []byte) []byte {
	dst = command.AppendList(dst, p.Entries, appendEntry)
	dst = command.AppendList(dst, p.Committing, func(dst []byte, producer Producer) []byte {
		return appendNumbers(dst, producer.ID, int64(producer.Epoch))
	})
	dst = command.AppendList(dst, p.Objects, appendObject)
	return command.AppendList(dst, p.Uncovered, func(dst []byte, id kafka.TopicID) []byte { return append(dst, id[:]...) })
}

func parsePoint(object []byte) (p *Point, groups []byte, err error) {
	tail, version, err := unseal(object, segment.KindRestorePoint)
	if err != nil {
		return nil, nil, err
	}
	c := command.NewCursor(tail)
	p = &Point{
		ID: PointID{Generation: c.Uvarint(), Term: c.Uvarint(), Round: c.Uvarint()}, At: c.Int64(), Index: c.Uvarint(),
		Entries: readList(&c, minEntryBytes, readEntry),
		Committing: readList(&c, 2, func(c *command.Cursor) Producer {
			return Producer{ID: c.Int64(), Epoch: c.Int16()}
		}),
		Objects:   readList(&c, minListedBytes, readObject),
		Uncovered: readList(&c, len(kafka.TopicID{}), (*command.Cursor).UUID),
	}
	groups = []byte(c.String())
	if version == extendedVersion {
		p.readExtension(&c)
	}
	return p, groups, c.Finish()
}

const (
	minEntryBytes  = 16 + 12
	minCapBytes    = 16 + 3
	minSpanBytes   = 5
	minListedBytes = 16 + 5
	minPartBytes   = 16 + 6
)

func appendEntry(dst []byte, e Entry) []byte {
	dst = append(command.AppendPartition(dst, e.Partition), byte(e.Kind))
	dst = appendNumbers(dst, int64(e.LeaderEpoch), e.From, e.End, int64(e.EndEpoch), e.Stable, e.Start, e.At)
	dst = command.AppendList(command.AppendString(dst, e.Problem), e.Spans, func(dst []byte, s Span) []byte {
		return appendNumbers(binary.AppendUvarint(binary.AppendUvarint(dst, s.First), s.Last), s.End, s.Bytes, s.SinceMs)
	})
	dst = command.AppendBool(dst, e.Snapshot != Object{})
	if e.Snapshot != (Object{}) {
		dst = appendObject(dst, e.Snapshot)
	}
	return dst
}

func readEntry(c *command.Cursor) Entry {
	e := Entry{
		Partition: c.Partition(), Kind: Kind(c.Uint8()), LeaderEpoch: c.LeaderEpoch(), From: c.Int64(), End: c.Int64(),
		EndEpoch: c.LeaderEpoch(), Stable: c.Int64(), Start: c.Int64(), At: c.Int64(), Problem: c.String(),
		Spans: readList(c, minSpanBytes, func(c *command.Cursor) Span {
			return Span{First: c.Uvarint(), Last: c.Uvarint(), End: c.Int64(), Bytes: c.Int64(), SinceMs: c.Int64()}
		}),
	}
	if c.Bool() {
		e.Snapshot = readObject(c)
	}
	return e
}

func appendObject(dst []byte, o Object) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, o.ID[:]...), o.Round), o.Index)
	return appendNumbers(dst, o.Bytes, o.IndexBytes, o.PlainBytes)
}

func readObject(c *command.Cursor) Object {
	o := Object{
		ID: c.UUID(), Round: c.Uvarint(), Index: c.Uvarint(), Bytes: c.Int64(), IndexBytes: c.Int64(),
		PlainBytes: c.Int64(),
	}
	if o.IndexBytes < segment.TrailerSize || o.IndexBytes > o.Bytes || o.Bytes > math.MaxInt32 ||
		o.PlainBytes < 0 || o.PlainBytes > math.MaxInt32 {
		c.Fail(fmt.Sprintf("an object of %d bytes with an index of %d", o.Bytes, o.IndexBytes))
	}
	return o
}

// Part describes a section of a backup object. The section contains either one partition's batches for the offsets
// [From, To), or a group coordinator snapshot taken at offset To.
type Part struct {
	Partition kafka.TopicIDPartition
	From, To  int64

	plain    int // uncompressed size; the part is compressed if stored is smaller
	stored   int
	checksum uint32 // CRC-32C of the uncompressed bytes
	position int64  // byte position in the object; not serialized
}

func appendPart(dst []byte, p Part) []byte {
	dst = command.AppendPartition(dst, p.Partition)
	return appendNumbers(dst, p.From, p.To, int64(p.plain), int64(p.stored), int64(p.checksum))
}

// parseIndex decodes the list of parts at the end of a backup object, and checks their sizes against o.
func parseIndex(o Object, data []byte) ([]Part, error) {
	parts, plain, err := parseParts(data, o.Bytes-o.IndexBytes)
	if err == nil && plain != o.PlainBytes {
		err = errors.New("the sizes are not those that the restore point lists")
	}
	return parts, err
}

// parseParts decodes a list of parts whose stored sizes must total storedBytes. It also returns their uncompressed
// size.
func parseParts(data []byte, storedBytes int64) (parts []Part, plain int64, err error) {
	tail, _, err := unseal(data, segment.KindBackup)
	if err != nil {
		return nil, 0, err
	}
	var position int64
	c := command.NewCursor(tail)
	parts = readList(&c, minPartBytes, func(c *command.Cursor) Part {
		p := Part{
			Partition: c.Partition(), From: c.Int64(), To: c.Int64(), plain: int(c.Int32()), stored: int(c.Int32()),
			checksum: uint32(c.Int64()), position: position,
		}
		if p.stored < 0 || p.stored > p.plain {
			c.Fail(fmt.Sprintf("a part of %d bytes is stored in %d", p.plain, p.stored))
		}
		position, plain = position+int64(p.stored), plain+int64(p.plain)
		return p
	})
	if position != storedBytes {
		c.Fail(fmt.Sprintf("the parts have %d bytes instead of %d", position, storedBytes))
	}
	return parts, plain, c.Finish()
}
