package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// JSON is a record as one JSON line. It is lossless: null and empty differ, invalid UTF-8 is base64 and marked as such,
// and headers keep their order and may repeat. NewInput reads the output of AppendJSON.
type JSON struct {
	Topic         string       `json:"topic"`
	Partition     int32        `json:"partition"`
	Offset        int64        `json:"offset"`
	LeaderEpoch   int32        `json:"leader_epoch"`
	Timestamp     int64        `json:"timestamp"`
	TimestampType string       `json:"timestamp_type"`
	Control       bool         `json:"control,omitempty"`
	Key           *string      `json:"key"`
	KeyEncoding   string       `json:"key_encoding,omitempty"`
	Value         *string      `json:"value"`
	ValueEncoding string       `json:"value_encoding,omitempty"`
	Headers       []headerJSON `json:"headers"`
	Schemas
}

type headerJSON struct {
	Key           string  `json:"key"`
	KeyEncoding   string  `json:"key_encoding,omitempty"`
	Value         *string `json:"value"`
	ValueEncoding string  `json:"value_encoding,omitempty"`
}

const base64Encoding = "base64"

// textOf converts data to a string for JSON. Valid UTF-8 is kept and encoding is ""; anything else is encoded and
// encoding is "base64". If data is nil, so is text.
func textOf(data []byte) (text *string, encoding string) {
	if data == nil {
		return nil, ""
	}
	plain := string(data)
	if !utf8.ValidString(plain) {
		plain, encoding = base64.StdEncoding.EncodeToString(data), base64Encoding
	}
	return &plain, encoding
}

func newJSON(record *kgo.Record) JSON {
	line := JSON{Topic: record.Topic, Partition: record.Partition, Offset: record.Offset,
		LeaderEpoch: record.LeaderEpoch, Timestamp: record.Timestamp.UnixMilli(), TimestampType: "CreateTime",
		Control: record.Attrs.IsControl(), Headers: make([]headerJSON, 0, len(record.Headers))}
	if record.Attrs.TimestampType() == 1 {
		line.TimestampType = "LogAppendTime"
	}
	line.Key, line.KeyEncoding = textOf(record.Key)
	line.Value, line.ValueEncoding = textOf(record.Value)
	for _, header := range record.Headers {
		key, keyEncoding := textOf([]byte(header.Key)) // never null: a header's key is a string
		encoded := headerJSON{Key: *key, KeyEncoding: keyEncoding}
		encoded.Value, encoded.ValueEncoding = textOf(header.Value)
		line.Headers = append(line.Headers, encoded)
	}
	return line
}

// AppendJSON is an Output that prints a record as a JSON line.
func AppendJSON(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
	if schemas := SchemasOf(record); schemas != (Schemas{}) {
		return appendJSONLine(dst, record, newDecodedJSON(record, schemas))
	}
	return appendJSONLine(dst, record, newJSON(record))
}

// MetaJSON is a record as one JSON line, without its content.
type MetaJSON struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset"`
	LeaderEpoch   int32  `json:"leader_epoch"`
	Timestamp     int64  `json:"timestamp"`
	TimestampType string `json:"timestamp_type"`
	Control       bool   `json:"control,omitempty"`
	Compression   string `json:"compression"`
	ProducerID    int64  `json:"producer_id"`
	ProducerEpoch int16  `json:"producer_epoch"`
	KeyBytes      *int   `json:"key_bytes"`   // the size of the key; nil for a null key
	ValueBytes    *int   `json:"value_bytes"` // the size of the value; nil for a null value
	Headers       int    `json:"headers"`
}

// AppendMetaJSON is an Output that prints a record's metadata as a JSON line, without key, value and headers.
func AppendMetaJSON(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
	full := newJSON(&kgo.Record{Topic: record.Topic, Partition: record.Partition, Offset: record.Offset,
		LeaderEpoch: record.LeaderEpoch, Timestamp: record.Timestamp, Attrs: record.Attrs})
	compression := [...]string{"none", "gzip", "snappy", "lz4", "zstd"}
	line := MetaJSON{Topic: full.Topic, Partition: full.Partition, Offset: full.Offset, LeaderEpoch: full.LeaderEpoch,
		Timestamp: full.Timestamp, TimestampType: full.TimestampType, Control: full.Control,
		ProducerID: record.ProducerID, ProducerEpoch: record.ProducerEpoch,
		KeyBytes: lengthOf(record.Key), ValueBytes: lengthOf(record.Value), Headers: len(record.Headers)}
	if codec := int(record.Attrs.CompressionType()); codec < len(compression) {
		line.Compression = compression[codec]
	}
	return appendJSONLine(dst, record, line)
}

func lengthOf(data []byte) *int {
	if data == nil {
		return nil
	}
	n := len(data)
	return &n
}

func appendJSONLine(dst []byte, record *kgo.Record, value any) ([]byte, error) {
	line := bytes.NewBuffer(dst)
	encoder := json.NewEncoder(line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return dst, fmt.Errorf("encode %s partition %d offset %d: %w", record.Topic, record.Partition, record.Offset, err)
	}
	return line.Bytes(), nil
}
