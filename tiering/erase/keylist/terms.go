package keylist

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
)

// maxTerms and maxTermBytes limit the fields and headers of a list, whose names the metadata stores too.
const maxTerms, maxTermBytes = 32, 256

// Choices are the user's decisions on an erasure by fields.
type Choices struct {
	EraseUndecodable bool `json:"erase_undecodable"` // whether doubtful records are erased
	// Unrelated has the paths of fields that schemas link to those of the erasure, but that have other ids.
	Unrelated [][]string `json:"unrelated,omitempty"`
}

// content says where a record has the values of a list. docs/internals/format.md describes its JSON.
type content struct {
	Names []string `json:"terms"`
	Choices
	Schemas *schema.Fixed `json:"schemas"`

	terms []term.Term
	lists func(string) bool // reports whether the list has a canonical value
	saved bool              // true if the list was decoded
	// former is true if release 0.8 has ordered the erasure. It then finishes by the rules of that release, because the
	// user has decided only on the records that those found doubtful.
	former bool
	// Whether a Matcher has met Kafka Connect's envelope, and a field with text or with a number.
	sawEnvelope, sawText, sawNumber atomic.Bool

	mu        sync.Mutex        // guards the fields below
	Spellings []schema.Spelling `json:"spellings"`
	Rows      rows              `json:"rows,omitempty"`
	AllRows   bool              `json:"all_rows,omitempty"`
	Kept      rows              `json:"kept_rows,omitempty"`
	Envelopes bool              `json:"envelopes,omitempty"`
	OnlyText  bool              `json:"only_text,omitempty"` // the fields had text in the topic, and no number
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

// ParseUnrelated returns Choices.Unrelated for the texts of fields, none of which may be among the terms.
func ParseUnrelated(fields, terms []string) (paths [][]string, _ error) {
	for _, field := range fields {
		t, err := term.ParseField(field)
		switch {
		case err != nil:
			return nil, err
		case len(fields) > maxTerms || len(field) > maxTermBytes:
			return nil, fmt.Errorf("an erasure takes up to %d unrelated fields of %d bytes", maxTerms, maxTermBytes)
		case slices.Contains(terms, t.String()) || slices.Contains(terms, term.FieldPrefix+field):
			return nil, fmt.Errorf("%s cannot be both a field of the erasure and unrelated to it", field)
		}
		paths = append(paths, t.Path)
	}
	return paths, nil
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
	c := l.content
	if c.mixed() || c.field().IsField() && c.equalsOnlyItself(value) {
		l.aliases = append(l.aliases, l.hash(value))
	}
	return l.hash(c.appendShared(nil, c.field().AppendCanonical(nil, value)))
}

// appendShared appends the form of a canonical value that the entries are hashes of.
func (c *content) appendShared(dst, canonical []byte) []byte {
	if c.former || !c.field().IsField() {
		return append(dst, canonical...)
	}
	return term.AppendShared(dst, canonical)
}

// equalsOnlyItself reports whether a text in a field must be among the aliases, besides having an entry.
func (c *content) equalsOnlyItself(text []byte) bool {
	if c.former {
		return term.HasFraction(text)
	}
	return term.EqualsOnlyItself(text)
}

// IsFormer reports whether a list of values follows the rules of release 0.8.
func (l *List) IsFormer() bool { return l.content.former }

// hasCanonical reports whether a list of values has an entry for a canonical value.
func (l *List) hasCanonical(value string) bool {
	_, found := l.search(l.hash(l.content.appendShared(nil, []byte(value))))
	return found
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
func (l *List) WithSchemas(ctx context.Context, source schema.Source, topic string, choices Choices) *List {
	next := *l
	next.content = &content{
		Names: l.content.Names, terms: l.content.terms, Choices: choices, lists: l.hasCanonical,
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
	s.Rivals, s.Written, s.Newest = false, false, false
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

func (c *content) rulesOut(path []string) bool {
	return slices.ContainsFunc(c.Unrelated, func(unrelated []string) bool { return slices.Equal(unrelated, path) })
}

func (l *List) decodeContent(data []byte, former bool) error {
	c := &content{saved: true, former: former, lists: l.hasCanonical}
	if err := json.Unmarshal(data, c); err != nil {
		return err
	}
	parsed, err := parseTerms(c.Names)
	if err != nil || c.Schemas == nil {
		return errors.New("its terms or schemas are invalid")
	}
	c.terms, l.content = parsed.terms, c
	return nil
}
