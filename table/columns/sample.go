package columns

import (
	"cmp"
	"unicode/utf8"
)

const (
	// maxDepth is how deep inferred columns nest. Anything deeper is most likely a recursive type, and stays JSON
	// text.
	maxDepth = 8
	// maxDeclaredDepth limits the nesting of columns that come from a schema, in which recursion is explicit. It keeps
	// definition levels within 7 bits.
	maxDeclaredDepth = 32
	// maxShapes limits the distinct field paths that a Sample tracks, and so its memory. maxMembers limits the distinct
	// member names of one object.
	maxShapes  = 50_000
	maxMembers = 2 * maxLeaves
)

// Sample collects statistics from records, from which it infers table columns. The zero value is ready to use.
type Sample struct {
	binaryKey, binaryValue bool
	root                   shape
	shapes                 int
	newLeaves              int   // leaves added by Declare
	objects                int   // the number of sampled values that are JSON objects
	firstFault             error // the error for the first value that is not a JSON object
	scanner                scanner
}

// shape holds the statistics for one path in the sampled values.
type shape struct {
	seen    map[Type]int // count by type, without nulls
	longest int          // length of the longest string, in bytes
	names   []string     // member names, in order of first appearance
	members map[string]*shape
	named   int // total members over all objects
	element *shape

	visited      bool // true if the path occurred in the sample, even if only as null
	declared     Type // set by Declare, for the field and for the structs and lists on its path
	declaredOnly bool // the object is used as a map, so only its declared members get columns
}

// SeeBytes records whether a record's key and value are text, for Types.
func (s *Sample) SeeBytes(key, value []byte) {
	s.binaryKey = s.binaryKey || !IsText(key)
	s.binaryValue = s.binaryValue || !IsText(value)
}

// IsText reports whether data is valid UTF-8 without bytes below 0x20 other than tab, newline and carriage return.
func IsText(data []byte) bool {
	for _, c := range data {
		if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
			return false
		}
	}
	return utf8.Valid(data)
}

// Types returns the column types for raw keys and values: String if all that SeeBytes saw were text, and otherwise
// Binary.
func (s *Sample) Types() (key, value Type) {
	types := map[bool]Type{false: String, true: Binary}
	return types[s.binaryKey], types[s.binaryValue]
}

// SeeFields adds the fields of a JSON value to the sample. A value that is not a JSON object does not affect the
// columns.
func (s *Sample) SeeFields(value []byte) {
	if value == nil {
		return
	}
	err := s.scanner.begin(value)
	start := s.scanner.at
	if err == nil {
		s.scanner.skip()
		err = s.scanner.end()
	}
	if err != nil {
		s.firstFault = cmp.Or(s.firstFault, err)
		return
	}
	s.objects++
	s.scanner.at = start
	s.see(&s.root, 0)
}

// Fault returns the parse error of the first non-null sampled value if none of them was a JSON object, and nil
// otherwise.
func (s *Sample) Fault() error {
	if s.objects > 0 {
		return nil
	}
	return s.firstFault
}

func (s *Sample) see(place *shape, depth int) {
	c := s.scanner.peek()
	if place != nil {
		place.visited = true
	}
	if place == nil || c == 'n' {
		s.scanner.skip()
		return
	}
	kind := JSON
	switch {
	case c != '{' && c != '[':
		var length int
		kind, length = s.scanner.scalarType(c)
		place.longest = max(place.longest, length)
	case depth > maxDepth:
		s.scanner.skip()
	case c == '{':
		kind = Struct
		for more := s.scanner.enter('}'); more; more = s.scanner.more('}') {
			s.see(s.member(place), depth+1)
		}
	default:
		kind = List
		if place.element == nil {
			place.element = &shape{}
		}
		for more := s.scanner.enter(']'); more; more = s.scanner.more(']') {
			s.see(place.element, depth+1)
		}
	}
	if place.seen == nil {
		place.seen = map[Type]int{}
	}
	place.seen[kind]++
}

// member reads a member name and returns its shape in object. It returns nil if the name is invalid or too long, or if
// a new shape would exceed maxShapes or maxMembers.
func (s *Sample) member(object *shape) *shape {
	name, escaped := s.scanner.name()
	sound := true
	if escaped {
		name, sound = unescape(nil, name)
	}
	object.named++
	if !sound || len(name) > maxNameBytes {
		return nil
	}
	member := object.members[string(name)]
	if member == nil && s.shapes < maxShapes && len(object.names) < maxMembers {
		member = object.add(string(name))
		s.shapes++
	}
	return member
}

// add returns the shape of the named member, creating it if necessary.
func (s *shape) add(name string) *shape {
	if s.members == nil {
		s.members = map[string]*shape{}
	}
	if s.members[name] == nil {
		s.members[name], s.names = &shape{}, append(s.names, name)
	}
	return s.members[name]
}

// scalarType consumes a non-null scalar whose first byte is c, and returns the column type inferred for it. length is
// set only for a string.
func (s *scanner) scalarType(c byte) (kind Type, length int) {
	switch {
	case c == '"':
		text, _ := s.text()
		if _, fits := parseTime(text); fits {
			return Timestamp, len(text)
		}
		return String, len(text)
	case beginsNumber(c):
		text, whole := s.number()
		if _, fits := parseLong(text, whole); fits && whole {
			return Long, 0
		}
		if _, fits := parseDouble(text, whole); fits {
			return Double, 0
		}
		return JSON, 0
	}
	s.skip()
	return Boolean, 0
}
