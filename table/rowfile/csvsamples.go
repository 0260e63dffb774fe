package rowfile

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/jsonscan"
)

// Samples combines the type samples of several CSV files, so that files with the same column names get the same types.
// Call Add for all readers first, and then Apply for each before reading its rows. The zero value is ready to use.
// It is safe for concurrent use.
type Samples struct {
	mu      sync.Mutex // guards the fields below
	byNames map[string]*tableSample
	bytes   int // the estimated memory of byNames
}

const (
	// maxSamplesBytes limits the memory of Samples, which grows with the number of different headers. Files with further
	// headers keep their own samples.
	maxSamplesBytes = 16 << 20
	// The estimated memory of a tableSample and of each of its columns, without their names.
	tableSampleBytes, columnSampleBytes = 700, 130
)

// tableSample holds the value counts from the first rows of one or more CSV files, from which column types are
// inferred.
type tableSample struct {
	columns map[string]columnSample
	commas  bool // some numbers have, or probably have, a decimal comma
}

// columnSample counts a column's sampled values, in total and by apparent type. Missing values are not counted.
type columnSample struct {
	values, numbers, booleans, amounts int
	// Numbers whose point may separate thousands, such as 1.500, and other numbers with a point.
	thousands, fractions int
}

// Add merges the sample of r's first rows into s. It does nothing unless r reads CSV.
func (s *Samples) Add(r *Reader) {
	if r.table == nil {
		return
	}
	own, key := &r.table.sample, r.table.sortedNames()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byNames == nil {
		s.byNames = map[string]*tableSample{}
	}
	all := s.byNames[key]
	if all == nil {
		if s.bytes += tableSampleBytes + 2*len(key) + columnSampleBytes*len(own.columns); s.bytes > maxSamplesBytes {
			return
		}
		all = &tableSample{columns: map[string]columnSample{}}
	}
	for name, a := range own.columns {
		b := all.columns[name]
		all.columns[name] = columnSample{
			values: a.values + b.values, numbers: a.numbers + b.numbers, booleans: a.booleans + b.booleans,
			amounts: a.amounts + b.amounts, thousands: a.thousands + b.thousands, fractions: a.fractions + b.fractions,
		}
	}
	s.byNames[key], all.commas = all, all.commas || own.commas
}

// Apply sets r's column types from the combined sample of all added files with the same column names.
func (s *Samples) Apply(r *Reader) {
	if r.table != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		r.table.chooseTypes(cmp.Or(s.byNames[r.table.sortedNames()], &r.table.sample))
	}
}

func (t *table) sortedNames() string {
	names := make([]string, len(t.columns))
	for i := range t.columns {
		names[i] = t.columns[i].name
	}
	slices.Sort(names)
	return fmt.Sprintf("%q", names)
}

// takeSample fills t.sample by classifying the values of each column in rows.
func (t *table) takeSample(rows []sampleRow) {
	t.sample = tableSample{columns: map[string]columnSample{}, commas: t.delimiter == ';'}
	var scratch []byte
	for i := range t.columns {
		c, seen := &t.columns[i], columnSample{}
		for _, row := range rows {
			if i >= len(row.cells) || len(row.cells[i].text) == 0 || isMissing(row.cells[i].text) {
				continue
			}
			text := row.cells[i].text
			var ok bool
			seen.values++
			switch scratch, ok = t.appendNumber(scratch[:0], text); {
			case ok:
				seen.addNumber(text)
			case booleanOf(text) != "":
				seen.booleans++
			case jsonscan.SkipDigits(text, 0) != len(text): // digits alone, such as 01569, are an identifier
				if c.odd == "" {
					c.odd = fmt.Sprintf("%.40q in line %d", text, row.line)
				}
				if isAmount(text) {
					seen.amounts++
				}
				t.sample.commas = t.sample.commas || hasDecimalComma(text)
			}
		}
		t.sample.columns[c.name] = seen
	}
}

func (s *columnSample) addNumber(text []byte) {
	s.numbers++
	if mayMarkThousands(text) {
		s.thousands++
	} else if bytes.IndexByte(text, '.') >= 0 {
		s.fractions++
	}
}

// chooseTypes sets each column's type to the one given in the options, or else to Number or Boolean if all sampled
// values clearly have that type, or else to Text.
func (t *table) chooseTypes(sample *tableSample) {
	guessMark := t.reader.options.Decimal == 0
	t.reader.typeNotes, t.watchCommas = nil, false
	note := func(format string, args ...any) {
		t.reader.typeNotes = append(t.reader.typeNotes, fmt.Sprintf(format, args...))
	}
	for i := range t.columns {
		c := &t.columns[i]
		seen := sample.columns[c.name]
		// One number such as 1.5 shows that the points of a column are decimal marks.
		openMark := guessMark && seen.fractions == 0
		c.kind, c.noThousands = Text, false
		switch {
		case c.given != 0:
			c.kind = c.given
		case seen.values == 0:
		case seen.numbers == seen.values && openMark && sample.commas && seen.thousands > 0:
			note("column %q stays text: its points could be decimal points or thousands separators; use --decimal point or "+
				"--decimal comma", c.name)
		case seen.numbers == seen.values:
			c.kind, c.noThousands = Number, openMark && sample.commas
			t.watchCommas = t.watchCommas || openMark && seen.thousands > 0
		case seen.booleans == seen.values:
			c.kind = Boolean
		case c.odd != "" && 2*(seen.numbers+seen.amounts) > seen.values:
			note("column %q stays text: %s is not a plain number; see --decimal and --types", c.name, c.odd)
		}
	}
	t.endsText[','] = t.watchCommas || t.delimiter == ','
}

// mayMarkThousands reports whether a number's point could be a thousands separator, as in 1.500.
func mayMarkThousands(number []byte) bool {
	number = bytes.TrimPrefix(number, []byte("-"))
	point := bytes.IndexByte(number, '.')
	return point > 0 && point <= 3 && len(number) == point+4 && number[0] != '0'
}

// hasDecimalComma reports whether a text is an amount such as 7,25 or 1.234,50 €.
func hasDecimalComma(text []byte) bool {
	comma := bytes.IndexByte(text, ',')
	return comma > 0 && text[comma-1]-'0' <= 9 && jsonscan.ByteAt(text, comma+1)-'0' <= 9 &&
		!bytes.ContainsAny(text[comma+1:], ",.") && isAmount(text)
}

// countCommas reports the decimal commas in the current row as a Doubt, if numbers such as 1.500 are being read as
// fractions because the sample had no decimal comma.
func (t *table) countCommas(p *Piece, raw *rawRow) {
	if !t.watchCommas {
		return
	}
	for _, c := range p.cells {
		if hasDecimalComma(c.text) {
			t.reader.count(p, &t.commas, 1, func() string { return fmt.Sprintf("%.40q in line %d", c.text, raw.number) })
		}
	}
}
