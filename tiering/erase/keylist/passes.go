package keylist

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
)

// A record is first read by the names that the user has given. One with a schema may need further passes: by the names
// that its version has for the fields, and as a filter reads it with the newest version. Suppose that version 1 has
// the field id, and version 2 renames it to customer and adds shop with a default. In an erasure by customer and shop,
// a record of version 1 is read again for id, which is a match, and then for the default of shop, which is only a
// doubt.

// ErrReusedName means that a field's name does not show which field is meant.
var ErrReusedName = errors.New("a name may stand for different fields")

// writtenType is a record type in one version of a schema.
type writtenType struct {
	writer  *schema.Writer
	message string
}

// pass is one reading of a record.
type pass struct {
	reader *term.Reader
	terms  []term.Term
	asked  []int // for each of terms, the position among the list's terms of the one that it stands for

	view      *schema.View // set if it reads the record with the newest schema
	unrelated bool         // it reads fields that the user has ruled out
}

func (p *pass) add(asked int, t term.Term) {
	p.asked, p.terms = append(p.asked, asked), append(p.terms, t)
}

// explain returns the doubt about a listed value.
func (p *pass) explain(v term.Value) error {
	if p.view != nil && v.Doubt == 0 {
		return fmt.Errorf("%s has a listed value only as the newest schema reads it, such as by a default",
			p.terms[v.Term].Field())
	}
	return errors.New(v.Explain(p.terms[v.Term]))
}

// passesFor returns the further passes for the records of a type.
func (c *content) passesFor(written writtenType) (passes []pass, err error) {
	renamed, unrelated, viewed := pass{}, pass{unrelated: true}, pass{}
	if !c.former {
		if viewed.view, err = written.writer.View(); err != nil {
			return nil, err
		}
	}
	for i, asked := range c.terms {
		spellings, err := c.spellingsOf(written, asked)
		if err != nil {
			return nil, err
		}
		isRuledOut := slices.ContainsFunc(spellings, func(s schema.Spelling) bool { return s.Written && c.rulesOut(s.Path) })
		for _, s := range spellings {
			other := term.Term{Path: s.Path}
			switch {
			case !s.Written || c.asksFor(s.Path):
			case c.rulesOut(s.Path):
				unrelated.add(i, other)
			default:
				renamed.add(i, other)
			}
			if s.Newest && !isRuledOut && !c.rulesOut(s.Path) && c.changes(viewed.view, s.Path) {
				viewed.add(i, other)
			}
		}
	}
	for _, p := range []pass{renamed, unrelated, viewed} {
		if len(p.terms) > 0 {
			p.reader = c.newReader(p.terms, nil)
			passes = append(passes, p)
		}
	}
	return passes, nil
}

// changes reports whether a view, which may be nil, can give a field a listed value that was not written.
func (c *content) changes(view *schema.View, path []string) bool {
	if view == nil {
		return false
	}
	probe := view.Probe(path)
	return !probe.AsWritten || slices.ContainsFunc(probe.Implied, c.lists)
}

// spellingsOf returns and notes the names that a field has had. Until the list is saved, it fails if the user must
// decide on one.
func (c *content) spellingsOf(written writtenType, asked term.Term) ([]schema.Spelling, error) {
	if !asked.IsField() {
		return nil, nil
	}
	spellings, err := written.writer.Spellings(written.message, asked.Path)
	for _, s := range spellings {
		other := term.Term{Path: s.Path}.Field()
		switch {
		case c.saved || c.asksFor(s.Path):
		case s.Rivals:
			return nil, fmt.Errorf("%w: %s is also a name of the field %s. Name only that field, or both", ErrReusedName,
				asked.Field(), other)
		case s.Foreign && !c.rulesOut(s.Path):
			link := "is linked to the name %s, which another record type has too"
			if written.writer.IsProtobuf() {
				link = "has the Protobuf number of the field %s in another version"
			}
			return nil, fmt.Errorf("%w: %s %s. Add --field %s if that has the same ids, or else --unrelated-field %[4]s",
				ErrReusedName, asked.Field(), fmt.Sprintf(link, other), other)
		}
		if !c.rulesOut(s.Path) {
			c.note(s)
		}
	}
	return spellings, err
}

// ReadSubject saves the schemas of a topic without records, and the names that they have for the fields. The topic's
// table needs both. Its errors are those of Matcher.Match.
func (l *List) ReadSubject() error {
	if !l.content.field().IsField() {
		return nil
	}
	writer, message, err := l.content.Schemas.Latest()
	if writer != nil {
		_, err = l.content.passesFor(writtenType{writer, message})
	}
	return err
}
