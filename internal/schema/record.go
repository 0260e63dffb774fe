package schema

import "github.com/twmb/franz-go/pkg/kgo"

// Header returns the value of a record's last header with a name, for Unframe.
func Header(record *kgo.Record, name string) (value []byte) {
	for _, header := range record.Headers {
		if header.Key == name {
			value = header.Value
		}
	}
	return value
}
