package columns

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/logical"
)

// Finder gives the canonical values (see package term) that a row has for one field of its record: in the field's
// columns under any of their names, within JSON text, and in the column "other". It is not safe for concurrent use.
type Finder struct {
	// Leaves are the leaf columns that Any needs.
	Leaves []int
	// HasColumn is false if only the column "other" can have the field.
	HasColumn bool

	search Search
	probes []probe
	text   []byte
}

// Search says which further values a Finder gives.
type Search struct {
	Doubts term.Doubt // as in term.Reader
	// AsStored adds the forms in which JSON has a time or a decimal: a number of units, and base64.
	AsStored bool
	// BytesInBase64 leaves out the other spellings of bytes, as the erasures of release 0.8 do.
	BytesInBase64 bool
}

// probe is a leaf column with values of the field.
type probe struct {
	Place
	keys     []mapStep
	within   *term.Reader // reads the field from JSON or text that is wrapped as in wrapperLead; nil for other columns
	unscaled bool         // the field is the member unscaledName of a decimal
	doubt    term.Doubt   // of all its values
}

// mapStep selects an entry of a map.
type mapStep struct {
	leaf       int // of the keys
	repetition uint8
	key        string
}

// wrapperLead makes any JSON value a field, which is what a term.Reader reads.
const wrapperName, wrapperLead = "v", `{"v":`

// unscaledName is the member with the digits of a decimal in Debezium's VariableScaleDecimal and Confluent's Protobuf.
const unscaledName = "value"

// NewFinder returns a Finder for rows of a Typed schema.
func NewFinder(s Schema, path []string, search Search) *Finder {
	b := finderBuilder{Finder: &Finder{search: search}, places: map[*Column]Place{}, others: [][]string{path}}
	for _, place := range s.Places() {
		b.places[place.Column] = place
	}
	b.members(s, path, nil, probe{}, 0)
	b.HasColumn = len(b.probes) > 0
	if other := s.Of(Other); other != nil {
		b.add(probe{Place: b.places[other]}, b.others...)
	}
	return b.Finder
}

type finderBuilder struct {
	*Finder
	places map[*Column]Place
	others [][]string // the paths that the field may have in the column "other", which uses Column.Field
}

func (b *finderBuilder) members(s Schema, path, fields []string, p probe, repetition uint8) {
	count := len(slices.DeleteFunc(slices.Clone(s), func(c Column) bool { return c.Holds != "" }))
	for i := range s {
		c := &s[i]
		own := append(slices.Clip(fields), c.Field)
		// A column cannot show that it was a record's sole member. Avro's JSON names a wrapper after its type, as in a.B.
		mayWrap := count == 1 || strings.Contains(c.Field, ".")
		switch {
		case c.Holds != "":
		case slices.Contains(c.names(), path[0]):
			if p.doubt == 0 {
				b.others = append(b.others, slices.Concat(own, path[1:]))
			}
			b.column(c, path[1:], own, p, repetition)
		case mayWrap && len(c.Children) > 0 && b.search.Doubts&term.BehindWrapper != 0:
			wrapped := p
			wrapped.doubt |= term.BehindWrapper
			b.column(c, path, own, wrapped, repetition)
		}
	}
}

func (b *finderBuilder) column(c *Column, path, fields []string, p probe, repetition uint8) {
	p.Place = b.places[c]
	switch {
	case c.Type == List:
		b.column(&c.Children[0], path, fields, p, repetition+1)
	case c.Type == JSON:
		b.add(p, path)
	case slices.Equal(path, []string{unscaledName}) && (c.Type == Decimal || c.Type == String) && b.search.AsStored:
		p.unscaled = true
		b.add(p)
	case c.Type == String && (len(path) == 0 || b.search.Doubts&term.InText != 0):
		b.add(p, path)
	case len(path) == 0 && len(c.Children) == 0:
		b.add(p)
	case len(path) == 0 && b.search.Doubts&term.InObject != 0:
		p.doubt |= term.InObject
		for i := range c.Children {
			b.column(&c.Children[i], nil, fields, p, repetition)
		}
	case len(path) > 0 && c.Type == Struct:
		b.members(c.Children, path, fields, p, repetition)
	case len(path) > 0 && c.Type == Map:
		p.keys = append(slices.Clip(p.keys), mapStep{p.First, repetition + 1, path[0]})
		b.column(&c.Children[1], path[1:], append(slices.Clip(fields), path[0]), p, repetition+1)
	}
}

// add adds a probe. paths lead from the value of a column of JSON or text to the field.
func (b *finderBuilder) add(p probe, paths ...[]string) {
	var terms []term.Term
	for _, path := range paths {
		wrapped := append([]string{wrapperName}, path...)
		if !slices.ContainsFunc(terms, func(t term.Term) bool { return slices.Equal(t.Path, wrapped) }) {
			terms = append(terms, term.Term{Path: wrapped})
		}
	}
	if len(terms) > 0 {
		p.within = term.NewReader(terms, nil)
		p.within.Doubts = b.search.Doubts
		if p.Holds == Other { // it has only some members of each object
			p.within.Doubts &^= term.BehindWrapper
		}
	}
	b.probes, b.Leaves = append(b.probes, p), append(b.Leaves, p.First)
	for _, step := range p.keys {
		b.Leaves = append(b.Leaves, step.leaf)
	}
}

// Any reports whether test accepts a value of the field. rows must have the cells of one row in f.Leaves.
func (f *Finder) Any(rows *Rows, test func(term.Value) bool) bool {
	for i := range f.probes {
		p := &f.probes[i]
		entries := make([]int, len(p.keys)) // for each map, the number of its key cells so far
		for _, cell := range rows.Leaves[p.First].Cells {
			wanted := cell.Definition == p.Definition
			for j, step := range p.keys {
				if cell.Repetition <= step.repetition {
					entries[j]++
				}
				keys := rows.Leaves[step.leaf].Cells
				wanted = wanted && entries[j] <= len(keys) && string(rows.Bytes(keys[entries[j]-1])) == step.key
			}
			if wanted && f.anyIn(p, rows, cell, test) {
				return true
			}
		}
	}
	return false
}

func (f *Finder) anyIn(p *probe, rows *Rows, cell Cell, test func(term.Value) bool) (found bool) {
	visit := func(v term.Value) {
		v.Doubt |= p.doubt
		found = found || test(v)
	}
	if p.within != nil {
		f.text = append(f.text[:0], wrapperLead...)
		if p.Type == JSON {
			f.text = append(f.text, rows.Bytes(cell)...)
		} else {
			f.text = AppendString(f.text, rows.Bytes(cell))
		}
		f.text = append(f.text, '}')
		p.within.ReadDecoded(schema.Decoded{JSON: f.text}, visit)
		return found
	}
	values := p.valuesOf(rows, cell)
	switch {
	case p.unscaled:
		values = appendUnscaled(nil, fmt.Sprint(values[0]))
	case p.Type == Binary && f.search.BytesInBase64:
		values = []any{base64.StdEncoding.EncodeToString(rows.Bytes(cell))}
	case f.search.AsStored:
		values = p.appendStored(values, cell)
	}
	for _, value := range values {
		var ok bool
		if f.text, ok = term.AppendTyped(f.text[:0], value); !ok {
			continue
		}
		v := term.Value{Bytes: f.text}
		if text, isText := value.(string); isText {
			v.Text = []byte(text)
		}
		visit(v)
	}
	return found
}

// appendStored appends to the values of a cell those that JSON may have had for it.
func (c *Column) appendStored(values []any, cell Cell) []any {
	switch micros := int64(cell.Bits); c.Type {
	case Decimal:
		return appendUnscaled(values, fmt.Sprint(values[0]))
	case Date:
		return append(values, int32(cell.Bits))
	case TimeOfDay, Timestamp, LocalTimestamp:
		if micros%microsPerMilli == 0 {
			values = append(values, micros/microsPerMilli)
		}
		return append(values, micros)
	}
	return values
}

// appendUnscaled appends a decimal as Kafka Connect writes it: the two's complement of its digits, in base64. It leaves
// out base64 that has only digits, as that of a negative decimal can, because those are another id.
func appendUnscaled(dst []any, decimal string) []any {
	decimal, _, _ = strings.Cut(decimal, "E") // logical.AppendDecimal writes a negative scale as an exponent
	digits, valid := new(big.Int).SetString(strings.Replace(decimal, ".", "", 1), 10)
	if !valid {
		return dst
	}
	size := digits.BitLen()/8 + 1
	if digits.Sign() < 0 {
		size = new(big.Int).Not(digits).BitLen()/8 + 1
		digits.Add(digits, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	text := base64.StdEncoding.EncodeToString(digits.FillBytes(make([]byte, size)))
	if strings.Trim(text, "0123456789") == "" {
		return dst
	}
	return append(dst, text)
}

// valuesOf returns the values that equal a cell.
func (c *Column) valuesOf(rows *Rows, cell Cell) []any {
	switch number := int64(cell.Bits); c.Type {
	case String:
		return []any{string(rows.Bytes(cell))}
	case Binary:
		all := term.SpellingsOf(rows.Bytes(cell))
		return []any{string(all[0]), string(all[1]), string(all[2])}
	case UUID:
		var id [16]byte
		copy(id[:], rows.Bytes(cell))
		return []any{id}
	case Boolean:
		return []any{number != 0}
	case Int:
		return []any{int32(number)}
	case Float:
		return []any{math.Float32frombits(uint32(cell.Bits))}
	case Double:
		return []any{math.Float64frombits(cell.Bits)}
	case Decimal:
		if c.hasBytes() {
			return []any{json.Number(logical.AppendDecimal(nil, rows.Bytes(cell), c.Scale))}
		}
		return []any{json.Number(logical.AppendDecimal(nil, binary.BigEndian.AppendUint64(nil, cell.Bits), c.Scale))}
	case Date:
		return []any{time.Unix(int64(int32(number))*int64(Day/time.Second), 0)}
	case TimeOfDay:
		text, _ := strconv.Unquote(string(AppendTime(nil, TimeOfDay, number, time.Microsecond)))
		return []any{text}
	case Timestamp, LocalTimestamp:
		return []any{time.UnixMicro(number)}
	default:
		return []any{number}
	}
}
