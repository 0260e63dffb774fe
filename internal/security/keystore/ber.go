package keystore

import (
	"bytes"
	"encoding/asn1"
	"errors"
)

// maxBERDepth limits the nesting of BER values. It is more than twice the depth that PKCS12 files need.
const maxBERDepth = 32

var errBER = errors.New("its ASN.1 structure is malformed or truncated")

// unmarshalBER is like asn1.Unmarshal, but accepts BER's indefinite lengths and constructed octet strings, which Bouncy
// Castle and NSS write in PKCS12 files. data must hold exactly one value.
func unmarshalBER(data []byte, into any) error {
	value, rest, err := readBER(data, maxBERDepth)
	if err != nil || len(rest) > 0 {
		return errBER
	}
	der, err := asn1.Marshal(value)
	if err == nil {
		_, err = asn1.Unmarshal(der, into)
	}
	if err != nil {
		return errBER // hide the error of encoding/asn1, which prints Go structs
	}
	return nil
}

// readBER reads one BER value, and re-encodes its content with definite lengths and with constructed octet strings
// joined. depth is the remaining nesting limit.
func readBER(data []byte, depth int) (value asn1.RawValue, rest []byte, err error) {
	const longTag, indefinite = 0x1f, 0x80
	if len(data) < 2 || depth == 0 || data[0]&longTag == longTag {
		return value, nil, errBER
	}
	value = asn1.RawValue{Class: int(data[0] >> 6), IsCompound: data[0]&0x20 != 0, Tag: int(data[0] & longTag)}
	content, open := data[2:], data[1] == indefinite && value.IsCompound
	if !open {
		if content, rest, err = cutByLength(data[1:]); err != nil || !value.IsCompound {
			value.Bytes = content
			return value, rest, err
		}
	}
	pieces := value.Class == asn1.ClassUniversal && value.Tag == asn1.TagOctetString
	for value.IsCompound = !pieces; open || len(content) > 0; {
		if after, ends := bytes.CutPrefix(content, []byte{0, 0}); open && ends {
			return value, after, nil
		}
		var inner asn1.RawValue
		if inner, content, err = readBER(content, depth-1); err == nil && !pieces {
			inner.Bytes, err = asn1.Marshal(inner)
		}
		if err != nil {
			return value, nil, err
		}
		value.Bytes = append(value.Bytes, inner.Bytes...)
	}
	return value, rest, nil
}

// cutByLength reads a definite BER length, and splits the data after it into that many bytes and the rest.
func cutByLength(data []byte) (content, rest []byte, err error) {
	length, data := uint64(data[0]), data[1:]
	if length >= 0x80 {
		size := int(length - 0x80)
		if size == 0 || size > 4 || size > len(data) {
			return nil, nil, errBER
		}
		for length = 0; size > 0; size-- {
			length, data = length<<8|uint64(data[0]), data[1:]
		}
	}
	if length > uint64(len(data)) {
		return nil, nil, errBER
	}
	return data[:length], data[length:], nil
}
