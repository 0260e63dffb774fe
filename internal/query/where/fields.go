package where

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

// field is a path of --fields.
type field struct {
	path
	name string
}

// SetFields parses a list of paths, such as status,items[0].sku,record.headers["trace.id"].
func (e *Evaluator) SetFields(list string) error {
	if e.options.Limits != nil && len(list) > MaxLength {
		return fmt.Errorf("the list is too long: the limit is %d bytes", MaxLength)
	}
	part := regexp.MustCompile(`^(?:\.([^.,\[\]"'“”‘’]+)|\[(\d{1,9})\]|\["([^"]*)"\]|\['([^']*)'\])`)
	for more := true; more; {
		var steps []step
		list = "." + strings.TrimPrefix(strings.TrimSpace(list), ".")
		rest := list
		for found := part.FindStringSubmatch(rest); found != nil; found = part.FindStringSubmatch(rest) {
			index, err := strconv.ParseInt(found[2], 10, 64)
			steps = append(steps, step{strings.TrimSpace(found[1]) + found[3] + found[4], err == nil, index})
			rest = strings.TrimSpace(rest[len(found[0]):])
		}
		if len(steps) == 0 || rest != "" && rest[0] != ',' {
			return fmt.Errorf(`expected a path at %q: use a list such as status,items[0].sku,record.value["a.b"]`, list[1:])
		}
		name := strings.TrimSpace(list[1:strings.LastIndex(list, rest)])
		read, err := e.reader(name, steps)
		if err != nil {
			return err
		}
		e.fields = append(e.fields, field{read, name})
		list, more = strings.CutPrefix(rest, ",")
	}
	if e.options.Limits != nil && len(e.fields) > maxFields {
		return fmt.Errorf("the list is too long: the limit is %d fields", maxFields)
	}
	return nil
}

// Field is the value of a path in one record.
type Field struct {
	Kind Kind
	Text []byte // may alias the record
}

// Kind says how to read Field.Text.
type Kind byte

// The kinds of a Field.
const (
	Missing Kind = iota
	Null
	Text // a string, without quotes or escapes, or a time
	JSON // a number, a boolean, a list or an object
)

// Fields appends the chosen fields of a record, which Match has accepted. They are missing if it cannot be decoded.
func (e *Evaluator) Fields(dst []Field, record *kgo.Record) ([]Field, error) {
	e.begin(record)
	for _, f := range e.fields {
		dst = append(dst, e.fieldOf(f.path))
	}
	switch {
	case e.fatal != nil:
		return dst, e.stopped()
	case e.fault != nil:
		return dst, e.countFault()
	}
	return dst, nil
}

func (e *Evaluator) fieldOf(p path) Field {
	if p.node != nil && e.record.Attrs.IsControl() {
		return Field{}
	}
	// JSON is copied, so that numbers keep their digits. A key without a schema is text.
	if n := p.node; n != nil && e.find(n) != nil && (n != &e.key.node || e.key.framed) {
		raw := n.raw
		if n.root.marked {
			raw = schema.WithoutMarks(raw)
		}
		switch raw[0] {
		case 'n':
			return Field{Kind: Null}
		case '"':
			e.spend(0, int64(len(raw)))
			return Field{Text, jsonscan.Unquote(raw)}
		case '{', '[':
			var compact bytes.Buffer
			if e.spend(0, int64(len(raw))) {
				_ = json.Compact(&compact, raw) // it is valid
			}
			return Field{JSON, compact.Bytes()}
		}
		return Field{JSON, raw}
	}
	return plainField(p.value())
}

// plainField converts a part of a record that is not JSON.
func plainField(value ref.Val) Field {
	switch value := value.(type) {
	case types.String:
		return Field{Text, []byte(value)}
	case types.Int:
		return Field{JSON, strconv.AppendInt(nil, int64(value), 10)}
	case types.Timestamp:
		return Field{Text, value.AppendFormat(nil, records.TimeLayout)}
	case traits.Mapper:
		headers := map[string]any{}
		for names := value.Iterator(); names.HasNext() == types.True; {
			name := names.Next()
			headers[fmt.Sprint(name)] = nil
			if value.Get(name) != types.NullValue {
				headers[fmt.Sprint(name)] = value.Get(name).Value()
			}
		}
		return Field{JSON, appendJSON(nil, headers)}
	}
	return Field{}
}

func appendJSON(dst []byte, value any) []byte {
	buffer := bytes.NewBuffer(dst)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // strings cannot fail
	return bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
}

// JSONOutput prints the chosen fields as one JSON object per line. A missing field is null.
func (e *Evaluator) JSONOutput() records.Output {
	var row []Field
	var names [][]byte
	for _, f := range e.fields {
		names = append(names, append(appendJSON(nil, f.name), ':'))
	}
	return func(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) (_ []byte, err error) {
		row, err = e.Fields(row[:0], record)
		dst = append(dst, '{')
		for i, f := range row {
			switch dst = append(dst, names[i]...); f.Kind {
			case Text:
				dst = appendJSON(dst, string(f.Text))
			case JSON:
				dst = append(dst, f.Text...)
			case Missing, Null:
				dst = append(dst, "null"...)
			}
			dst = append(dst, ',')
		}
		return append(dst[:len(dst)-1], "}\n"...), err
	}
}

// CSVOutput prints the chosen fields like records.NewCSVOutput. A missing field is null.
func (e *Evaluator) CSVOutput(raw bool) records.Output {
	var row []Field
	var header []byte
	for _, f := range e.fields {
		if strings.ContainsAny(f.name, "\",\r\n=+-@") {
			header = records.AppendCSVText(header, []byte(f.name), raw)
		} else {
			header = append(header, f.name...)
		}
		header = append(header, ',')
	}
	header[len(header)-1] = '\n'
	return func(dst []byte, _ *kgo.FetchPartition, record *kgo.Record) (_ []byte, err error) {
		row, err = e.Fields(row[:0], record)
		dst, header = append(dst, header...), nil
		for _, f := range row {
			if f.Kind == Text || bytes.ContainsAny(f.Text, `",`) {
				dst = records.AppendCSVText(dst, f.Text, raw)
			} else {
				dst = append(dst, f.Text...)
			}
			dst = append(dst, ',')
		}
		return append(dst[:len(dst)-1], '\n'), err
	}
}
