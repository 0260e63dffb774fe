package schema

import (
	"encoding/binary"
	"errors"
)

// ApicurioHeader returns the name of the record header that Apicurio's serializers write in place of name, which is
// KeyHeader or ValueHeader.
func ApicurioHeader(name string) string {
	if name == KeyHeader {
		return "apicurio.key.globalId"
	}
	return "apicurio.value.globalId"
}

// IsHeader reports whether name is one of the record headers that carry a schema id.
func IsHeader(name string) bool {
	return name == KeyHeader || name == ValueHeader || name == ApicurioHeader(KeyHeader) ||
		name == ApicurioHeader(ValueHeader)
}

// IsGlobalID reports whether header, the value of an ApicurioHeader, is an Apicurio global id that Unframe accepts.
func IsGlobalID(header []byte) bool {
	_, is := globalID(header)
	return is
}

func globalID(header []byte) (ID, bool) {
	const size, limit = 8, 1 << 24 // a larger id could be mistaken for Confluent's magic byte and 4-byte id
	if len(header) != size {
		return ID{}, false
	}
	number := binary.BigEndian.Uint64(header)
	return ID{Number: int32(number), Global: true}, number > 0 && number < limit
}

// Instead returns a fallback frame to try after decoding f has failed with the given error. If f's id came from
// Apicurio's header, the fallback takes the id from the payload's prefix, because stream processors may copy an
// outdated header onto a new value. It returns false if there is no such prefix or header, or if failure is nil, a
// registry outage or ErrAmbiguous.
func (f Frame) Instead(failure error) (Frame, bool) {
	if !f.ID.Global || failure == nil || isOutage(failure) || errors.Is(failure, ErrAmbiguous) {
		return Frame{}, false
	}
	return Unframe(f.Payload, nil)
}
