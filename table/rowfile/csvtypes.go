package rowfile

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/table/columns"
)

// Type is the JSON type to which the values of a CSV column are converted.
type Type uint8

// The column types. The zero value means that the type is inferred from the first rows.
const (
	Text Type = iota + 1
	Number
	Boolean
)

// Declared is what a schema says of a CSV column.
type Declared struct {
	Type       Type
	KeepsEmpty bool // an empty cell is an empty text, not null
}

// ParseTypes parses items of the form COLUMN=TYPE. A bare TYPE is the default for all other columns, and is stored
// under the key "".
func ParseTypes(list []string) (map[string]Type, error) {
	types := map[string]Type{}
	for _, item := range list {
		at := strings.LastIndexByte(item, '=')
		kind, known := map[string]Type{"text": Text, "number": Number, "boolean": Boolean}[item[at+1:]]
		if !known {
			return nil, fmt.Errorf("unknown type %q: use text, number or boolean", item[at+1:])
		}
		types[item[:max(at, 0)]] = kind
	}
	return types, nil
}

func (t *table) settleTypes(names []string, rows []sampleRow) error {
	given := t.reader.options.Types
	for i := range t.columns {
		c := &t.columns[i]
		declared := t.reader.options.Declared[c.name]
		c.given, c.keepsEmpty = cmp.Or(given[""], declared.Type), declared.KeepsEmpty
	}
	for name, kind := range given {
		if name == "" {
			continue
		}
		at, err := t.findColumn(names, name)
		if err != nil {
			return fmt.Errorf("--types: %w", err)
		}
		if at != noColumn {
			t.columns[at].given = kind
		}
	}
	t.commas.reason = "this may be a decimal comma, but numbers such as 1.500 are read as 1.5; use --decimal point or " +
		"--decimal comma"
	t.takeSample(rows)
	t.chooseTypes(&t.sample)
	return nil
}

// isAmount reports whether text looks like a number, possibly with a sign or a unit.
func isAmount(text []byte) bool {
	const longestUnit = 4
	text = bytes.TrimLeft(text, "+-−($€£¥ ")
	unit := bytes.TrimLeftFunc(text, func(r rune) bool {
		return unicode.IsDigit(r) || unicode.IsSpace(r) || strings.ContainsRune(".,'．", r)
	})
	isDate := bytes.Count(text, []byte(".")) > 1 && !bytes.Contains(text, []byte(","))
	return len(unit) < len(text) && len(unit) <= longestUnit && !bytes.ContainsAny(unit, "0123456789") && !isDate
}

// appendTyped appends a cell of a number or boolean column as JSON. A placeholder such as NA becomes null. Any other
// cell that does not match the type becomes a string, and is counted as a doubt.
func (t *table) appendTyped(dst []byte, p *Piece, c *column, text []byte, line int64) []byte {
	if c.kind == Number {
		if with, ok := t.appendNumber(dst, text); ok && !(c.noThousands && mayMarkThousands(text)) {
			return with
		}
	} else if word := booleanOf(text); word != "" {
		return append(dst, word...)
	}
	if isMissing(text) {
		return append(dst, "null"...)
	}
	t.reader.count(p, &c.misfits, 1, func() string { return fmt.Sprintf("%.40q in line %d", text, line) })
	return columns.AppendString(dst, text)
}

// isMissing recognizes common placeholders for a missing value, such as NA.
func isMissing(text []byte) bool {
	switch string(text) {
	case "NA", "N/A", "n/a", "#N/A", "NaN", "nan", "NULL", "null", "None", `\N`:
		return true
	}
	return false
}

func booleanOf(text []byte) string {
	switch string(text) {
	case "true", "True", "TRUE":
		return "true"
	case "false", "False", "FALSE":
		return "false"
	}
	return ""
}

// safeDigits is the most digits that always fit into an int64.
const safeDigits = 18

// isNumber reports whether text is a JSON number. Integers beyond 64 bits are treated as identifiers instead.
func isNumber(text []byte) bool {
	if jsonscan.SkipNumber(text, 0) != len(text) {
		return false
	}
	if len(text) <= safeDigits || bytes.ContainsAny(text, ".eE") {
		return true
	}
	_, err := strconv.ParseInt(string(text), 10, 64)
	return err == nil
}

func (t *table) appendNumber(dst, text []byte) (with []byte, ok bool) {
	mark := t.reader.options.Decimal
	if mark == 0 {
		return append(dst, text...), isNumber(text)
	}
	start := len(dst)
	text, negative := cutSign(text)
	if negative {
		dst = append(dst, '-')
	}
	whole, fraction, hasMark := bytes.Cut(text, []byte{mark})
	if len(whole) == 0 && hasMark {
		dst = append(dst, '0')
	}
	group, grouped := 0, false // digits since the last thousands separator
	for _, letter := range string(whole) {
		switch {
		case letter >= '0' && letter <= '9' || strings.ContainsRune("eE+-", letter):
			dst, group = append(dst, byte(letter)), group+1
		case !strings.ContainsRune(".,' ’\u00a0\u202f", letter) || group == 0 || group > 3 || grouped && group != 3:
			return dst, false
		default:
			group, grouped = 0, true
		}
	}
	if hasMark {
		dst = append(append(dst, '.'), fraction...)
	}
	return dst, (!grouped || group == 3) && isNumber(dst[start:])
}

// cutSign removes a negative sign: a leading - or −, a trailing -, or enclosing parentheses.
func cutSign(text []byte) (rest []byte, negative bool) {
	for _, sign := range [][2]string{{"-", ""}, {"−", ""}, {"", "-"}, {"(", ")"}} {
		if rest, ok := bytes.CutPrefix(text, []byte(sign[0])); ok && bytes.HasSuffix(rest, []byte(sign[1])) {
			return rest[:len(rest)-len(sign[1])], true
		}
	}
	return text, false
}
