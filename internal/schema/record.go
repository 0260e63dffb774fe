package schema

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Header returns the header value to pass to Unframe. name is KeyHeader or ValueHeader. The result is the value of the
// record's last header with that name, or else of its last valid ApicurioHeader(name), or nil.
func Header(record *kgo.Record, name string) (value []byte) {
	for _, header := range slices.Backward(record.Headers) {
		if header.Key == name {
			return header.Value
		}
		if value == nil && header.Key == ApicurioHeader(name) && IsGlobalID(header.Value) {
			value = header.Value
		}
	}
	return value
}
