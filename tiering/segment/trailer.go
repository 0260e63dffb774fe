package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/firnlog/firn/internal/buildinfo"
)

// Kind is the type of an object.
type Kind uint8

// The kinds of objects. Leaves and manifest nodes are sealed parts of the manifest.
const (
	KindSegment Kind = 1
	KindLeaf    Kind = 2
	KindNode    Kind = 3
	// The root and the shards of a checkpoint.
	KindCheckpoint Kind = 4
	KindShard      Kind = 5
	// The objects of the continuous backup.
	KindRestorePoint Kind = 6
	KindBackup       Kind = 7
)

// The versions of the segment object's format.
const (
	plainVersion  = 1
	packedVersion = 2
)

// The byte positions of the trailer's fields.
const (
	trailerDataBytes    = 0
	trailerTailBytes    = 8
	trailerTailChecksum = 12
	trailerKind         = 16
	trailerVersion      = 17
	trailerReserved     = 18
	trailerChecksum     = 20
	trailerMagic        = 24

	// TrailerSize is the length of the trailer.
	TrailerSize = 32
)

// magic ends every trailer. Its line endings and DOS end-of-file byte reveal corruption by a text-mode transfer.
const magic = "firn\r\n\x1a\n"

// MaxTailBytes limits the tail size that a trailer may declare, and so what a reader allocates. It is far above the
// combined size of two full indexes (10 MiB each by Kafka's default), the checksums of a 2 GiB segment and the producer
// state.
const MaxTailBytes = 128 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Trailer locates an object's tail, and records the object's kind and format version.
type Trailer struct {
	DataBytes    int64 // the stored size of the data, after any compression
	TailBytes    int32 // without the trailer itself
	TailChecksum uint32
	Kind         Kind
	Version      uint8
}

// ObjectBytes returns the length of the whole object.
func (t Trailer) ObjectBytes() int64 { return t.DataBytes + int64(t.TailBytes) + TrailerSize }

// AppendTo appends the encoded trailer.
func (t Trailer) AppendTo(dst []byte) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.DataBytes))
	dst = binary.BigEndian.AppendUint32(dst, uint32(t.TailBytes))
	dst = binary.BigEndian.AppendUint32(dst, t.TailChecksum)
	dst = append(dst, byte(t.Kind), t.Version, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
	return append(dst, magic...)
}

// ParseTrailer parses the trailer at the end of data, which must be the last bytes of an object.
func ParseTrailer(data []byte) (Trailer, error) {
	if len(data) < TrailerSize {
		return Trailer{}, fmt.Errorf("%d bytes is too short for an object's trailer", len(data))
	}
	data = data[len(data)-TrailerSize:]
	if string(data[trailerMagic:]) != magic {
		return Trailer{}, fmt.Errorf("not a firn object: it ends with %q instead of %q", data[trailerMagic:], magic)
	}
	want, got := binary.BigEndian.Uint32(data[trailerChecksum:]), crc32.Checksum(data[:trailerChecksum], castagnoli)
	if want != got {
		return Trailer{}, fmt.Errorf("the trailer's stored checksum is %08x but the computed checksum is %08x", want, got)
	}
	t := Trailer{
		DataBytes:    int64(binary.BigEndian.Uint64(data[trailerDataBytes:])),
		TailBytes:    int32(binary.BigEndian.Uint32(data[trailerTailBytes:])),
		TailChecksum: binary.BigEndian.Uint32(data[trailerTailChecksum:]),
		Kind:         Kind(data[trailerKind]),
		Version:      data[trailerVersion],
	}
	reserved := binary.BigEndian.Uint16(data[trailerReserved:])
	if t.DataBytes < 0 || t.DataBytes > maxDataBytes || t.TailBytes < 0 || t.TailBytes > MaxTailBytes || reserved != 0 {
		return Trailer{}, fmt.Errorf("invalid trailer: %d bytes of data, %d bytes of tail, reserved field %d",
			t.DataBytes, t.TailBytes, reserved)
	}
	return t, nil
}

// maxDataBytes limits the data size that a trailer may declare, so that sums of sizes cannot overflow. No store accepts
// objects that large.
const maxDataBytes = 1 << 50

// check returns an error unless the trailer belongs to a segment object of a version that this package reads.
func (t Trailer) check() error {
	if t.Kind != KindSegment {
		return fmt.Errorf("the object is of kind %d, not a segment", t.Kind)
	}
	if t.Version != plainVersion && t.Version != packedVersion {
		return fmt.Errorf("the segment object has format version %d, but release %s reads versions %d and %d",
			t.Version, buildinfo.Release, plainVersion, packedVersion)
	}
	return nil
}
