package keylist

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
)

// The rows of one of Debezium's change events.
const beforeField, afterField = "before", "after"

// Match is what a Matcher has found in a record. It is valid until the next one.
type Match struct {
	Erase bool
	// Doubt is why the record is neither clearly a match nor clearly none, or nil. It quotes no value. The user's choice
	// then decides Erase, unless it is schema.ErrNotFixed: the user has not seen such a record, and Erase is false.
	Doubt error
	// Undecodable is true if the Doubt is that the record's fields are unknown.
	Undecodable bool

	Terms     uint32 // a bit for each of List.Terms by which the record is erased
	HasTerm   bool   // whether the record has any value for one of the terms
	HasObject bool   // whether one of its fields is an object
	// Resembles is true if the record stays, although a table's row for it may show a listed value.
	Resembles bool
	// Similar is true if it stays although it has text that spells a listed number in another way.
	Similar bool
	// Shared is true for a change event that is erased only for its row in "before", and has another in "after".
	Shared bool
}

// Matcher matches records with a list of values. It is not safe for concurrent use.
type Matcher struct {
	// Found, if set, is called with the index of each entry, below List.Len, for which a record is erased.
	Found func(entry int)

	list    *List
	first   pass
	before  uint32       // a bit for each term that is within the old row of a change event
	after   *term.Reader // reads the new rows beside those
	visit   func(term.Value)
	writers map[schema.ID]*schema.Writer
	passes  map[writtenType][]pass // those that follow the first
	shared  []byte

	match   Match
	pass    *pass
	certain bool           // the record has a listed value without a doubt
	frame   schema.Frame   // of the current record
	written writtenType    // of the current record
	decoded schema.Decoded // of the current record
	failure error
}

// Matcher returns a new Matcher, or nil for a list of keys or offsets.
func (l *List) Matcher() *Matcher {
	c := l.content
	if c == nil {
		return nil
	}
	m := &Matcher{list: l, writers: map[schema.ID]*schema.Writer{}, passes: map[writtenType][]pass{}}
	var newRows []term.Term
	for i, t := range c.terms {
		m.first.add(i, t)
		if at := slices.Index(t.Path, beforeField); at >= 0 && at < len(t.Path)-1 {
			m.before |= 1 << i
			newRows = append(newRows, term.Term{Path: append(slices.Clone(t.Path[:at]), afterField)})
		}
	}
	m.visit, m.after = m.see, term.NewReader(newRows, m.decode)
	m.first.reader = c.newReader(m.first.terms, m.decode)
	return m
}

func (c *content) newReader(terms []term.Term, decode term.Decode) *term.Reader {
	reader := term.NewReader(terms, decode)
	reader.KeepsEnvelopes = c.former
	if !c.former {
		reader.Doubts = term.AllDoubts
	}
	return reader
}

func (m *Matcher) decode(frame schema.Frame) (_ schema.Decoded, err error) {
	c := m.list.content
	w, known := m.writers[frame.ID]
	if !known {
		if w, m.failure = c.Schemas.Writer(frame.ID); m.failure != nil {
			return schema.Decoded{}, m.failure
		}
	}
	if c.former {
		m.decoded, err = w.DecodeFormer(frame)
	} else {
		m.decoded, err = w.Decode(frame)
	}
	if err == nil {
		m.writers[frame.ID], m.frame, m.written = w, frame, writtenType{w, m.decoded.Message}
	}
	return m.decoded, err
}

// Match reads a record. It fails only before the list was encoded: with the errors of schema.Fixed, or ErrReusedName.
func (m *Matcher) Match(value []byte, headers iter.Seq2[[]byte, []byte]) (*Match, error) {
	c, match := m.list.content, &m.match
	*match = Match{}
	m.pass, m.certain, m.written, m.failure = &m.first, false, writtenType{}, nil
	if len(value) == 0 {
		value = nil
	}
	result, err := m.first.reader.Read(nil, value, headers, m.visit)
	if err = cmp.Or(m.failure, err); err != nil {
		return nil, err
	}
	m.note(result)
	if m.written.writer != nil {
		if err := m.readAgain(); err != nil {
			return nil, err
		}
	}
	switch {
	case m.certain:
		match.Erase, match.Doubt = true, nil
	case match.Doubt != nil:
		match.Erase = c.EraseUndecodable
	case result.Undecodable != nil:
		match.Doubt, match.Undecodable = result.Undecodable, true
		match.Erase = c.EraseUndecodable && !errors.Is(result.Undecodable, schema.ErrNotFixed)
	}
	match.Resembles, match.Similar = match.Resembles && !match.Erase, match.Similar && !match.Erase
	if match.Terms != 0 && match.Terms&^m.before == 0 && !c.saved {
		match.Shared, err = m.hasNewRow(value, headers)
	}
	return match, err
}

// note takes from the first pass what the record's fields hold.
func (m *Matcher) note(result *term.Result) {
	var traits term.Traits
	for i := range result.Traits {
		traits |= result.Traits[i] | result.Kinds[i]
	}
	m.match.HasObject = traits&term.Object != 0
	set := func(flag *atomic.Bool, holds bool) {
		if holds && !flag.Load() { // all Matchers share it, so write it only once
			flag.Store(true)
		}
	}
	c := m.list.content
	set(&c.sawEnvelope, result.InEnvelope)
	set(&c.sawText, traits&term.Text != 0)
	set(&c.sawNumber, traits&term.Number != 0)
}

// readAgain runs the passes that the current record's schema needs.
func (m *Matcher) readAgain() (err error) {
	passes, known := m.passes[m.written]
	if !known {
		if passes, err = m.list.content.passesFor(m.written); err != nil {
			return err
		}
		m.passes[m.written] = passes
	}
	for i := range passes {
		m.pass = &passes[i]
		decoded := m.decoded
		if view := m.pass.view; view != nil {
			if m.certain {
				continue
			}
			if decoded, err = view.Decode(m.frame); term.Inconclusive(err) {
				return err
			}
		}
		m.pass.reader.ReadDecoded(decoded, m.visit) // what a view cannot decode has no values, as for a filter
	}
	return nil
}

func (m *Matcher) see(v term.Value) {
	l, match, asked := m.list, &m.match, m.pass.asked[v.Term]
	isOwn := v.Doubt == 0 && m.pass.view == nil && !m.pass.unrelated
	match.HasTerm = match.HasTerm || isOwn
	if !l.content.terms[asked].IsField() && l.content.mixed() {
		if !l.HasAlias(v.Bytes) {
			return
		}
		v.Bytes = l.content.field().AppendCanonical(nil, v.Bytes)
	}
	entry, like := l.lookUp(v, &m.shared)
	if like == unlisted {
		return
	}
	// A table has its own rule for Protobuf's defaults, which may be in every record.
	match.Resembles = match.Resembles || v.Doubt&term.AsDefault == 0
	// Within a wrapper, text may stand for a number, as in {"$numberDouble":"7.0"}.
	if like == similar && v.Doubt == 0 || m.pass.unrelated {
		match.Similar = match.Similar || !m.pass.unrelated
		return
	}
	match.HasTerm, m.certain = true, m.certain || isOwn
	if !m.certain && match.Doubt == nil {
		match.Doubt = m.pass.explain(v)
	}
	if isOwn || l.content.EraseUndecodable {
		match.Terms |= 1 << asked
		if m.Found != nil {
			m.Found(entry)
		}
	}
}

// hasNewRow reports whether a record has a row in "after", which Debezium's connector for MongoDB writes as text.
func (m *Matcher) hasNewRow(value []byte, headers iter.Seq2[[]byte, []byte]) (bool, error) {
	result, err := m.after.Read(nil, value, headers, func(term.Value) {})
	if err != nil {
		return false, err
	}
	for i := range result.Traits {
		if (result.Traits[i]|result.Kinds[i])&(term.Object|term.Text) != 0 {
			return true, nil
		}
	}
	return false, nil
}

// likeness is how a value compares with the lines of a list.
type likeness byte

const (
	unlisted likeness = iota
	similar           // text that spells a listed number or duration in another way, as "7.0" does 7
	listed
)

// lookUp finds the entry of a value. scratch is a buffer that it may reuse.
func (l *List) lookUp(v term.Value, scratch *[]byte) (entry int, _ likeness) {
	*scratch = l.content.appendShared(append((*scratch)[:0], l.salt[:]...), v.Bytes)
	entry, found := l.search(hashSalted(*scratch))
	switch {
	case !found:
		return 0, unlisted
	case v.Text != nil && l.content.equalsOnlyItself(v.Text) && !l.HasAlias(v.Text):
		return entry, similar
	}
	return entry, listed
}

// JudgeCell says whether a table's row is erased for a value that it shows, or is kept in doubt. hasDecimals says
// whether the table may have stored a decimal as text.
func (l *List) JudgeCell(v term.Value, hasDecimals bool) (erase, doubtful bool) {
	c := l.content
	var scratch []byte
	mayBeDecimal := hasDecimals && !c.former && !c.OnlyText && bytes.Contains(v.Text, []byte("."))
	switch _, like := l.lookUp(v, &scratch); {
	case like == unlisted, like == similar && v.Doubt == 0 && !mayBeDecimal:
		return false, false
	case like == listed && v.Doubt == 0 && len(c.Unrelated) == 0: // an unrelated field may share the column
		return true, false
	}
	return c.EraseUndecodable, !c.EraseUndecodable
}
