package schema

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Header returns the value of a record's last KeyHeader or ValueHeader, or else of its ApicurioHeader, for Unframe.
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
