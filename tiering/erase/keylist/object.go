package keylist

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/tiering/objectstore"
)

// An encoded list is the magic, version 1, a byte that is 1 for offsets, the salt, the number of entries in 4 bytes,
// the entries, the aliases and a CRC-32C of all that. Numbers are big endian. In a list of values, that byte is
// ofValues or ofFields, and the aliases are followed by the JSON of its content and the size of that JSON in 4 bytes.
const (
	magic       = "FIRNKEYS\x01"
	headerBytes = len(magic) + 1 + saltBytes + 4
	entryBytes  = 16
	// ofValues is for headers alone, and for the fields of release 0.8. That release would misread a newer list of fields,
	// so it has ofFields, for which 0.8 waits instead.
	ofValues, ofFields = 2, 3
	// MaxBytes is the size of the longest encoded list. JSON may double the size of a schema's text.
	MaxBytes = headerBytes + 2*MaxEntries*entryBytes + 2*schema.MaxFixedBytes + 2*MaxRows*maxRowBytes + crc32.Size
)

func encodedBytes(entries int) int { return headerBytes + entries*entryBytes + crc32.Size }

func checksum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// Encode returns the stored form of the list.
func (l *List) Encode() []byte {
	data := append(append(make([]byte, 0, encodedBytes(l.Len()+len(l.aliases))), magic...), 0)
	if l.byOffset {
		data[len(magic)] = 1
	}
	data = binary.BigEndian.AppendUint32(append(data, l.salt[:]...), uint32(l.Len()))
	for _, entries := range [][]entry{l.entries, l.aliases} {
		for _, e := range entries {
			data = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(data, e.high), e.low)
		}
	}
	if l.content != nil {
		text, _ := json.Marshal(l.content) // it cannot fail
		data[len(magic)] = ofValues
		if l.content.field().IsField() && !l.content.former {
			data[len(magic)] = ofFields
		}
		data = binary.BigEndian.AppendUint32(append(data, text...), uint32(len(text)))
	}
	return binary.BigEndian.AppendUint32(data, checksum(data))
}

// Decode verifies and decodes the output of Encode.
func Decode(data []byte) (*List, error) {
	end, trailer := len(data)-crc32.Size, 0
	if len(data) > encodedBytes(0) && data[len(magic)] >= ofValues {
		trailer = 4 + int(min(binary.BigEndian.Uint32(data[end-4:]), uint32(MaxBytes)))
	}
	count := (len(data) - trailer - encodedBytes(0)) / entryBytes
	switch {
	case count < 1 || len(data) > MaxBytes || len(data)-trailer != encodedBytes(count):
		return nil, fmt.Errorf("a key list cannot have %d bytes", len(data))
	case string(data[:len(magic)]) != magic || data[len(magic)] > ofFields:
		return nil, fmt.Errorf("the format of the key list is not supported by release %s", buildinfo.Release)
	case checksum(data[:end]) != binary.BigEndian.Uint32(data[end:]):
		return nil, errors.New("the key list is corrupt: its checksum does not match")
	}
	listed, all := int(binary.BigEndian.Uint32(data[headerBytes-4:])), make([]entry, count)
	if listed < 1 || listed > min(count, MaxEntries) {
		return nil, fmt.Errorf("a key list of %d bytes cannot have %d entries", len(data), listed)
	}
	for i := range all {
		at := data[headerBytes+i*entryBytes:]
		all[i] = entry{binary.BigEndian.Uint64(at), binary.BigEndian.Uint64(at[8:])}
		if i > 0 && i != listed && compare(all[i-1], all[i]) >= 0 {
			return nil, errors.New("the key list is corrupt: its entries are not sorted")
		}
	}
	l := &List{
		byOffset: data[len(magic)] == 1, salt: [saltBytes]byte(data[len(magic)+1:]), entries: all[:listed],
		aliases: all[listed:],
	}
	if trailer > 0 {
		if err := l.decodeContent(data[end-trailer:end-4], data[len(magic)] == ofValues); err != nil {
			return nil, fmt.Errorf("the key list is corrupt: %w", err)
		}
	}
	l.index()
	return l, nil
}

// ErrLost means that a stored list is missing, corrupt or in an unsupported format.
var ErrLost = errors.New("the key list is lost: restore the object, or repeat `firn erase` with --resume SALT")

// Load reads a stored list.
func Load(ctx context.Context, bucket objectstore.Bucket, key string) (*List, error) {
	object, err := bucket.Stat(ctx, key)
	data := make([]byte, min(object.Size, int64(MaxBytes)))
	if err == nil {
		_, err = bucket.Get(ctx, key, 0, data)
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil, fmt.Errorf("%w: %w", ErrLost, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read the key list: %w", err)
	}
	list, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%w: read %s: %w", ErrLost, key, err)
	}
	return list, nil
}
