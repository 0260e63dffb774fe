package view

// PathMessages is followed by /TOPIC. GET searches the topic and answers with lines of MessagesUpdate; POST takes a
// NewMessage. Below the topic lie /download, /replay, /PARTITION/OFFSET and /PARTITION/OFFSET/key or /value.
const PathMessages = "/api/v1/messages"

// MessagesUpdate is one line of the answer to a search. The last line has End.
type MessagesUpdate struct {
	Messages []Message      `json:"messages"` // those found since the line before
	Progress SearchProgress `json:"progress"`
	// Notes are sentences on what the search could not do as it was asked. Each comes once.
	Notes []string `json:"notes,omitempty"`
	// Command is the same search for `firn consume`; in the first line only.
	Command string `json:"command,omitempty"`
	// Cursor goes on behind the messages that were sent, as ?cursor= beside the same search. It is missing when nothing is
	// left, and where there are too many partitions for one in each line.
	Cursor string `json:"cursor,omitempty"`
	End    string `json:"end,omitempty"` // one of the constants below
	Error  string `json:"error,omitempty"`
}

// Why a search or a replay has ended.
const (
	EndDone   = "done"   // nothing is left
	EndLimit  = "limit"  // it has found as many as were asked for
	EndBudget = "budget" // it has read as much, or for as long, as one call may
	EndError  = "error"
)

// SearchProgress counts from the beginning of one call.
type SearchProgress struct {
	Offsets        int64 `json:"offsets"`       // that were looked at
	TotalOffsets   int64 `json:"total_offsets"` // that there were to look at; −1 for a live search
	Bytes          int64 `json:"bytes"`         // that were read
	TotalBytes     int64 `json:"total_bytes"`   // an estimate from the offsets so far; −1 before there is one
	BytesPerSecond int64 `json:"bytes_per_second"`
	Found          int64 `json:"found"`
	// Skipped counts what a live search has found and not sent, since it came faster than anybody reads.
	Skipped int64 `json:"skipped"`
	At      int64 `json:"at"` // timestamp of the record that was looked at last; −1 before the first
}

// Message is a record. In a search its key, value and headers are cut to 2 KB each; asked for by itself, to 1 MB.
type Message struct {
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset,string"`
	Timestamp     int64  `json:"timestamp"`
	TimestampType string `json:"timestamp_type"` // CreateTime or LogAppendTime
	// Marker is commit or abort where the record ends a transaction.
	Marker string `json:"marker,omitempty"`
	// Gap is how many offsets have no record between this one and its neighbour on the side from which the search comes:
	// compaction has removed them.
	Gap           int64           `json:"gap"`
	Key           Content         `json:"key"`
	Value         Content         `json:"value"`
	Headers       []MessageHeader `json:"headers"`
	HeaderCount   int             `json:"header_count"` // more than there are in Headers if those are cut
	Compression   string          `json:"compression"`
	ProducerID    int64           `json:"producer_id,string"` // −1 without idempotence
	Transactional bool            `json:"transactional"`
}

// MessageHeader is a header of a record.
type MessageHeader struct {
	Key   Content `json:"key"`
	Value Content `json:"value"`
}

// Content is a key or a value, as text for people.
type Content struct {
	// Format says what Text is: one of the constants below.
	Format string `json:"format"`
	// Text is never parsed as JSON by a browser, which would round long numbers.
	Text  string `json:"text"`
	Bytes int    `json:"bytes"` // of the whole, as it is stored
	Cut   bool   `json:"cut"`   // Text is its beginning only
	// SchemaID is that of the registry, for avro, protobuf and json_schema.
	SchemaID int32 `json:"schema_id,omitempty"`
	// Note says why it is not shown in the format that was asked for, or that it seems to have.
	Note string `json:"note,omitempty"`
}

// The formats of a Content. The last three have JSON as their Text.
const (
	FormatNull       = "null"
	FormatText       = "text" // also what is empty
	FormatJSON       = "json"
	FormatHex        = "hex" // two digits for each byte, with nothing between them
	FormatAvro       = "avro"
	FormatProtobuf   = "protobuf"
	FormatJSONSchema = "json_schema"
)

// NewMessage is a record to be produced.
type NewMessage struct {
	Partition *int32      `json:"partition,omitempty"` // missing: by the key, as Kafka's Java client does
	Key       *string     `json:"key"`
	Value     *string     `json:"value"`
	Headers   []NewHeader `json:"headers,omitempty"`
	// KeyEncoding and ValueEncoding are text, which is the default, hex or base64.
	KeyEncoding   string `json:"key_encoding,omitempty"`
	ValueEncoding string `json:"value_encoding,omitempty"`
}

// NewHeader is a header of a NewMessage.
type NewHeader struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
}

// Produced says where a NewMessage is.
type Produced struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset,string"`
}

// Replay copies what a search finds to another topic. The search stands in the query.
type Replay struct {
	To      string `json:"to"`
	Preview bool   `json:"preview,omitempty"` // only count
	// Range is that of the preview: the replay then copies what was counted, and nothing that has come since.
	Range            string `json:"range,omitempty"`
	RecordsPerSecond int64  `json:"records_per_second,omitempty"` // 0 is no limit
	// KeepPartitions sends each record to the partition of the same number, not to that of its key.
	KeepPartitions bool `json:"keep_partitions,omitempty"`
	// KeepTimestamps leaves records their times, by which retention may remove them at once.
	KeepTimestamps bool `json:"keep_timestamps,omitempty"`
}

// ReplayUpdate is one line of the answer to a Replay. The last line has End.
type ReplayUpdate struct {
	Progress SearchProgress `json:"progress"`
	Records  int64          `json:"records"` // that the other topic has acknowledged; in a preview, that it would get
	Bytes    int64          `json:"bytes"`   // of their keys, values and headers
	Notes    []string       `json:"notes,omitempty"`
	// Range is what a preview counts, or what a replay has still to copy. It is missing as a Cursor is.
	Range string `json:"range,omitempty"`
	End   string `json:"end,omitempty"`
	Error string `json:"error,omitempty"`
}
