package where

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
)

// step is a part of a path: a field of an object, or an item of a list.
type step struct {
	name   string
	inList bool
	index  int64
}

// path reads one place of the current record.
type path struct {
	// value returns Evaluator.missing if the place is absent or null.
	value func() ref.Val
	// The place in the key or value, or nil for other parts of the record.
	node *node
}

// node is a place in the JSON of a key or value. Only the places that are named have nodes.
type node struct {
	step
	parent   *node
	children []*node
	root     *document

	raw     []byte  // nil if absent; valid once the parent is scanned
	parsed  ref.Val // raw as a value, or nil
	scanned int64   // the number of the record for which the children were set
}

// document is the key or the value of the current record.
type document struct {
	node
	name, header string
	loaded       int64  // the number of the record that the fields below and raw belong to
	stored       []byte // nil if null
	framed       bool
	err          error // why it has no fields
	notJSON      error
}

// reader returns the path with the given steps. text is how the user wrote it.
func (e *Evaluator) reader(text string, steps []step) (path, error) {
	if steps[0].name != "record" {
		return e.jsonPath(text, &e.value, steps), nil
	}
	part := slices.Concat(steps[1:], []step{{}})[0].name
	switch {
	case part == "value":
		return e.jsonPath(text, &e.value, steps[2:]), nil
	case part == "key":
		return e.jsonPath(text, &e.key, steps[2:]), nil
	case part == "headers" && len(steps) == 3 && !steps[2].inList:
		return e.headerPath(text, steps[2].name), nil
	}
	read := map[string]func() ref.Val{
		"headers":   e.headers,
		"topic":     func() ref.Val { return types.String(cmp.Or(e.options.Topic, e.record.Topic)) },
		"partition": func() ref.Val { return types.Int(e.record.Partition) },
		"offset":    func() ref.Val { return types.Int(e.record.Offset) },
		"time": func() ref.Val {
			if e.record.Timestamp.UnixMilli() == -1 {
				return e.missing
			}
			return types.Timestamp{Time: e.record.Timestamp.UTC()}
		},
	}[part]
	if read == nil || len(steps) > 2 {
		return path{}, fmt.Errorf("there is no %s: use record.key, record.value, record.headers[\"NAME\"], record.time, "+
			"record.topic, record.partition or record.offset", text)
	}
	return path{value: read}, nil
}

// headerPath reads the last header with a name.
func (e *Evaluator) headerPath(text, name string) path {
	find := func() (value []byte, found bool) {
		e.spend(int64(len(e.record.Headers)), 0)
		for _, header := range slices.Backward(e.record.Headers) {
			if header.Key == name {
				return header.Value, true
			}
		}
		return nil, false
	}
	use := &usage{text: text}
	use.probe = func() {
		use.tried = true
		_, use.seen = find()
	}
	e.usages = append(e.usages, use)
	return path{value: func() ref.Val {
		if value, _ := find(); value != nil {
			return e.text(value)
		}
		return e.missing
	}}
}

func (e *Evaluator) headers() ref.Val {
	all := map[ref.Val]ref.Val{}
	for _, header := range e.record.Headers {
		if !e.spend(1, 2*valueBytes) {
			return e.missing
		}
		if all[types.String(header.Key)] = types.NullValue; header.Value != nil {
			all[types.String(header.Key)] = e.text(header.Value)
		}
	}
	return types.NewRefValMap(types.DefaultTypeAdapter, all)
}

func (e *Evaluator) jsonPath(text string, d *document, steps []step) path {
	n := &d.node
	for _, next := range steps {
		at := slices.IndexFunc(n.children, func(child *node) bool { return child.step == next })
		if at < 0 {
			at, n.children = len(n.children), append(n.children, &node{step: next, parent: n, root: d})
		}
		n = n.children[at]
	}
	if len(steps) > 0 && !slices.ContainsFunc(e.usages, func(use *usage) bool { return use.text == text }) {
		use := &usage{text: text, bare: text == steps[0].name}
		use.probe = func() { e.probe(use, n) }
		e.usages = append(e.usages, use)
	}
	return path{node: n, value: func() ref.Val { return e.valueAt(n) }}
}

func (e *Evaluator) valueAt(n *node) ref.Val {
	raw, d := e.find(n), n.root
	switch {
	case n.parent == nil && d.stored != nil && !d.framed && (d == &e.key || d.err != nil):
		if n.parsed == nil {
			n.parsed = e.text(d.stored)
		}
	case d.err != nil:
		return e.fail(d.err)
	case raw == nil || raw[0] == 'n':
		return e.missing
	case n.parsed == nil:
		n.parsed = e.parseJSON(raw)
	}
	return n.parsed
}

// find returns the JSON at a place of the current record, or nil.
func (e *Evaluator) find(n *node) []byte {
	if n.parent == nil {
		e.load(n.root)
	} else if e.find(n.parent); n.parent.scanned != e.number {
		e.scan(n.parent)
	}
	return n.raw
}

// scan finds all children of a node in one pass, and reports whether the node is valid JSON.
func (e *Evaluator) scan(n *node) (valid bool) {
	n.scanned = e.number
	for _, child := range n.children {
		child.raw, child.parsed = nil, nil
	}
	e.spend(int64(len(n.raw))/bytesPerStep, 0)
	switch jsonscan.ByteAt(n.raw, 0) {
	case '{':
		return len(n.raw) == jsonscan.Members(n.raw, func(quoted, value []byte) {
			name := jsonscan.Unquote(quoted)
			for _, child := range n.children {
				if !child.inList && child.name == string(name) {
					child.raw = value
				}
			}
		})
	case '[':
		var index int64
		return len(n.raw) == eachItem(n.raw, func(value []byte) {
			for _, child := range n.children {
				if child.inList && child.index == index {
					child.raw = value
				}
			}
			index++
		})
	}
	return jsonscan.SkipValue(n.raw, 0) == len(n.raw)
}

// undecodableError is the reason why a key or value has no fields.
type undecodableError struct{ error }

// load decodes the key or value of the current record, once.
func (e *Evaluator) load(d *document) {
	if d.loaded == e.number {
		return
	}
	d.loaded, d.stored, d.raw, d.parsed, d.err = e.number, e.record.Value, nil, nil, nil
	if d == &e.key {
		d.stored = e.record.Key
	}
	frame, framed := schema.Unframe(d.stored, schema.Header(e.record, d.header))
	if len(d.children) == 0 && (d == &e.key && e.options.StoredKeys || d == &e.value && e.options.StoredValues) {
		framed = false
	}
	text := d.stored
	if d.framed = framed || d == &e.key && e.options.NumericKeys; framed {
		text, d.err = e.decode(d.name, frame)
	}
	if d.raw = bytes.TrimSpace(text); e.scan(&d.node) || d.stored == nil {
		return
	}
	if d.raw = nil; d.err == nil {
		d.err = d.notJSON
	}
	e.scan(&d.node) // forgets the children that came before the error
}

func (e *Evaluator) decode(name string, frame schema.Frame) ([]byte, error) {
	frame.Typed = true
	decoded, err := e.options.Decode(e.record.Topic, frame)
	if other, found := frame.Instead(err); found {
		other.Typed = true
		decoded, err = e.options.Decode(e.record.Topic, other)
	}
	if err == nil {
		e.spend(0, int64(len(decoded.JSON)))
		return decoded.JSON, nil
	}
	if err = fmt.Errorf("the %s cannot be decoded: %w", name, err); EndsEvaluation(err) {
		e.fatal = cmp.Or(e.fatal, err)
	}
	reason, _, _ := strings.Cut(err.Error(), " near `") // jsonscan.Fault quotes the data
	reason, _, _ = strings.Cut(reason, ` near "`)
	return nil, undecodableError{errors.New(reason)}
}

// parseJSON converts valid JSON. Integers stay exact if they fit into 64 bits.
func (e *Evaluator) parseJSON(raw []byte) ref.Val {
	if !e.spend(1+int64(len(raw))/bytesPerStep, valueBytes) {
		return e.missing
	}
	switch raw[0] {
	case '"':
		return e.text(jsonscan.Unquote(raw))
	case 't', 'f':
		return types.Bool(raw[0] == 't')
	case 'n':
		return types.NullValue
	case '[':
		var items []ref.Val
		eachItem(raw, func(item []byte) {
			if e.fatal == nil {
				items = append(items, e.parseJSON(item))
			}
		})
		return types.NewRefValList(types.DefaultTypeAdapter, items)
	case '{':
		const mapBytes = 400 // the smallest Go map, and its wrapper
		e.spend(0, mapBytes)
		fields := map[ref.Val]ref.Val{}
		jsonscan.Members(raw, func(name, value []byte) {
			if e.spend(1, valueBytes) {
				fields[e.text(jsonscan.Unquote(name))] = e.parseJSON(value)
			}
		})
		return types.NewRefValMap(types.DefaultTypeAdapter, fields)
	}
	if !bytes.ContainsAny(raw, ".eE") {
		if n, err := strconv.ParseInt(string(raw), 10, 64); err == nil {
			return types.Int(n)
		}
		if n, err := strconv.ParseUint(string(raw), 10, 64); err == nil {
			return types.Uint(n)
		}
	}
	n, _ := strconv.ParseFloat(string(raw), 64) // beyond the range of a double, it is infinite
	return types.Double(n)
}

func (e *Evaluator) text(data []byte) ref.Val {
	if !e.spend(int64(len(data))/bytesPerStep, int64(len(data))) {
		return types.String("")
	}
	return types.String(data)
}

// eachItem is like jsonscan.Members, for an array.
func eachItem(text []byte, visit func(item []byte)) int {
	at := jsonscan.SkipSpace(text, 1)
	for more := jsonscan.ByteAt(text, at) != ']'; more; {
		end := jsonscan.SkipValue(text, at)
		if end == jsonscan.Invalid {
			return end
		}
		visit(text[at:end])
		at = jsonscan.SkipSpace(text, end)
		if more = jsonscan.ByteAt(text, at) == ','; more {
			at = jsonscan.SkipSpace(text, at+1)
		}
	}
	if jsonscan.ByteAt(text, at) != ']' {
		return jsonscan.Invalid
	}
	return at + 1
}

func (d *document) init(name, header string) {
	d.root, d.name, d.header = d, name, header
	d.notJSON = undecodableError{errors.New("the " + name + " is not JSON, and has no schema id")}
}
