package segment

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
)

const (
	// packingFixedSize is the size of the fields that precede the chunk lengths in sectionPacking: the codec and the
	// uncompressed data size.
	packingFixedSize = 9
	codecZstd        = 1
	codecColumns     = 2 // each compressed chunk is a zstd frame or in columns
	codecUnfinished  = 3 // the same, but there was no time to try columns on some chunks
	// maxPackedChunkBytes limits the uncompressed chunk size of a packed object, and so the memory needed to decompress a
	// chunk.
	maxPackedChunkBytes = DefaultChunkBytes
)

// IsPacked reports whether at least one of the object's chunks is compressed. Such objects have format version 2.
func (t *Tail) IsPacked() bool { return t.StoredEnds != nil }

// StoredBytes returns the size of the data as it is stored, which is the position of the tail.
func (t *Tail) StoredBytes() int64 { return t.storedPosition(t.DataBytes) }

// storedPosition converts a position in the uncompressed data, which must be a chunk boundary or the end, to a position
// in the stored object.
func (t *Tail) storedPosition(position int64) int64 {
	if !t.IsPacked() || position == 0 {
		return position
	}
	return t.StoredEnds[chunks(position, t.ChunkBytes)-1]
}

// chunk returns the range of a chunk in the plain data and in the object. The sizes are equal if it is not compressed.
func (t *Tail) chunk(index int64) (plain, stored extent) {
	plain.position = index * t.ChunkBytes
	plain.size = min(t.ChunkBytes, t.DataBytes-plain.position)
	stored.position = t.storedPosition(plain.position)
	stored.size = t.storedPosition(plain.position+plain.size) - stored.position
	return plain, stored
}

// StoredSizeAt returns the stored size of the chunk that has a position of the plain data.
func (t *Tail) StoredSizeAt(position int64) int64 {
	_, stored := t.chunk(position / t.ChunkBytes)
	return stored.size
}

func (t *Tail) appendPacking(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, sectionPacking)
	dst = binary.BigEndian.AppendUint16(dst, sectionMustBeKnown)
	dst = binary.BigEndian.AppendUint32(dst, uint32(packingFixedSize+4*len(t.StoredEnds)))
	codec := byte(codecZstd)
	if t.Unfinished {
		codec = codecUnfinished
	} else if t.HasColumns {
		codec = codecColumns
	}
	dst = binary.BigEndian.AppendUint64(append(dst, codec), uint64(t.DataBytes))
	position := int64(0)
	for _, end := range t.StoredEnds {
		dst, position = binary.BigEndian.AppendUint32(dst, uint32(end-position)), end
	}
	return dst
}

func (t *Tail) parsePacking(data []byte) error {
	if len(data) <= packingFixedSize {
		return fmt.Errorf("too short: %d bytes", len(data))
	}
	if data[0] < codecZstd || data[0] > codecUnfinished {
		return fmt.Errorf("codec %d is not supported by release %s", data[0], buildinfo.Release)
	}
	dataBytes, lengths := int64At(data, 1), data[packingFixedSize:]
	if dataBytes <= 0 || dataBytes > maxDataBytes || t.ChunkBytes == 0 || t.ChunkBytes > maxPackedChunkBytes ||
		int64(len(lengths)) != 4*chunks(dataBytes, t.ChunkBytes) {
		return fmt.Errorf("%d bytes of lengths do not match %d bytes of data in chunks of %d, which may have at most %d",
			len(lengths), dataBytes, t.ChunkBytes, maxPackedChunkBytes)
	}
	ends, end := make([]int64, len(lengths)/4), int64(0)
	for i := range ends {
		stored := int64(binary.BigEndian.Uint32(lengths[4*i:]))
		if plain := min(t.ChunkBytes, dataBytes-int64(i)*t.ChunkBytes); stored == 0 || stored > plain {
			return fmt.Errorf("chunk %d of %d bytes is stored in %d bytes", i, plain, stored)
		}
		end += stored
		ends[i] = end
	}
	if end == dataBytes {
		return fmt.Errorf("none of the %d chunks is compressed", len(ends))
	}
	t.DataBytes, t.StoredEnds = dataBytes, ends
	t.HasColumns, t.Unfinished = data[0] != codecZstd, data[0] == codecUnfinished
	return nil
}

// version returns the format version of the object.
func (t *Tail) version() uint8 {
	if t.IsPacked() {
		return packedVersion
	}
	return plainVersion
}

// checkLayout compares the sections that describe the chunks with each other and with the trailer.
func (t *Tail) checkLayout(trailer Trailer) error {
	switch {
	case trailer.Version != t.version():
		return corrupt(trailer.DataBytes, "the trailer has version %d, but the sections are those of version %d",
			trailer.Version, t.version())
	case trailer.DataBytes != t.StoredBytes():
		return corrupt(trailer.DataBytes, "the chunks are stored in %d bytes, but the tail starts at byte %d",
			t.StoredBytes(), trailer.DataBytes)
	case int64(len(t.Checksums)) != chunks(t.DataBytes, t.ChunkBytes):
		return corrupt(trailer.DataBytes, "section %d: %d bytes of checksums do not match %d bytes of data in chunks of %d",
			sectionChecksums, 4*len(t.Checksums), t.DataBytes, t.ChunkBytes)
	}
	return nil
}
