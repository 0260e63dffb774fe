package selector

import (
	"fmt"
	"slices"
	"strings"
)

// Decoding says which parts of a record are decoded if they have a schema id. The zero value is DecodeAuto.
type Decoding string

// The values of --decode.
const (
	DecodeAuto  Decoding = "auto"
	DecodeAll   Decoding = "all"
	DecodeKey   Decoding = "key"
	DecodeValue Decoding = "value"
	DecodeNone  Decoding = "none"
)

// Decodings returns the names of all values, the default first.
func Decodings() []string { return []string{"auto", "all", "key", "value", "none"} }

// Check returns an error for an unknown value.
func (d Decoding) Check() error {
	if !slices.Contains(Decodings(), string(d)) {
		return fmt.Errorf("unknown --decode=%s: use one of %s", d, strings.Join(Decodings(), ", "))
	}
	return nil
}

// Demanded reports whether the user has asked for decoding, so that data which cannot be decoded is an error.
func (d Decoding) Demanded() bool { return d == DecodeAll || d == DecodeKey || d == DecodeValue }

// DecodesKeys reports whether keys with a schema id are decoded. A key that has an encoding has no schema.
func (c *Criteria) DecodesKeys() bool {
	return c.Decoding != DecodeNone && c.Decoding != DecodeValue && c.KeyEncoding.IsText()
}

// DecodesValues reports whether values with a schema id are decoded.
func (c *Criteria) DecodesValues() bool { return c.Decoding != DecodeNone && c.Decoding != DecodeKey }
