package tableoption

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Special values of the PartitionBy option: None disables partitioning, and Day partitions by the UTC day of the
// record's timestamp.
const (
	None = "none"
	Day  = "day"
)

const (
	identity = "identity"
	// maxTerms limits the number of partition fields. No table should need this many, since each multiplies the number of
	// files.
	maxTerms = 16
)

// Term is one field of an Iceberg partition spec: a transform applied to a field of the table.
type Term struct {
	Transform string // as Iceberg writes it, such as bucket[16]
	Field     string // a path such as a.b; empty for the day of the record's timestamp
}

// Partitioning is the parsed value of the PartitionBy option. It is empty for an unpartitioned table.
type Partitioning []Term

// ParsePartitioning reads None, or a list of terms such as "day,region,bucket(16,id)".
func ParsePartitioning(text string) (terms Partitioning, _ error) {
	if strings.EqualFold(strings.TrimSpace(text), None) {
		return nil, nil
	}
	start, enclosed := 0, false
	for i, c := range text + "," {
		if enclosed = c == '(' || enclosed && c != ')'; c != ',' || enclosed && i < len(text) {
			continue
		}
		term, err := parseTerm(strings.TrimSpace(text[start:i]))
		switch {
		case err != nil:
			return nil, fmt.Errorf("%q is not a partition: %w", text[start:i], err)
		case len(terms) == maxTerms:
			return nil, fmt.Errorf("use at most %d fields", maxTerms)
		case slices.Contains(terms, term):
			return nil, fmt.Errorf("%s is listed twice", term)
		}
		terms, start = append(terms, term), i+1
	}
	return terms, nil
}

func parseTerm(text string) (Term, error) {
	if text == Day {
		return Term{Transform: Day}, nil
	}
	name, field, isCall := strings.Cut(text, "(")
	field, closed := strings.CutSuffix(field, ")")
	if !isCall {
		name, field, closed = identity, text, true
	}
	known := true
	switch name = strings.ToLower(strings.TrimSpace(name)); name {
	case identity, "void", "year", "month", Day, "hour":
	case "years", "months", "days", "hours": // as in Spark
		name = strings.TrimSuffix(name, "s")
	case "bucket", "truncate":
		var number string
		number, field, _ = strings.Cut(field, ",")
		n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
		name, known = fmt.Sprintf("%s[%d]", name, n), err == nil && n > 0
	default:
		known = false
	}
	if field = strings.TrimSpace(field); !known || !closed || field == "" || strings.ContainsAny(field, "(),") {
		return Term{}, errors.New("use none, day, FIELD, year(FIELD), month(FIELD), day(FIELD), hour(FIELD), " +
			"bucket(N,FIELD) or truncate(N,FIELD)")
	}
	return Term{name, field}, nil
}

// String returns the form that ParsePartitioning reads.
func (t Term) String() string {
	switch name, number, counted := strings.Cut(strings.TrimSuffix(t.Transform, "]"), "["); {
	case t.Field == "":
		return Day
	case counted:
		return name + "(" + number + "," + t.Field + ")"
	case name == identity && t.Field != Day && !strings.EqualFold(t.Field, None):
		return t.Field
	}
	return t.Transform + "(" + t.Field + ")"
}

// String returns the form that ParsePartitioning reads.
func (p Partitioning) String() string {
	if len(p) == 0 {
		return None
	}
	var terms []string
	for _, term := range p {
		terms = append(terms, term.String())
	}
	return strings.Join(terms, ",")
}
