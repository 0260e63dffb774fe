package records

import (
	"github.com/twmb/franz-go/pkg/kgo"
)

// Output formats a record for printing, appends it to dst, and returns the extended buffer.
type Output func(dst []byte, partition *kgo.FetchPartition, record *kgo.Record) ([]byte, error)

// OutputForm holds the options for printing records in formats other than JSON.
type OutputForm struct {
	TextForm
	Null []byte // printed for a null key or value; nil prints nothing
	// BeforeKey and AfterKey are printed around a key, to colour it.
	BeforeKey, AfterKey string
}

// NewOutput returns the Output for format, which is FormatText, FormatJSON, FormatJSONLines or a kgo percent layout.
func NewOutput(format string, form OutputForm) (Output, error) {
	switch format {
	case FormatText:
		return form.append, nil
	case FormatJSON, FormatJSONLines:
		return AppendJSON, nil
	}
	return NewLayoutOutput(format, form.Null)
}

// append prints a record in --format text.
func (f OutputForm) append(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
	if f.Separator != nil {
		dst = append(dst, f.BeforeKey...)
		dst = append(dst, orNull(record.Key, f.Null)...)
		dst = append(dst, f.AfterKey...)
		dst = append(dst, f.Separator...)
	}
	dst = append(dst, orNull(record.Value, f.Null)...)
	return append(dst, f.Delimiter...), nil
}

func orNull(data, null []byte) []byte {
	if data == nil {
		return null
	}
	return data
}
