package columns

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// maxColumnNameBytes is Redshift's limit for a column name, which is the lowest among the data warehouses.
const maxColumnNameBytes = 127

// withSystemNames returns reserved and the names that a data warehouse does not allow for a top-level column. Other SQL
// keywords only need quotes.
func withSystemNames(reserved []string) []string {
	return append([]string{
		"oid", "tableoid", "xmin", "cmin", "xmax", "cmax", "ctid", // Redshift
		"constraint", "current_date", "current_time", "current_timestamp", "current_user", // Snowflake
		"localtime", "localtimestamp", // Snowflake
	}, reserved...)
}

// giveNames gives each unnamed column a name that is unique regardless of case, and not in reserved. Fields whose names
// are valid as they are get priority, so that "id" stays "id" and "_id" becomes "id_2".
func giveNames(schema Schema, reserved []string) { giveNamesWith(schema, reserved, portable) }

func giveNamesWith(schema Schema, reserved []string, convert func(field string) string) {
	taken := map[string]bool{}
	for _, name := range reserved {
		taken[FoldName(name)] = true
	}
	for i := range schema {
		taken[FoldName(schema[i].Name)] = true
	}
	for _, ownOnly := range []bool{true, false} {
		for i := range schema {
			if schema[i].Name != "" {
				continue
			}
			base := convert(schema[i].Field)
			name := base
			for n := 2; taken[FoldName(name)]; n++ {
				name = fitName(base, "_"+strconv.Itoa(n))
			}
			if !ownOnly || name == schema[i].Field {
				schema[i].Name, taken[FoldName(name)] = name, true
			}
		}
	}
}

// WithASCIINames returns a copy of the schema in which the columns that a table does not have yet, those without an id,
// have ASCII names. No such top-level column gets a name in reserved.
func (s Schema) WithASCIINames(reserved ...string) Schema {
	return s.withASCIINames(withSystemNames(reserved))
}

func (s Schema) withASCIINames(reserved []string) Schema {
	schema := slices.Clone(s)
	for i := range schema {
		c := &schema[i]
		c.Children = c.Children.withASCIINames(nil)
		if c.ID == 0 && len(c.Name) != utf8.RuneCountInString(c.Name) {
			c.Name = ""
		}
	}
	giveNamesWith(schema, reserved, portableASCII)
	return schema
}

// FoldName case-folds a column name, so that names that any query engine considers equal have the same result. Engines
// disagree on letters such as µ, ς and İ, whose lower case in Java has a combining dot.
func FoldName(name string) string {
	return strings.ReplaceAll(strings.ToLower(strings.ToUpper(name)), "\u0307", "")
}

// portable converts a field name to a column name that starts with a letter, as BigQuery requires, and is short enough.
func portable(field string) string {
	name := withoutPunctuation(field)
	if first, _ := utf8.DecodeRuneInString(name); !unicode.IsLetter(first) {
		name = "field_" + name
	}
	return fitName(name, "")
}

// withoutPunctuation replaces punctuation with underscores. It drops those at the start, because Iceberg and BigQuery
// reserve names that begin with one.
func withoutPunctuation(field string) string {
	return cmp.Or(strings.TrimLeft(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) {
			return r
		}
		return '_'
	}, field), "_"), "field")
}

// portableASCII is like portable, but removes the accents of Latin letters, and writes other characters as code points:
// "año" becomes "ano", and "名" becomes "u540d".
func portableASCII(field string) string {
	var name strings.Builder
	for _, r := range norm.NFC.String(strings.ReplaceAll(withoutPunctuation(field), "ß", "ss")) {
		if base := norm.NFD.String(string(r))[0]; base < utf8.RuneSelf {
			name.WriteByte(base)
		} else {
			fmt.Fprintf(&name, "u%04x", r)
		}
	}
	return portable(name.String())
}

// fitName appends suffix to as many characters of base as maxColumnNameBytes allows.
func fitName(base, suffix string) string {
	return strings.ToValidUTF8(base[:min(len(base), maxColumnNameBytes-len(suffix))], "") + suffix
}
