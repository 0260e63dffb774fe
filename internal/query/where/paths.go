package where

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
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
	unset   bool    // raw is the default of a Protobuf field
	scanned int64   // the number of the record for which the children were set
	record  bool    // the scan has found a marked name, so this is a record or message, not a map
}

// document is the key or the value of the current record.
type document struct {
	node
	name, header string
	loaded       int64  // the number of the record that the fields below and raw belong to
	stored       []byte // nil if null
	framed       bool
	marked       bool  // as in schema.Decoded
	unresolved   error // if not nil, why a field that it lacks may have a value after all
	err          error // why it has no fields
	notJSON      error
	connect      schema.ConnectDecoder
	payload      []byte // decoded, if it is in Kafka Connect's envelope and a field of the payload is named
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
		all[types.String(header.Key)] = types.NullValue
		if header.Value != nil {
			all[types.String(header.Key)] = e.text(header.Value)
		}
	}
	return types.NewRefValMap(types.DefaultTypeAdapter, all)
}

func (e *Evaluator) jsonPath(text string, d *document, steps []step) path {
	n := &d.node
	for _, next := range steps {
		n = n.child(next)
	}
	if len(steps) > 0 && !slices.ContainsFunc(e.usages, func(use *usage) bool { return use.text == text }) {
		use := &usage{text: text, bare: text == steps[0].name}
		use.probe = func() { e.probe(use, n) }
		e.usages = append(e.usages, use)
	}
	return path{node: n, value: func() ref.Val { return e.valueAt(n) }}
}

// child returns the node at a step from n, and adds it if it is new.
func (n *node) child(next step) *node {
	at := slices.IndexFunc(n.children, func(child *node) bool { return child.step == next })
	if at < 0 {
		at, n.children = len(n.children), append(n.children, &node{step: next, parent: n, root: n.root})
	}
	return n.children[at]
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
	case raw == nil && d.unresolved != nil && n.isAbsentField():
		return e.fail(d.unresolved)
	case raw == nil || raw[0] == 'n':
		return e.missing
	case n.parsed == nil:
		n.parsed = (&jsonParser{Evaluator: e, of: d, raw: raw}).value()
	}
	return n.parsed
}

// TookKeyAsText reports whether the last Match has read the whole key as text.
func (e *Evaluator) TookKeyAsText() bool {
	return e.key.loaded == e.number && !e.key.framed && e.key.parsed != nil
}

// isAbsentField reports whether a place is absent because a record lacks a field, rather than a map a key.
func (n *node) isAbsentField() bool {
	for n.raw == nil && n.parent != nil {
		n = n.parent
	}
	return n.record
}

// ifSet returns the path as has() tests it: by CEL's rules, a Protobuf field with its default is missing.
func (p path) ifSet(e *Evaluator) path {
	if p.node == nil {
		return p
	}
	return path{node: p.node, value: func() ref.Val {
		switch raw := e.find(p.node); {
		case raw != nil && p.node.unset:
			return e.missing
		case raw != nil && (raw[0] == '[' || raw[0] == '{'):
			return types.True // its content does not matter
		}
		return p.value()
	}}
}

// find returns the JSON at a place of the current record, or nil.
func (e *Evaluator) find(n *node) []byte {
	if n.parent == nil {
		e.load(n.root)
		return n.raw
	}
	e.find(n.parent)
	if n.parent.scanned != e.number {
		e.scan(n.parent)
	}
	return n.raw
}

// scan finds all children of a node in one pass, and reports whether the node is valid JSON.
func (e *Evaluator) scan(n *node) (valid bool) {
	n.scanned, n.record = e.number, false
	for _, child := range n.children {
		child.raw, child.parsed, child.unset = nil, nil, false
	}
	if !e.spend(int64(len(n.raw)*(1+len(n.children)/namesPerScan))/bytesPerStep, 0) {
		return false
	}
	switch jsonscan.ByteAt(n.raw, 0) {
	case '{':
		return len(n.raw) == jsonscan.Members(n.raw, func(quoted, value []byte) {
			mark, name, former := n.root.cutName(quoted)
			for n.record = n.record || mark != 0; ; name, former, _ = bytes.Cut(former, []byte{schema.FormerName}) {
				for _, child := range n.children {
					if !child.inList && child.name == string(name) {
						child.raw, child.unset = value, mark == schema.MarkUnset
					}
				}
				if len(former) == 0 {
					return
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

var errLongDuration = errors.New("a duration exceeds 292 years")

// unresolvedError is the reason why a record cannot be read as the newest schema would.
type unresolvedError struct {
	part  string
	cause error
}

func (e unresolvedError) Error() string {
	return fmt.Sprintf("the %s lacks a field that may have a default or another name, but the subject's newest schema "+
		"cannot be read: %v", e.part, e.cause)
}

// load decodes the key or value of the current record, once.
func (e *Evaluator) load(d *document) {
	if d.loaded == e.number {
		return
	}
	d.loaded, d.stored, d.raw, d.parsed, d.err = e.number, e.record.Value, nil, nil, nil
	d.marked, d.unresolved, d.payload = false, nil, nil
	if d == &e.key {
		d.stored = e.record.Key
	}
	frame, framed := schema.Unframe(d.stored, schema.Header(e.record, d.header))
	if len(d.children) == 0 && (d == &e.key && e.options.StoredKeys || d == &e.value && e.options.StoredValues) {
		framed = false
	}
	text := d.stored
	d.framed = framed || d == &e.key && e.options.NumericKeys
	if framed {
		text, d.err = e.decode(d, frame)
	}
	d.raw = bytes.TrimSpace(text)
	if !framed && e.openEnvelope(d) {
		return
	}
	if e.scan(&d.node) || d.stored == nil {
		return
	}
	d.raw = nil
	if d.err == nil {
		d.err = d.notJSON
	}
	e.scan(&d.node) // forgets the children that came before the error
}

func (e *Evaluator) decode(d *document, frame schema.Frame) ([]byte, error) {
	name, origin := d.name, schema.Origin{Topic: e.topic(), Key: d == &e.key}
	frame.Typed, frame.Origin = true, origin
	decoded, err := e.options.Decode(e.record.Topic, frame)
	if other, found := frame.Instead(err); found {
		other.Typed, other.Origin = true, origin
		decoded, err = e.options.Decode(e.record.Topic, other)
	}
	if err == nil {
		d.marked = decoded.Marked
		if decoded.Unresolved != nil {
			d.unresolved = undecodableError{unresolvedError{name, decoded.Unresolved}}
		}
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

// cutMark is schema.CutMark, if the document has marks.
func (d *document) cutMark(value []byte) (mark schema.Mark, content []byte) {
	if !d.marked {
		return 0, nil
	}
	return schema.CutMark(value)
}

// cutName splits the quoted name of a member. former is a list with the separator schema.FormerName.
func (d *document) cutName(quoted []byte) (mark schema.Mark, name, former []byte) {
	if mark, name = d.cutMark(quoted); mark == 0 {
		return 0, jsonscan.Unquote(quoted), nil
	}
	name, former, _ = bytes.Cut(name, []byte{schema.FormerName})
	return mark, name, former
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
