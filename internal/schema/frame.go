package schema

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// The record headers that carry the schema id when it is not prefixed to the key or value.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// The magic byte and total length of an encoded schema id. The magic byte is followed by a 4-byte number or a 16-byte
// GUID.
const (
	numberMagic, numberBytes = 0, 5
	guidMagic, guidBytes     = 1, 17
)

var errMessageIndex = errors.New("it has no valid message index")

// ID identifies a schema by its number or, if that is zero, by its GUID.
type ID struct {
	Number int32
	GUID   [uuidBytes]byte
	Global bool // true if Number is an Apicurio global id, taken from an ApicurioHeader
}

// String returns the number or the GUID as the REST API writes it.
func (id ID) String() string {
	if id.Number != 0 {
		return strconv.Itoa(int(id.Number))
	}
	return formatUUID(id.GUID[:])
}

// ParseID is the inverse of String.
func ParseID(text string) (ID, error) {
	if number, err := strconv.ParseInt(text, 10, 32); err == nil && number > 0 {
		return ID{Number: int32(number)}, nil
	}
	if guid, ok := parseUUID(text); ok {
		return ID{GUID: [uuidBytes]byte(guid)}, nil
	}
	return ID{}, fmt.Errorf("%q is not a schema id: use a positive number or a GUID", text)
}

func formatUUID(u []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

func parseUUID(text string) ([]byte, bool) {
	u, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	return u, err == nil && len(u) == uuidBytes && strings.EqualFold(formatUUID(u), text)
}

// Frame is a key or value with the id of its schema.
type Frame struct {
	ID      ID
	Payload []byte // the data without the id; for Protobuf it may start with message indexes, which Message removes
	// Typed makes Registry.Decode return JSON for computing, as a consumer with the newest schema of the subject reads
	// the value. Fields that the newest schema lacks are kept. All integers are numbers, floats have a fraction or an
	// exponent, dates and times are text, and unions have no tags. See Mark for the rest.
	Typed bool
	// Origin decides the subject for Typed. If MayRead is set and rejects that subject, its newest schema is not used.
	Origin  Origin
	MayRead func(subject string) bool
	// Written, with Typed, leaves the newest schema out of it, so that the result never changes. Indexes and erasures
	// read that.
	Written bool
	// Probe, with Typed, makes Registry.Decode answer it instead of decoding.
	Probe *Probe

	former   bool // see Writer.DecodeFormer
	inHeader bool
	indexes  []byte // the Protobuf message indexes that follow the id in a record header
	memory   int64  // bytes reserved for decoding the frame; 0 without a Budget
}

// Unframe extracts the schema id of a key or value, and reports whether it found one. It looks first in header, the
// possibly nil result of Header, and then at the start of data. Arbitrary binary data may be mistaken for an id prefix.
// A null key or value has no schema.
func Unframe(data, header []byte) (Frame, bool) {
	if data == nil {
		return Frame{}, false
	}
	if len(header) >= guidBytes && header[0] == guidMagic {
		id := ID{GUID: [uuidBytes]byte(header[1:])}
		return Frame{ID: id, Payload: data, inHeader: true, indexes: header[guidBytes:]}, true
	}
	if id, found := leadingNumber(header); found {
		return Frame{ID: id, Payload: data, inHeader: true, indexes: header[numberBytes:]}, true
	}
	if id, found := globalID(header); found {
		return Frame{ID: id, Payload: data, inHeader: true}, true
	}
	if id, found := leadingNumber(data); found {
		return Frame{ID: id, Payload: data[numberBytes:]}, true
	}
	return Frame{}, false
}

func leadingNumber(data []byte) (ID, bool) {
	if len(data) < numberBytes || data[0] != numberMagic {
		return ID{}, false
	}
	number := int32(binary.BigEndian.Uint32(data[1:]))
	return ID{Number: number}, number > 0
}

// Message splits a Protobuf frame into its message indexes, which select a message type in the schema, and the encoded
// message. The indexes are appended to dst.
func (f Frame) Message(dst []int) (indexes []int, message []byte, err error) {
	switch {
	case !f.inHeader:
		return readIndexes(dst, f.Payload)
	case len(f.indexes) == 0:
		return append(dst, 0), f.Payload, nil
	}
	indexes, _, err = readIndexes(dst, f.indexes)
	return indexes, f.Payload, err
}

func readIndexes(dst []int, data []byte) (indexes []int, rest []byte, err error) {
	count, size := binary.Varint(data)
	if size <= 0 || count < 0 || count > maxNesting {
		return nil, nil, errMessageIndex
	}
	data = data[size:]
	if count == 0 { // a count of 0 is shorthand for the first message
		return append(dst, 0), data, nil
	}
	for range count {
		index, size := binary.Varint(data)
		if size <= 0 || index < 0 {
			return nil, nil, errMessageIndex
		}
		dst, data = append(dst, int(index)), data[size:]
	}
	return dst, data, nil
}
