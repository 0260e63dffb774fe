package exclude

import (
	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/typed"
)

// copier copies valid JSON without the excluded members.
type copier struct {
	*Fields
	in, out []byte
	removed int // the index of the path that last removed a member, or −1
}

// appendJSON appends a valid JSON value to dst, without the excluded members. removed is the index of a path that
// occurs in the value, or −1.
func (f *Fields) appendJSON(dst, value []byte, active []cursor) (_ []byte, removed int) {
	c := copier{Fields: f, in: value, out: dst, removed: -1}
	c.value(jsonscan.SkipSpace(value, 0), active)
	return c.out, c.removed
}

// value copies the value that starts at c.in[at], and returns its end.
func (c *copier) value(at int, active []cursor) (end int) {
	opening := c.in[at]
	if len(active) == 0 || opening != '{' && opening != '[' {
		end = jsonscan.SkipValue(c.in, at)
		c.out = append(c.out, c.in[at:end]...)
		return end
	}
	c.out = append(c.out, opening)
	for at = jsonscan.SkipSpace(c.in, at+1); c.in[at] != '}' && c.in[at] != ']'; {
		if opening == '{' {
			at = c.member(at, active)
		} else {
			at = c.value(at, active)
			c.out = append(c.out, ',')
		}
		if at = jsonscan.SkipSpace(c.in, at); c.in[at] == ',' {
			at = jsonscan.SkipSpace(c.in, at+1)
		}
	}
	c.out = columns.CloseList(c.out, c.in[at])
	return at + 1
}

// member copies or skips the member whose name starts at c.in[at], and returns its end.
func (c *copier) member(at int, active []cursor) (end int) {
	quoted := c.in[at:jsonscan.SkipString(c.in, at)]
	start := jsonscan.SkipSpace(c.in, jsonscan.SkipSpace(c.in, at+len(quoted))+1)
	next := step(active, jsonscan.Unquote(quoted), nil)
	if ends(next) {
		end, c.removed = jsonscan.SkipValue(c.in, start), next[0].path
		c.report(next, c.in[start:end])
		return end
	}
	c.out = append(append(c.out, quoted...), ':')
	end = c.value(start, next)
	c.out = append(c.out, ',')
	return end
}

// clear removes the excluded fields from t.Data[at]. The members of a struct become null.
func (f *Fields) clear(t *columns.Tree, at int, active []cursor) {
	d := t.Data[at]
	if d.Type == nil || len(active) == 0 {
		return
	}
	switch d.Type.Type {
	case columns.Struct:
		for i := range d.Type.Members {
			member, place := &d.Type.Members[i], int(d.Bits)+i
			// Protobuf fields that the schema does not define have no names, so any of them may be excluded.
			if member.Name == typed.UnknownFields || !f.keeps(t, place, step(active, []byte(member.Name), member.Aliases)) {
				t.Set(place, nil, 0)
			}
		}
	case columns.List:
		for element := t.First(at); element != 0; element = t.Next(element) {
			f.clear(t, element, active)
		}
	case columns.Map:
		entry := t.First(at)
		for t.Set(at, d.Type, 0); entry != 0; {
			following := t.Next(entry)
			if f.keeps(t, entry+1, step(active, t.Content(entry), nil)) {
				t.Link(at, entry)
			}
			entry = following
		}
	}
}

// keeps reports whether the member t.Data[at], which the cursors have entered, stays. If so, it removes the excluded
// fields within it.
func (f *Fields) keeps(t *columns.Tree, at int, cursors []cursor) bool {
	if !ends(cursors) {
		f.clear(t, at, cursors)
		return true
	}
	if f.Found != nil {
		f.report(cursors, t.AppendJSON(nil, at))
	}
	return false
}
