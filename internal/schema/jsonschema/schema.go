package jsonschema

import (
	"crypto/sha256"
	"math/big"
	"strings"

	"github.com/firnlog/firn/internal/schema/jsontree"
)

// Schema is a parsed JSON Schema.
type Schema struct {
	tree    any
	root    *node
	targets map[*jsontree.Object]any
}

// Tree returns the schema as parsed JSON, which the caller must not change.
func (s *Schema) Tree() any { return s.tree }

// Target returns the JSON of the schema that the $ref of a subschema resolves to, or nil.
func (s *Schema) Target(subschema *jsontree.Object) any { return s.targets[subschema] }

// PropertyNames returns the names under the top-level keyword "properties", which the caller must not change.
func (s *Schema) PropertyNames() []string {
	if properties, ok := follow(s.tree, "/properties").(*jsontree.Object); ok {
		return properties.Keys
	}
	return nil
}

// Print returns the schema as compact JSON. If normalize is true, the keys of all objects are sorted.
func (s *Schema) Print(normalize bool) string {
	if normalize {
		return jsontree.Print(jsontree.Sorted(s.tree))
	}
	return jsontree.Print(s.tree)
}

// typeSet is a set of JSON types.
type typeSet uint8

const (
	nullType typeSet = 1 << iota
	booleanType
	stringType
	arrayType
	objectType
	integerType
	fractionType

	numberType = integerType | fractionType
	anyType    = fractionType<<1 - 1
)

// typeNames returns the names of the types in the order of their bits.
func typeNames() []string {
	return []string{"null", "boolean", "string", "array", "object", "integer", "number"}
}

func (t typeSet) String() string {
	if t&fractionType != 0 {
		t &^= integerType
	}
	var names []string
	for i, name := range typeNames() {
		if t&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// node is a schema or a subschema. Exactly one of parts, alternatives and rules is set. A nil node accepts every value.
type node struct {
	parts        []*node // subschemas that must all match, from allOf, $ref and their sibling keywords
	alternatives []*node // anyOf or oneOf
	exclusive    bool    // true for oneOf
	*rules

	tree       any // the subschema's JSON; nil for a helper node, such as the one for an anyOf keyword
	hasDefault bool
	// unevaluatedProperties and unevaluatedItems apply to the properties and items that no subschema in parts has
	// evaluated.
	unevaluatedProperties, unevaluatedItems *node
}

// rules holds the constraints of a schema other than allOf, anyOf, oneOf, $ref, unevaluatedProperties and
// unevaluatedItems.
type rules struct {
	types typeSet
	// digest is a hash of the keywords, for comparing schemas. It excludes annotations, and the content of the subschemas
	// in children.
	digest   [sha256.Size]byte
	children []*node
	weight   int // the cost in budget steps of one pass over the keywords; 0 if there are no constraints

	enums      []enum // the allowed values, with one entry for each of the keywords enum and const that is present
	limits     []limit
	multipleOf *big.Rat
	pattern    *pattern

	properties        members
	patternProperties []patternProperty
	additional        *node
	propertyNames     *node
	required          []string // the names of the required properties, sorted
	dependencies      members

	prefixItems []*node
	items       *node
	contains    *node
	uniqueItems bool

	not, condition, then, otherwise *node
}

type enum struct {
	values []any
	keys   map[string]bool
}

// members maps names, such as property names, to subschemas.
type members struct {
	names   []string
	schemas map[string]*node
}

type patternProperty struct {
	*pattern
	schema *node
}

// limit is a minimum or maximum for a number, for the size of a string, array or object, or for the number of items
// that match "contains".
type limit struct {
	text      string  // the keyword and its value, for error messages
	of        typeSet // the types to which the limit applies; 0 for minContains and maxContains
	sign      int     // 1 for an upper limit, -1 for a lower one
	exclusive bool
	value     *big.Rat
}

func (l limit) allows(value *big.Rat) bool {
	beyond := value.Cmp(l.value) * l.sign
	return beyond < 0 || beyond == 0 && !l.exclusive
}

func (n *node) hasUnevaluated() bool {
	return n.unevaluatedProperties != nil || n.unevaluatedItems != nil
}

// isFalse reports whether n allows no type of value, like the boolean schema false.
func (n *node) isFalse() bool { return n != nil && n.rules != nil && n.types == 0 }

// isTrue reports whether n trivially accepts every value: it is nil, or has no keywords except annotations.
func (n *node) isTrue() bool { return n == nil || n.rules != nil && n.weight == 0 }

// item returns the schema of an array's element.
func (r *rules) item(i int) *node {
	if i < len(r.prefixItems) {
		return r.prefixItems[i]
	}
	return r.items
}
