package view

// PathMessages is the path of the routes that read and write records.
const PathMessages = "/api/v1/messages"

// MessagesUpdate is one line of the response to a search.
type MessagesUpdate struct {
	Messages []Message      `json:"messages"` // the matches since the previous line
	Progress SearchProgress `json:"progress"`
	// Messages about anything that the search could not do as requested, such as skipped partitions. Each is sent once.
	Notes []string `json:"notes,omitempty"`
	// With `where` or `fields`: what they have met since the start of the request.
	Where *WhereSummary `json:"where,omitempty"`
	// In the first line: the same search as a `firn consume` command, whose filters see raw bytes and ignore schemas.
	Command string `json:"command,omitempty"`
	// A token to pass as `cursor` with the same search, to continue after these messages. Omitted when nothing is left.
	// While more than 256 partitions remain to be searched, only the last line has it.
	Cursor string `json:"cursor,omitempty"`
	// In the last line: `done`, `limit`, `budget` (the request reached its size or time limit) or `error`.
	End   string `json:"end,omitempty"`
	Error string `json:"error,omitempty"`
}

// DownloadSummary is the last line of a download with `summary=true`. The file is what precedes it.
type DownloadSummary struct {
	Records int64         `json:"records"` // records in the file
	Notes   []string      `json:"notes,omitempty"`
	Where   *WhereSummary `json:"where,omitempty"` // with `where` or `fields`
	End     string        `json:"end"`             // `done`, or `error` if the file is incomplete
	Error   string        `json:"error,omitempty"`
}

// WhereSummary counts the records for which the expression of a search had no result. They do not match. The counts
// end at the line's cursor, so those of a search's requests add up.
type WhereSummary struct {
	Records     int64 `json:"records"` // records that were evaluated
	Missing     int64 `json:"missing"` // records in which a field was absent or null
	TypeErrors  int64 `json:"type_errors"`
	Undecodable int64 `json:"undecodable"`
	// Describes the type errors, the undecodable records, and each field that no record had, including those of the
	// requests before the cursor. Unless it is empty, the search may have missed records that the user wants.
	Problems []string `json:"problems"`
}

// The values of `end`: the reasons why a search or a replay has ended.
const (
	EndDone   = "done"   // all selected offsets were scanned
	EndLimit  = "limit"  // the requested number of matches was found
	EndBudget = "budget" // the request reached its size or time limit
	EndError  = "error"
)

// SearchProgress is the progress of a search since the start of the current request.
type SearchProgress struct {
	Offsets        int64 `json:"offsets"`       // offsets scanned
	TotalOffsets   int64 `json:"total_offsets"` // offsets to scan in total; -1 for a live search
	Bytes          int64 `json:"bytes"`         // bytes read
	TotalBytes     int64 `json:"total_bytes"`   // estimated bytes to read in total; -1 until there is an estimate
	BytesPerSecond int64 `json:"bytes_per_second"`
	Found          int64 `json:"found"`   // number of matches
	Skipped        int64 `json:"skipped"` // matches of a live search beyond its `limit`, which were not sent
	At             int64 `json:"at"`      // timestamp of the last scanned record; -1 before the first
}

// Message is a record. Its key, value and headers are each truncated to 2 KB in a search, and to 1 MB when it is
// requested alone.
type Message struct {
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset,string"`
	Timestamp     int64  `json:"timestamp"`
	TimestampType string `json:"timestamp_type"`   // `CreateTime` or `LogAppendTime`
	Marker        string `json:"marker,omitempty"` // `commit` or `abort` for a transaction marker
	// Number of offsets without a record, as left by compaction, between this record and the one scanned before it; 0 in a
	// live search.
	Gap           int64           `json:"gap"`
	Key           Content         `json:"key"`
	Value         Content         `json:"value"`
	Headers       []MessageHeader `json:"headers"`
	HeaderCount   int             `json:"header_count"` // total number of headers; `headers` may be truncated to fewer
	Compression   string          `json:"compression"`
	ProducerID    int64           `json:"producer_id,string"` // -1 without idempotence
	Transactional bool            `json:"transactional"`
	// The value of each path in the search's `fields`, truncated to 256 bytes. Its format is `json`, `text` (a string or a
	// time), `null` or `missing`.
	Fields []Content `json:"fields,omitempty"`
}

// MessageHeader is a header of a record.
type MessageHeader struct {
	Key   Content `json:"key"`
	Value Content `json:"value"`
}

// Content is a key or a value in readable form.
type Content struct {
	// `null`, `text`, `json`, `hex`, or JSON decoded from `avro`, `protobuf` or `json_schema`.
	Format   string `json:"format"`
	Text     string `json:"text"`                // a string even for JSON, so that large numbers keep their digits
	Bytes    int    `json:"bytes"`               // size of the whole key or value, as stored
	Cut      bool   `json:"cut"`                 // whether `text` is truncated
	SchemaID int32  `json:"schema_id,omitempty"` // the id in the schema registry
	Note     string `json:"note,omitempty"`      // why the content could not be shown in the requested or detected format

	SchemaGUID string `json:"schema_guid,omitempty"` // in place of `schema_id`, if a record header names the schema
}

// The values of Content.Format. For the Avro, Protobuf and JSON Schema formats, Content.Text holds the decoded value as
// JSON.
const (
	FormatNull       = "null"
	FormatMissing    = "missing" // only in Message.Fields
	FormatText       = "text"    // also used for empty content
	FormatJSON       = "json"
	FormatHex        = "hex" // two digits for each byte, with nothing between them
	FormatAvro       = "avro"
	FormatProtobuf   = "protobuf"
	FormatJSONSchema = "json_schema"
)

// NewMessage is a record to produce.
type NewMessage struct {
	// The partition to write to. By default it is chosen from the key, as in Kafka's Java client.
	Partition     *int32      `json:"partition,omitempty"`
	Key           *string     `json:"key"`
	Value         *string     `json:"value"`
	Headers       []NewHeader `json:"headers,omitempty"`
	KeyEncoding   string      `json:"key_encoding,omitempty"`   // `text` (the default), `hex` or `base64`
	ValueEncoding string      `json:"value_encoding,omitempty"` // `text` (the default), `hex` or `base64`
}

// NewHeader is a header of a [NewMessage].
type NewHeader struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
}

// Produced is the position of a produced record.
type Produced struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset,string"`
}

// Replay is a request to copy the matches of a search to another topic.
type Replay struct {
	To      string `json:"to"`                // the destination topic
	Preview bool   `json:"preview,omitempty"` // only count and check the records
	// Create the destination if it does not exist, as `firn replay --create` does. It needs Create on that topic.
	Create bool `json:"create,omitempty"`
	// The `range` of a preview, to copy exactly the records that it counted; or of an interrupted replay, to continue it.
	Range            string `json:"range,omitempty"`
	RecordsPerSecond int64  `json:"records_per_second,omitempty"` // 0 is unlimited
	// Keep partition numbers; otherwise records are partitioned by key.
	KeepPartitions bool `json:"keep_partitions,omitempty"`
	// Keep timestamps; otherwise records get the time of the replay.
	KeepTimestamps bool `json:"keep_timestamps,omitempty"`
	// Copy records although the destination would delete them at once, replace their timestamps or decode them with
	// another schema. Otherwise the replay, or its preview, fails at the first such record.
	Force bool `json:"force,omitempty"`
}

// ReplayUpdate is one line of the response to a [Replay].
type ReplayUpdate struct {
	Progress SearchProgress `json:"progress"`
	Records  int64          `json:"records"` // records acknowledged by the destination, or counted by a preview
	Bytes    int64          `json:"bytes"`   // total size of these records' keys, values and headers
	Notes    []string       `json:"notes,omitempty"`
	// A token for the offsets that a preview counted, or that remain to be copied. Omitted in the same cases as a search's
	// `cursor`.
	Range string `json:"range,omitempty"`
	End   string `json:"end,omitempty"` // in the last line: `done` or `error`
	Error string `json:"error,omitempty"`
}
