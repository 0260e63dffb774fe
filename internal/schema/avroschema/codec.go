package avroschema

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/schema/compat"
	"github.com/firnlog/firn/internal/schema/jsontree"
)

const (
	// maxDefaultSteps limits the total work of validating a schema's default values. A record's default includes the
	// defaults of its fields, so it can be exponentially larger than its text.
	maxDefaultSteps = 500_000
	maxPrecision    = 1 << 16 // the Avro library's limit for the digits of a decimal
	uuidBytes       = 16
	durationBytes   = 12

	// hiddenAliases is the attribute in which aliases pass the Avro library unchecked.
	hiddenAliases = "firn.aliases"
)

// Codec returns the Avro library's form of the schema, for encoding and decoding values. It omits invalid defaults and
// invalid logical types. If the library rejects the full schema, all defaults and aliases are omitted too.
func (s *Schema) Codec() *avro.Schema { return s.codec }

func (s *Schema) newCodec() (*avro.Schema, error) {
	if codec, err := s.libraryForm(printer{}); err == nil {
		return codec, nil
	}
	// Retry without aliases and other optional attributes, about which the library is stricter than registries.
	s.bare = true
	return s.libraryForm(printer{bare: true})
}

func (s *Schema) libraryForm(p printer) (*avro.Schema, error) {
	p.named, p.define, p.valid = s.named, always, &compat.Budget{Steps: maxDefaultSteps}
	return avro.Parse(p.print(s.root), avro.WithLaxNames(func(string) error { return nil }))
}

// Tree returns the root of Codec, but with the defaults and aliases even if an alias is also the name of another field
// or type. whole is false if they had to be omitted for another reason.
func (s *Schema) Tree() (root *avro.SchemaNode, whole bool) {
	if !s.bare {
		return s.codec.Root(), true
	}
	codec, err := s.libraryForm(printer{aliasKey: hiddenAliases})
	if err != nil {
		return s.codec.Root(), false
	}
	root = codec.Root()
	restoreAliases(root)
	return root, true
}

func restoreAliases(node *avro.SchemaNode) {
	if node == nil {
		return
	}
	node.Aliases, _ = jsontree.Strings(node.Props[hiddenAliases])
	restoreAliases(node.Items)
	restoreAliases(node.Values)
	for i := range node.Branches {
		restoreAliases(&node.Branches[i])
	}
	for i := range node.Fields {
		node.Fields[i].Aliases, _ = jsontree.Strings(node.Fields[i].Props[hiddenAliases])
		restoreAliases(&node.Fields[i].Type)
	}
}

func (n *node) hasDefaultSymbol() bool { return slices.Contains(n.symbols, n.source.String("default")) }

// hasValidLogicalType reports whether a type has a logical type that applies to it. The specification says to ignore
// an invalid one.
func (n *node) hasValidLogicalType() bool {
	switch logical := n.source.String("logicalType"); logical {
	case "decimal":
		precision, scale := integer(n.source, "precision"), 0
		if n.source.Has("scale") {
			scale = integer(n.source, "scale")
		}
		room := n.kind == "bytes" || float64(precision) <= (8*float64(n.size)-1)*math.Log10(2)
		return room && scale >= 0 && max(scale, 1) <= precision && precision <= maxPrecision
	case "big-decimal":
		return n.kind == "bytes"
	case "uuid":
		return n.kind == "string" || n.size == uuidBytes
	case "duration":
		return n.size == durationBytes
	case "date", "time-millis":
		return n.kind == "int"
	case "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
		"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos":
		return n.kind == "long"
	default:
		return logical != ""
	}
}

// fits reports whether tree, the JSON of a default value, is valid for type n. It returns false if the budget runs out.
func fits(tree any, n *node, budget *compat.Budget) bool {
	if !budget.Enter(1) {
		return false
	}
	defer budget.Leave()
	if n.kind == "union" {
		return slices.ContainsFunc(n.branches, func(branch *node) bool { return fits(tree, branch, budget) })
	}
	switch value := tree.(type) {
	case bool:
		return n.kind == "boolean"
	case json.Number:
		whole, err := strconv.ParseInt(string(value), 10, 64)
		return budget.Spend(len(value)/32) && (n.kind == "float" || n.kind == "double" ||
			err == nil && (n.kind == "long" || n.kind == "int" && whole == int64(int32(whole))))
	case string:
		return budget.Spend((len(value)+len(n.symbols))/32) && stringFits(value, n)
	case []any:
		return n.kind == "array" && !slices.ContainsFunc(value, func(item any) bool { return !fits(item, n.element, budget) })
	case *jsontree.Object:
		return objectFits(value, n, budget)
	}
	return n.kind == "null"
}

func stringFits(value string, n *node) bool {
	if n.kind == "bytes" || n.kind == "fixed" && utf8.RuneCountInString(value) == n.size {
		return !strings.ContainsFunc(value, func(c rune) bool { return c > math.MaxUint8 })
	}
	return n.kind == "string" || slices.Contains(n.symbols, value)
}

func objectFits(object *jsontree.Object, n *node, budget *compat.Budget) bool {
	if n.kind == "map" {
		return !slices.ContainsFunc(object.Keys, func(key string) bool {
			return !budget.Spend(len(key)/32) || !fits(object.Values[key], n.element, budget)
		})
	}
	for _, f := range n.fields {
		value, found := object.Values[f.name]
		if !found {
			value, found = f.source.Values["default"]
		}
		if !found || !fits(value, f.typ, budget) {
			return false
		}
	}
	return n.kind == "record"
}
