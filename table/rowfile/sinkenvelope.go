package rowfile

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/query/records"
)

// The parts of a record, as envelopes, Options.Columns and Options.Base64 name them.
const (
	keyField       = "key"
	valueField     = "value"
	headersField   = "headers"
	timestampField = "timestamp"
)

// envelope describes the object in which a sink wraps a record. A field may be nested, as in a.b, or empty if the sink
// has none.
type envelope struct {
	members                     []string   // all that it may have
	needs                       [][]string // all fields of one of these lists prove that it is one
	offset                      string
	timestamp, partition, topic string
	valueAlone                  bool   // by default, it has nothing but the value
	keyInBase64, valueInBase64  string // fields that are true if JSON has that part in Base64
}

// wrapped has the raw values of one envelope, by its members.
type wrapped struct {
	*envelope
	values [8][]byte
}

// scan reports whether text is an object with no other members than an envelope may have.
func (e *envelope) scan(text []byte) (w wrapped, ok bool) {
	text = bytes.TrimSpace(text)
	if w.envelope, ok = e, jsonscan.ByteAt(text, 0) == '{'; !ok {
		return w, false
	}
	jsonscan.Members(text, func(name, value []byte) {
		if at := slices.Index(e.members, string(name[1:len(name)-1])); at >= 0 {
			w.values[at] = value
		} else {
			ok = false
		}
	})
	return w, ok
}

// proves reports whether an envelope has fields that values do not have by chance.
func (w *wrapped) proves() bool {
	return slices.ContainsFunc(w.needs, func(fields []string) bool {
		return !slices.ContainsFunc(fields, func(field string) bool { return w.get(field) == nil })
	})
}

var errUnclearRows = errors.New("its rows may be envelopes, or values with a field named value: pass --sink-rows " +
	"envelopes or --sink-rows values")

// wraps reports whether the first rows of a file are envelopes. given is Options.SinkRows. Without it, one row must
// prove that they are, or that they are not.
func (e *envelope) wraps(rows []rawRow, given string) (_ bool, err error) {
	if given != "" {
		return given == Envelopes, nil
	}
	for _, raw := range rows {
		switch w, fits := e.scan(raw.text); {
		case !jsonscan.Valid(raw.text):
		case !fits || w.proves():
			return fits, nil
		case w.get(valueField) != nil:
			err = errUnclearRows
		}
	}
	return false, err
}

// get returns the raw value of a field, or nil.
func (w *wrapped) get(field string) []byte {
	outer, inner, nested := strings.Cut(field, ".")
	switch at := slices.Index(w.members, outer); {
	case at < 0:
		return nil
	case !nested:
		return w.values[at]
	case jsonscan.ByteAt(w.values[at], 0) == '{':
		return lookUp(w.values[at], []byte(inner))
	}
	return nil
}

// unwrap fills a record from an envelope, given the content of its key and value.
func (e *envelope) unwrap(text, key, value []byte, record *kgo.Record) (err error) {
	w, ok := e.scan(text)
	if !ok || w.get(valueField) == nil {
		return errors.New("it is not a record's envelope with a value, although the file has envelopes")
	}
	record.Key, record.Value, record.Topic = key, value, string(textOf(w.get(e.topic)))
	record.Offset = parseOffset(w.get(e.offset))
	if string(w.get(e.keyInBase64)) == "true" {
		record.Key, err = fromBase64(keyField, key)
	}
	if err == nil && string(w.get(e.valueInBase64)) == "true" {
		record.Value, err = fromBase64(valueField, value)
	}
	if stored, _, _ := strings.Cut(e.timestamp, "."); err == nil && w.get(stored) != nil {
		record.Timestamp, err = sinkTime(textOf(w.get(e.timestamp)))
	}
	if err != nil {
		return err
	}
	if text := w.get(e.partition); text != nil {
		partition, err := strconv.ParseUint(string(text), 10, 31)
		if err != nil {
			return fmt.Errorf("%.60s is not a partition", text)
		}
		record.Partition = int32(partition)
	}
	record.Headers, err = wrappedHeaders(w.get(headersField))
	return err
}

// wrappedHeaders parses a list of headers, or an object with their names.
func wrappedHeaders(text []byte) (headers []kgo.RecordHeader, err error) {
	switch jsonscan.ByteAt(text, 0) {
	case 0, 'n':
	case '{':
		if records.HasManyHeaders(text, 1) {
			return nil, records.ErrManyHeaders
		}
		jsonscan.Members(text, func(name, value []byte) {
			headers = append(headers, kgo.RecordHeader{Key: string(textOf(name)), Value: textOf(value)})
		})
	default:
		return sinkHeaders(text)
	}
	return headers, nil
}

// parseOffset returns -1 unless text is an offset.
func parseOffset(text []byte) int64 {
	offset, err := strconv.ParseUint(string(text), 10, 62)
	if err != nil {
		return -1
	}
	return int64(offset)
}

// sinkTime parses Unix milliseconds or RFC 3339. An empty text stands for a record without a timestamp.
func sinkTime(text []byte) (time.Time, error) {
	if len(text) == 0 {
		return time.UnixMilli(-1), nil
	}
	if ms, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		return time.UnixMilli(ms), nil
	}
	moment, err := time.Parse(time.RFC3339, string(text))
	if err != nil {
		return moment, fmt.Errorf("%.60q is not a timestamp", text)
	}
	return moment, nil
}

// fromBase64 decodes a part of a record. Null stays null.
func fromBase64(part string, text []byte) ([]byte, error) {
	if text == nil {
		return nil, nil
	}
	content, err := base64.StdEncoding.AppendDecode([]byte{}, text)
	if err != nil {
		return nil, fmt.Errorf("%.60q in its %s is not Base64: --base64 names the encoded parts, or none", text, part)
	}
	return content, nil
}

// decodeParts replaces the named parts of a record, which are in Base64, by their content.
func decodeParts(parts []string, record *kgo.Record) (err error) {
	if slices.Contains(parts, keyField) {
		record.Key, err = fromBase64(keyField, record.Key)
	}
	if err == nil && slices.Contains(parts, valueField) {
		record.Value, err = fromBase64(valueField, record.Value)
	}
	if slices.Contains(parts, headersField) {
		record.Headers = slices.Clone(record.Headers)
		for i := 0; i < len(record.Headers) && err == nil; i++ {
			record.Headers[i].Value, err = fromBase64(headersField, record.Headers[i].Value)
		}
	}
	return err
}
