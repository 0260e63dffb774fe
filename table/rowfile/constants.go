package rowfile

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

// Constant is a field that all rows of a file have, because the file is in a directory such as country=NO.
type Constant struct {
	Name string
	Text []byte // the field's value; nil means null
	Type Type
}

const (
	// nullDirectory is the value that stands for null in a Hive-style name=value directory.
	nullDirectory = "__HIVE_DEFAULT_PARTITION__"
	// nullWord, as the value in a name=value directory, means null to some versions of DuckDB, but is ordinary text to
	// other writers.
	nullWord = "NULL"
)

// DirectoryFields returns, for each file, the fields given by the name=value directories in its path, as Hive, Spark
// and DuckDB read them. A field has the same type in all files: the one in types, or else the one that fits all its
// values.
func DirectoryFields(files []string, types map[string]Type) [][]Constant {
	all, seen := make([][]Constant, len(files)), map[string]Type{}
	for i, file := range files {
		for directory := range strings.SplitSeq(filepath.ToSlash(filepath.Dir(file)), "/") {
			name, text, found := strings.Cut(directory, "=")
			if !found || name == "" || !utf8.ValidString(directory) {
				continue
			}
			c := Constant{Name: unescapePath(name)}
			if text != nullDirectory {
				c.Text = append([]byte{}, unescapePath(text)...)
			}
			if c.Text != nil && text != nullWord {
				kind := typeOfText(c.Text)
				if seen[c.Name] = cmp.Or(seen[c.Name], kind); seen[c.Name] != kind {
					seen[c.Name] = Text
				}
			}
			all[i] = append(slices.DeleteFunc(all[i], func(outer Constant) bool { return outer.Name == c.Name }), c)
		}
	}
	for _, constants := range all {
		for i, c := range constants {
			var given Type
			for name, kind := range types {
				if strings.EqualFold(name, c.Name) {
					given = kind
				}
			}
			constants[i].Type = cmp.Or(types[c.Name], given, types[""], seen[c.Name])
		}
	}
	return all
}

// unescapePath decodes percent escapes such as %2F. As in Hive, a % that starts no valid escape is kept.
func unescapePath(name string) string {
	parts := strings.Split(name, "%")
	plain := []byte(parts[0])
	for _, part := range parts[1:] {
		if code, _ := hex.DecodeString(part[:min(len(part), 2)]); len(code) == 1 {
			plain = append(append(plain, code[0]), part[2:]...)
		} else {
			plain = append(append(plain, '%'), part...)
		}
	}
	if !utf8.Valid(plain) {
		return name
	}
	return string(plain)
}

func typeOfText(text []byte) Type {
	switch {
	case isNumber(text):
		return Number
	case booleanOf(text) != "":
		return Boolean
	}
	return Text
}

// hasConstant reports whether one of o.Constants has the given name, ignoring case.
func (o *Options) hasConstant(name string) bool {
	return slices.ContainsFunc(o.Constants, func(c Constant) bool { return strings.EqualFold(c.Name, name) })
}

// constant is a Constant with its JSON encoding precomputed for adding it to rows.
type constant struct {
	Constant
	quoted, value []byte // name and value as JSON
	fields        []int  // indexes of the Options.Fields that select it
	lost          doubt
}

func (r *Reader) prepareConstants() {
	r.constants = make([]constant, len(r.options.Constants))
	for i, given := range r.options.Constants {
		c := &r.constants[i]
		switch {
		case string(given.Text) != nullWord:
		case given.Type == Number || given.Type == Boolean:
			given.Text = nil
		default:
			r.note(fmt.Sprintf("the directory %s=%s is read as the text %[2]q; if it means null, rename it to %[1]s=%[3]s",
				given.Name, nullWord, nullDirectory))
		}
		c.Constant = given
		c.quoted, c.value = columns.AppendString(nil, []byte(given.Name)), columns.AppendString(nil, given.Text)
		switch {
		case c.Text == nil:
			c.value = []byte("null")
		case c.Type == Number && isNumber(c.Text):
			c.value = c.Text
		case c.Type == Boolean && booleanOf(c.Text) != "":
			c.value = []byte(booleanOf(c.Text))
		}
		for field, name := range r.options.Fields {
			if strings.EqualFold(name, c.Name) {
				c.fields = append(c.fields, field)
			}
		}
		c.lost.column = c.Name
		c.lost.reason = fmt.Sprintf("a row that is not an object, or has its own value for %q, does not get the "+
			"directory's value; --no-directory-fields ignores directories", c.Name)
	}
}

// addConstants appends the fields from directory names to a decoded row, if it is a JSON object. A field that the row
// already has keeps its value.
func (r *Reader) addConstants(p *Piece, row *Row) {
	isObject, start := jsonscan.ByteAt(row.Value, 0) == '{', len(p.decoded)
	if isObject {
		p.decoded = append(p.decoded, bytes.TrimSpace(row.Value[:len(row.Value)-1])...)
	}
	for i := range r.constants {
		c := &r.constants[i]
		if own := c.ownValue(row.Value, isObject); own != nil || !isObject {
			if !isObject || !bytes.Equal(textOf(own), c.Text) && !bytes.Equal(own, c.value) {
				r.count(p, &c.lost, 1, func() string { return fmt.Sprintf("%s %d", r.Unit(), row.Number) })
			}
			continue
		}
		if len(p.decoded) > start+1 {
			p.decoded = append(p.decoded, ',')
		}
		p.decoded = append(append(append(p.decoded, c.quoted...), ':'), c.value...)
		for _, field := range c.fields {
			if row.Fields[field] == nil {
				row.Fields[field] = c.Text
			}
		}
	}
	if isObject {
		p.decoded = append(p.decoded, '}')
		row.Value = p.decoded[start:]
	}
}

// ownValue returns the member of a row that has the constant's name, or nil.
func (c *constant) ownValue(row []byte, isObject bool) (found []byte) {
	if !isObject || !bytes.Contains(row, c.quoted) && bytes.IndexByte(row, '\\') < 0 {
		return nil
	}
	jsonscan.Members(row, func(name, value []byte) {
		if string(textOf(name)) == c.Name {
			found = value
		}
	})
	return found
}
