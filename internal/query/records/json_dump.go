package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Likeness says how much a JSON value resembles a row of a dump: the output of `firn consume -f json` or `kcat -J`.
type Likeness int

// The values of Likeness, in ascending order.
const (
	Unlike    Likeness = iota
	LikeEntry          // it has a value with a key or an offset, as ordinary data may
	LikeDump           // it also has the fields that identify one of the two programs
)

// dumpRow holds the raw members of a row of a dump. A missing one is nil.
type dumpRow struct {
	topic, partition, offset, timestamp, timestampType, control []byte
	key, keyEncoding, keySchema                                 []byte
	value, valueEncoding, valueSchema, headers                  []byte
	// The members that only kcat writes. It writes decoded with -s avro.
	payload, ts, tsType, decoded []byte

	unknown []byte // the name of a member that neither program writes
}

// scan fills d from text, and reports whether that is one valid JSON object. If not, d has the first members.
func (d *dumpRow) scan(text []byte) bool {
	return jsonscan.ByteAt(text, 0) == '{' && jsonscan.Members(text, d.set) == len(text)
}

func (d *dumpRow) set(name, value []byte) {
	switch string(name[1 : len(name)-1]) {
	case "topic":
		d.topic = value
	case "partition":
		d.partition = value
	case "offset":
		d.offset = value
	case "timestamp":
		d.timestamp = value
	case "timestamp_type":
		d.timestampType = value
	case "control":
		d.control = value
	case "key":
		d.key = value
	case "key_encoding":
		d.keyEncoding = value
	case "key_schema":
		d.keySchema = value
	case "value":
		d.value = value
	case "value_encoding":
		d.valueEncoding = value
	case "value_schema":
		d.valueSchema = value
	case "headers":
		d.headers = value
	case "leader_epoch", "reason":
	default:
		d.setKcat(name, value)
	}
}

func (d *dumpRow) setKcat(name, value []byte) {
	switch string(name[1 : len(name)-1]) {
	case "payload":
		d.payload = value
	case "ts":
		d.ts = value
	case "tstype":
		d.tsType = value
	case "key_schema_id", "value_schema_id", "key_error", "payload_error":
		d.decoded = value
	case "broker":
	default:
		d.unknown = name
	}
}

// DumpLikeness classifies a row, and reports whether it is valid JSON. A malformed or incomplete row is judged by its
// start.
func DumpLikeness(text []byte) (likeness Likeness, valid bool) {
	var d dumpRow
	if !d.scan(text) {
		if d.topic != nil && d.offset != nil && (d.timestampType != nil || d.tsType != nil) {
			return LikeDump, false
		}
		return Unlike, jsonscan.ByteAt(text, 0) != '{' && jsonscan.Valid(text)
	}
	switch {
	case d.key == nil && d.offset == nil, d.value == nil && d.payload == nil:
		return Unlike, true
	case d.key == nil:
	case d.value != nil && d.timestampType != nil,
		d.payload != nil && (d.tsType != nil || d.topic != nil && d.offset != nil):
		return LikeDump, true
	}
	return LikeEntry, true
}

// LooksLikeRecord reports whether a JSON value has a record's value together with its place in a topic, or with its key
// and headers, in the way of any program. A key, a value and a time alone are ordinary data.
func LooksLikeRecord(text []byte) bool {
	if jsonscan.ByteAt(text, 0) != '{' {
		return false
	}
	has := recordMembers(text)
	if has&hasValue == 0 {
		return false
	}
	return has&hasOffset != 0 && has != hasValue|hasOffset || has&hasPartition != 0 && has&(hasTopic|hasKey) != 0 ||
		has&(hasKey|hasHeaders) == hasKey|hasHeaders
}

// The bits in the result of recordMembers.
const (
	hasValue = 1 << iota
	hasKey
	hasHeaders
	hasTopic
	hasPartition
	hasOffset
)

// recordMembers returns the parts of a record that an object names, also within its member "metadata".
func recordMembers(object []byte) (has int) {
	jsonscan.Members(object, func(name, member []byte) {
		is := func(wanted string) bool { return len(name) == len(wanted) && strings.EqualFold(string(name), wanted) }
		if bit := slices.IndexFunc([]string{`"value"`, `"key"`, `"headers"`, `"topic"`, `"partition"`, `"offset"`},
			is); bit >= 0 {
			has |= 1 << bit
		} else if is(`"payload"`) {
			has |= hasValue
		} else if is(`"metadata"`) && member[0] == '{' {
			jsonscan.Members(member, func(name, _ []byte) {
				switch string(name) {
				case `"partition"`:
					has |= hasPartition
				case `"offset"`:
					has |= hasOffset
				}
			})
		}
	})
	return has
}

// ParseDump converts a row of a dump to a record, which may alias text. Its timestamp is -1 if it has none. SchemasOf
// tells whether its key or value is JSON that was decoded with a schema.
func ParseDump(text []byte) (record *kgo.Record, err error) {
	var d dumpRow
	switch {
	case !d.scan(text) && !jsonscan.Valid(text):
		return nil, fmt.Errorf("it is %w", jsonscan.Fault(text))
	case d.value == nil && d.payload == nil:
		return nil, errors.New(`it is not a dumped record: it has neither "value" nor "payload"`)
	case d.unknown != nil:
		return nil, fmt.Errorf("a dumped record has no field %.60s: remove it, or use --layout plain", d.unknown)
	case d.value != nil && d.payload != nil:
		return nil, errors.New(`it has both "value" and "payload": remove one, or use --layout plain`)
	case d.payload != nil && HasManyHeaders(d.headers, 2), d.payload == nil && HasManyHeaders(d.headers, 1):
		return nil, ErrManyHeaders
	case d.payload != nil:
		record, err = d.kcatRecord()
	case !utf8.Valid(text):
		return nil, errors.New("it is not UTF-8, unlike the output of `firn consume -f json`")
	default:
		record, err = d.firnRecord()
	}
	if err != nil {
		return nil, err
	}
	if !HasTimestamp(record.Timestamp) {
		record.Timestamp = time.UnixMilli(noTimestamp)
	}
	return record, nil
}

// input converts the members that both programs write alike.
func (d *dumpRow) input() (input inputJSON, err error) {
	input = inputJSON{Key: d.key, Control: string(d.control) == "true"}
	if !isNull(d.partition) {
		partition, err := strconv.ParseInt(string(d.partition), 10, 32)
		if err != nil || partition < AnyPartition {
			return input, fmt.Errorf(`"partition" is %.60s, which is not a partition`, d.partition)
		}
		input.Partition = new(int32(partition))
	}
	return input, errors.Join(stringMember("topic", d.topic, &input.Topic),
		stringMember("key_encoding", d.keyEncoding, &input.KeyEncoding),
		stringMember("value_encoding", d.valueEncoding, &input.ValueEncoding))
}

func (d *dumpRow) firnRecord() (*kgo.Record, error) {
	input, err := d.input()
	input.Value, input.Timestamp = d.value, d.timestamp
	if err == nil && d.keySchema != nil {
		input.KeySchema, err = nestedMember[*Schema]("key_schema", d.keySchema)
	}
	if err == nil && d.valueSchema != nil {
		input.ValueSchema, err = nestedMember[*Schema]("value_schema", d.valueSchema)
	}
	if err == nil && d.headers != nil && string(d.headers) != "[]" {
		input.Headers, err = nestedMember[[]inputHeaderJSON]("headers", d.headers)
	}
	if err != nil {
		return nil, err
	}
	return input.record()
}

// kcatRecord converts a row of `kcat -J`, whose strings hold the record's bytes even if they are not UTF-8.
func (d *dumpRow) kcatRecord() (*kgo.Record, error) {
	isBytes := func(raw []byte) bool { return isNull(raw) || raw[0] == '"' }
	if d.decoded != nil || !isBytes(d.key) || !isBytes(d.payload) {
		return nil, errors.New("its key or payload was decoded, so the stored bytes are unknown: dump the topic with " +
			"`kcat -J`, without -s")
	}
	input, err := d.input()
	if err != nil {
		return nil, err
	}
	input.Value = d.payload
	if string(d.tsType) != `"unknown"` {
		input.Timestamp = d.ts
	}
	var flat []json.RawMessage // names and values in turn
	if jsonscan.ByteAt(d.headers, 0) == '{' {
		jsonscan.Members(d.headers, func(name, value []byte) { flat = append(flat, name, value) })
	} else if d.headers != nil && (json.Unmarshal(d.headers, &flat) != nil || len(flat)%2 != 0) {
		return nil, errors.New(`"headers" must be an array of names and values in turn`)
	}
	for ; len(flat) > 0; flat = flat[2:] {
		if flat[0][0] != '"' {
			return nil, fmt.Errorf(`"headers" has %.60s in place of a name`, flat[0])
		}
		input.Headers = append(input.Headers, inputHeaderJSON{Key: flat[0], Value: flat[1]})
	}
	return input.record()
}

func stringMember(name string, raw []byte, text *string) error {
	if isNull(raw) {
		return nil
	}
	if raw[0] != '"' {
		return fmt.Errorf("%q must be a string", name)
	}
	*text = string(unquote(raw))
	return nil
}

func nestedMember[T any](name string, raw []byte) (member T, err error) {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&member) != nil {
		err = fmt.Errorf("%q is not as `firn consume -f json` writes it", name)
	}
	return member, err
}
