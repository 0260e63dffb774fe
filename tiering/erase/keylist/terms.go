package keylist

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
)

// maxTerms and maxTermBytes limit the fields and headers of a list, whose names the metadata stores too.
const maxTerms, maxTermBytes = 32, 256

// ErrReusedName means that a field's name does not show which field is meant.
var ErrReusedName = errors.New("a name has stood for different fields")

// content says where a record has the values of a list. docs/internals/format.md describes its JSON.
type content struct {
	Names            []string      `json:"terms"`
	EraseUndecodable bool          `json:"erase_undecodable"`
	Schemas          *schema.Fixed `json:"schemas"`

	terms []term.Term
	saved bool // true if the list was decoded

	mu        sync.Mutex        // guards the fields below
	Spellings []schema.Spelling `json:"spellings"`
	Rows      []row             `json:"rows,omitempty"`
	AllRows   bool              `json:"all_rows,omitempty"`
	overflow  bool              // true if Rows lacks a record
}

// parseTerms returns the terms with the given names, sorted and distinct.
func parseTerms(names []string) (*content, error) {
	c := &content{}
	for _, name := range names {
		t, err := term.Parse(name)
		if err == nil && (t.String() == term.Key || len(name) > maxTermBytes) {
			err = fmt.Errorf("name a field or a header with at most %d bytes", maxTermBytes)
		}
		if err != nil {
			return nil, err
		}
		c.terms = append(c.terms, t)
	}
	slices.SortFunc(c.terms, func(a, b term.Term) int { return strings.Compare(a.String(), b.String()) })
	c.terms = slices.CompactFunc(c.terms, func(a, b term.Term) bool { return a.String() == b.String() })
	if len(c.terms) == 0 || len(c.terms) > maxTerms {
		return nil, fmt.Errorf("an erasure takes 1 to %d fields and headers", maxTerms)
	}
	for _, t := range c.terms {
		c.Names = append(c.Names, t.String())
	}
	return c, nil
}

// field returns one of the fields, or the zero Term if all terms are headers. Its canonical form is that of the
// entries.
func (c *content) field() term.Term {
	if last := c.terms[len(c.terms)-1]; last.IsField() {
		return last
	}
	return term.Term{}
}

// mixed reports whether there are both fields and headers. The aliases then have the values as headers have them.
func (c *content) mixed() bool { return c.field().IsField() && !c.terms[0].IsField() }

// ReadValues is like Reread, for the values of terms such as value:customer.id and header:tenant. An empty salt stands
// for a new one. The list needs WithSchemas before it can match records.
func ReadValues(in io.Reader, format Format, terms []string, salt string) (*List, Proof, error) {
	c, err := parseTerms(terms)
	switch {
	case err != nil:
		return nil, Proof{}, err
	case format == Offsets || format != Text && c.field().IsField():
		return nil, Proof{}, errors.New("the values of fields must be text, and those of headers cannot be offsets")
	case salt == "":
		salt = newSalt(format)
	}
	list := &List{content: c}
	_, proof, err := read(list, in, format, nil, salt)
	if err != nil {
		return nil, Proof{}, errors.New(list.reword(err.Error()))
	}
	return list, proof, nil
}

// reword adapts a message about keys to a list of values.
func (l *List) reword(text string) string {
	if l.content == nil {
		return text
	}
	return strings.NewReplacer("keys or offsets", "values", "key or offset", "value", "key", "value").Replace(text)
}

// addValue returns the entry of a value in the file.
func (l *List) addValue(value []byte) entry {
	if l.content.mixed() || l.content.field().IsField() && term.HasFraction(value) {
		l.aliases = append(l.aliases, l.hash(value))
	}
	return l.hash(l.content.field().AppendCanonical(nil, value))
}

// Terms returns the names of the fields and headers whose values the list has, or nil for keys and offsets.
func (l *List) Terms() []string {
	if l.content == nil {
		return nil
	}
	return l.content.Names
}

// ByKey reports whether the list has keys.
func (l *List) ByKey() bool { return !l.byOffset && l.content == nil }

// WithSchemas returns a copy of a list of values for one topic. Its Matchers read schemas from source, and Encode saves
// those that they have needed.
func (l *List) WithSchemas(ctx context.Context, source schema.Source, topic string, eraseUndecodable bool) *List {
	next := *l
	next.content = &content{
		Names: l.content.Names, terms: l.content.terms, EraseUndecodable: eraseUndecodable,
		Schemas: schema.NewFixed(ctx, source, topic),
	}
	for _, t := range l.content.terms {
		if t.IsField() {
			next.content.Spellings = append(next.content.Spellings, schema.Spelling{Path: t.Path})
		}
	}
	return &next
}

// Spellings returns the paths that the list's fields have in any version of the schemas that its Matchers have met.
func (l *List) Spellings() []schema.Spelling {
	l.content.mu.Lock()
	defer l.content.mu.Unlock()
	return slices.Clone(l.content.Spellings)
}

// note adds a spelling to c.Spellings.
func (c *content) note(s schema.Spelling) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.Rivals, s.Written = false, false
	if slices.Equal(s.Tagged, s.Path) {
		s.Tagged = nil
	}
	at := slices.IndexFunc(c.Spellings, func(known schema.Spelling) bool {
		return slices.Equal(known.Path, s.Path) && slices.Equal(known.Tagged, s.Tagged)
	})
	if at < 0 {
		c.Spellings = append(c.Spellings, s)
		return
	}
	known := &c.Spellings[at]
	known.Unset, known.Packed = cmp.Or(known.Unset, s.Unset), known.Packed || s.Packed
}

func (c *content) asksFor(path []string) bool {
	return slices.ContainsFunc(c.terms, func(t term.Term) bool { return slices.Equal(t.Path, path) })
}

func decodeContent(data []byte) (*content, error) {
	c := &content{saved: true}
	if err := json.Unmarshal(data, c); err != nil {
		return nil, err
	}
	parsed, err := parseTerms(c.Names)
	if err != nil || c.Schemas == nil {
		return nil, errors.New("its terms or schemas are invalid")
	}
	c.terms = parsed.terms
	return c, nil
}

// HasValue reports whether the list has the value of a field.
func (l *List) HasValue(v term.Value) bool {
	_, found := l.findValue(v)
	return found
}

func (l *List) findValue(v term.Value) (entry int, found bool) {
	entry, found = l.search(l.hash(v.Bytes))
	return entry, found && (v.Exact == nil || l.HasAlias(v.Exact))
}

// Match is what a Matcher has found in a record. It is valid until the next one.
type Match struct {
	Erase   bool
	Entries []int // the indexes of the entries that match, each below List.Len
	HasTerm bool  // whether the record has any value for one of the terms
	// Undecodable is why the fields of a record without a matching header are unknown, or nil. It quotes no value. If it
	// is schema.ErrNotFixed, the user has not decided on the record, and Erase is false.
	Undecodable error
}

// Matcher matches records with a list of values. It is not safe for concurrent use.
type Matcher struct {
	list    *List
	reader  *term.Reader
	writers map[schema.ID]*schema.Writer
	renamed map[writtenType]*term.Reader // reads the other names that a type has for the fields; nil if it has none

	match   Match
	written writtenType    // of the current record
	decoded schema.Decoded // of the current record
	failure error
}

type writtenType struct {
	writer  *schema.Writer
	message string
}

// Matcher returns a new Matcher, or nil for a list of keys or offsets.
func (l *List) Matcher() *Matcher {
	if l.content == nil {
		return nil
	}
	m := &Matcher{list: l, writers: map[schema.ID]*schema.Writer{}, renamed: map[writtenType]*term.Reader{}}
	m.reader = term.NewReader(l.content.terms, m.decode)
	return m
}

func (m *Matcher) decode(frame schema.Frame) (_ schema.Decoded, err error) {
	w, known := m.writers[frame.ID]
	if !known {
		if w, m.failure = m.list.content.Schemas.Writer(frame.ID); m.failure != nil {
			return schema.Decoded{}, m.failure
		}
	}
	if m.decoded, err = w.Decode(frame); err == nil {
		m.writers[frame.ID], m.written = w, writtenType{w, m.decoded.Message}
	}
	return m.decoded, err
}

// Match reads a record. It fails only before the list was encoded: with the errors of schema.Fixed, or ErrReusedName.
func (m *Matcher) Match(value []byte, headers iter.Seq2[[]byte, []byte]) (*Match, error) {
	c := m.list.content
	m.match, m.written, m.failure = Match{Entries: m.match.Entries[:0]}, writtenType{}, nil
	if len(value) == 0 {
		value = nil
	}
	result, err := m.reader.Read(nil, value, headers)
	if err = cmp.Or(m.failure, err); err != nil {
		return nil, err
	}
	for _, v := range result.Values {
		m.see(v, c.terms[v.Term].IsField())
	}
	if m.written.writer != nil {
		if err := m.readRenamed(); err != nil {
			return nil, err
		}
	}
	if m.match.Erase = len(m.match.Entries) > 0; !m.match.Erase && result.Undecodable != nil {
		m.match.Undecodable = result.Undecodable
		m.match.Erase = c.EraseUndecodable && !errors.Is(result.Undecodable, schema.ErrNotFixed)
	}
	return &m.match, nil
}

func (m *Matcher) see(v term.Value, isField bool) {
	l := m.list
	m.match.HasTerm = true
	if !isField && l.content.mixed() {
		if !l.HasAlias(v.Bytes) {
			return
		}
		v.Bytes = l.content.field().AppendCanonical(nil, v.Bytes)
	}
	if at, found := l.findValue(v); found {
		m.match.Entries = append(m.match.Entries, at)
	}
}

func (m *Matcher) readRenamed() error {
	reader, known := m.renamed[m.written]
	if !known {
		others, err := m.otherNames()
		if err != nil {
			return err
		}
		if len(others) > 0 {
			reader = term.NewReader(others, nil)
		}
		m.renamed[m.written] = reader
	}
	if reader == nil {
		return nil
	}
	result, err := reader.Read(nil, m.decoded.JSON, nil)
	if err != nil {
		return err
	}
	for _, v := range result.Values {
		m.see(v, true)
	}
	return nil
}

// otherNames returns the paths that the current record's type has for the fields, except those asked for.
func (m *Matcher) otherNames() (others []term.Term, _ error) {
	c := m.list.content
	for _, asked := range c.terms {
		if !asked.IsField() {
			continue
		}
		spellings, err := m.written.writer.Spellings(m.written.message, asked.Path)
		if err != nil {
			return nil, err
		}
		for _, s := range spellings {
			other := term.Term{Path: s.Path}
			c.note(s)
			switch {
			case c.asksFor(s.Path):
			case s.Rivals && !c.saved:
				return nil, fmt.Errorf("%w: %s is also a name of the field %s. Name only that field, or both", ErrReusedName,
					asked.Field(), other.Field())
			case s.Foreign && !c.saved:
				return nil, fmt.Errorf("%w: %s is linked to the name %s, which another record type has too, or whose "+
					"Protobuf number was reused. Name both if they have the same ids, or else erase by key, header or offset",
					ErrReusedName, asked.Field(), other.Field())
			case s.Written:
				others = append(others, other)
			}
		}
	}
	return others, nil
}
