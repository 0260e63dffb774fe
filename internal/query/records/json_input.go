package records

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/textfile"
)

// jsonInput reads one record per JSON object. The input is a sequence of objects, as `firn consume` prints them, or a
// single array of objects.
type jsonInput struct {
	text    *numberedText
	decoder *json.Decoder
	begun   bool
	array   bool
	read    int64
}

func newJSONInput(in io.Reader) *jsonInput {
	// Reject invalid UTF-8, which Go's decoder would silently replace.
	text := &numberedText{in: transform.NewReader(textfile.NewReader(in), encoding.UTF8Validator), line: 1}
	decoder := json.NewDecoder(text)
	decoder.DisallowUnknownFields() // a misspelt field would be silently dropped
	return &jsonInput{text: text, decoder: decoder}
}

func (j *jsonInput) Next() (*kgo.Record, error) {
	more := j.decoder.More() // also reads past leading white space
	if !j.begun && more {
		j.begun = true
		if start, _ := io.ReadAll(j.decoder.Buffered()); bytes.HasPrefix(bytes.TrimSpace(start), []byte("[")) {
			if _, err := j.decoder.Token(); err != nil {
				return nil, j.explain(err)
			}
			j.array = true
			more = j.decoder.More()
		}
	}
	j.text.reach(j.decoder.InputOffset())
	if j.array && !more {
		return nil, j.endOfArray()
	}
	j.read++
	var input inputJSON
	err := j.decoder.Decode(&input)
	// The decoder has no other sign for an input that ends between the items of an array.
	if j.array && err != nil && (errors.Is(err, io.EOF) || err.Error() == "unexpected end of JSON input") {
		return nil, errUnendedArray()
	}
	if errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	var record *kgo.Record
	if err == nil {
		record, err = input.record()
	}
	if err != nil {
		return nil, j.explain(err)
	}
	return record, nil
}

// endOfArray reads the closing bracket. It returns io.EOF if nothing follows, and another error otherwise.
func (j *jsonInput) endOfArray() error {
	if _, err := j.decoder.Token(); errors.Is(err, io.EOF) {
		return errUnendedArray()
	} else if err != nil {
		return j.explain(err)
	}
	_, err := j.decoder.Token()
	if err == nil {
		err = errors.New("unexpected data after the JSON array")
	}
	if errors.Is(err, io.EOF) {
		return io.EOF
	}
	return j.explain(err)
}

func errUnendedArray() error {
	return errors.New("the JSON array is not terminated: check whether the file is " +
		"truncated")
}

// explain adds the position to a decoding error, and removes Go type names from it.
func (j *jsonInput) explain(err error) error {
	var wrongType *json.UnmarshalTypeError
	switch {
	case errors.As(err, &wrongType) && wrongType.Field == "":
		err = fmt.Errorf("expected a JSON object, not %s", withArticle(wrongType.Value))
	case errors.As(err, &wrongType):
		err = fmt.Errorf("%q must not be %s", wrongType.Field, withArticle(wrongType.Value))
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("the JSON object is not terminated: check whether the file is truncated")
	case errors.Is(err, encoding.ErrInvalidUTF8), strings.Contains(err.Error(), `'\x00'`): // zero bytes, as in UTF-16
		err = errors.New("it is not UTF-8, which JSON requires: convert it with iconv, or encode binary data as base64")
	case strings.HasPrefix(err.Error(), "json: unknown field"):
		err = fmt.Errorf("%s: the fields are %s",
			strings.TrimPrefix(err.Error(), "json: "), strings.Join(inputFields(), ", "))
	}
	if j.array {
		return fmt.Errorf("record %d of the array: %w", j.read, err)
	}
	return fmt.Errorf("line %d: %w", j.text.line, err)
}

// withArticle prefixes a JSON type name with "a" or "an".
func withArticle(name string) string {
	if strings.HasPrefix(name, "array") || strings.HasPrefix(name, "object") {
		return "an " + name
	}
	return "a " + name
}

// numberedText is a reader that maps byte offsets to line numbers. It fails if a record exceeds maxInputLine.
type numberedText struct {
	in      io.Reader
	read    int64   // bytes read from in
	reached int64   // the byte offset last passed to reach
	line    int64   // the 1-based number of the line that contains the offset reached
	ends    []int64 // the byte offset after each line break that has been read but not yet reached
}

func (t *numberedText) Read(p []byte) (int, error) {
	if t.read-t.reached > maxInputLine {
		return 0, errors.New("a record is longer than " + inputLineSize)
	}
	n, err := t.in.Read(p)
	for i, b := range p[:n] {
		if b == '\n' {
			t.ends = append(t.ends, t.read+int64(i)+1)
		}
	}
	t.read += int64(n)
	return n, err
}

// reach advances to a byte offset, and updates the line number.
func (t *numberedText) reach(offset int64) {
	t.reached = offset
	for len(t.ends) > 0 && t.ends[0] <= offset {
		t.ends = t.ends[1:]
		t.line++
	}
}

// inputJSON is a record in the JSON input of `firn produce`. Fields that the broker assigns (offset, epoch, timestamp
// type) are allowed and ignored, because `firn consume` writes them. Topic applies if the command line names no topic.
type inputJSON struct {
	Topic         string            `json:"topic"`
	Partition     *int32            `json:"partition"`
	Offset        json.RawMessage   `json:"offset"`
	LeaderEpoch   json.RawMessage   `json:"leader_epoch"`
	Timestamp     json.RawMessage   `json:"timestamp"`
	TimestampType json.RawMessage   `json:"timestamp_type"`
	Control       bool              `json:"control"`
	Key           json.RawMessage   `json:"key"`
	KeyEncoding   string            `json:"key_encoding"`
	Value         json.RawMessage   `json:"value"` // required, but may be null
	ValueEncoding string            `json:"value_encoding"`
	Headers       []inputHeaderJSON `json:"headers"`
	Reason        json.RawMessage   `json:"reason"` // ignored; present in the dead letters of `firn export`
	KeySchema     *Schema           `json:"key_schema"`
	ValueSchema   *Schema           `json:"value_schema"`
}

type inputHeaderJSON struct {
	Key           json.RawMessage `json:"key"`
	KeyEncoding   string          `json:"key_encoding"`
	Value         json.RawMessage `json:"value"`
	ValueEncoding string          `json:"value_encoding"`
}

// inputFields returns the JSON field names of inputJSON.
func inputFields() []string {
	var names []string
	for field := range reflect.TypeFor[inputJSON]().Fields() {
		names = append(names, field.Tag.Get("json"))
	}
	return names
}

func (i *inputJSON) record() (*kgo.Record, error) {
	if i.Value == nil {
		return nil, errors.New(`"value" is missing: use null for a record without a value`)
	}
	if i.Control {
		return nil, errors.New("it is a control record, which only the cluster writes")
	}
	record := &kgo.Record{Topic: i.Topic, Partition: AnyPartition}
	if i.Partition != nil {
		record.Partition = *i.Partition
	}
	var err error
	if record.Timestamp, err = timestampOf(i.Timestamp); err != nil {
		return nil, err
	}
	if record.Key, err = contentOf(i.Key, i.KeyEncoding, i.KeySchema); err != nil {
		return nil, fmt.Errorf("key: %w", err)
	}
	if record.Value, err = contentOf(i.Value, i.ValueEncoding, i.ValueSchema); err != nil {
		return nil, fmt.Errorf("value: %w", err)
	}
	Schemas{KeySchema: i.KeySchema, ValueSchema: i.ValueSchema}.Attach(record)
	for _, header := range i.Headers {
		key, err := bytesOf(header.Key, header.KeyEncoding)
		if err != nil {
			return nil, fmt.Errorf("header key: %w", err)
		}
		value, err := bytesOf(header.Value, header.ValueEncoding)
		if err != nil {
			return nil, fmt.Errorf("header %s: %w", key, err)
		}
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	return record, nil
}

// isNull reports whether a field is missing or null.
func isNull(raw json.RawMessage) bool { return len(raw) == 0 || string(raw) == "null" }

// timestampOf parses a JSON timestamp: a number of Unix milliseconds, or a string that ParseMoment accepts. It returns
// the zero time if raw is missing or null.
func timestampOf(raw json.RawMessage) (time.Time, error) {
	if isNull(raw) {
		return time.Time{}, nil
	}
	if raw[0] == '"' {
		moment, err := ParseMoment(string(unquote(raw)))
		if err != nil {
			return time.Time{}, fmt.Errorf(`"timestamp": %w`, err)
		}
		return moment, nil
	}
	ms, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf(`"timestamp" is %s: use whole milliseconds, or text such as "2013-01-31T10:00:00Z"`,
			raw)
	}
	return time.UnixMilli(ms), nil
}

// bytesOf is the inverse of textOf. A value other than a string or null is returned as its raw JSON.
func bytesOf(raw json.RawMessage, encoding string) ([]byte, error) {
	if isNull(raw) {
		return nil, nil
	}
	if raw[0] != '"' {
		if encoding != "" {
			return nil, fmt.Errorf("a %s value must be a string", encoding)
		}
		return raw, nil
	}
	if half := jsonscan.UnpairedSurrogate(raw); half != "" {
		return nil, fmt.Errorf("%s is an unpaired surrogate, which is not valid text: encode the bytes as base64", half)
	}
	return decodedText(unquote(raw), encoding)
}

func decodedText(text []byte, encoding string) ([]byte, error) {
	switch encoding {
	case "":
		return text, nil
	case base64Encoding:
		data, err := base64.StdEncoding.AppendDecode([]byte{}, text)
		if err != nil {
			return nil, fmt.Errorf("%q is not base64: %w", text, err)
		}
		return data, nil
	}
	return nil, fmt.Errorf("unknown encoding %q: only base64 is supported", encoding)
}
