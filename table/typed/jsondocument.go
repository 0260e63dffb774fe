package typed

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
)

// jsonDocument is the parsed text of a JSON Schema.
type jsonDocument struct {
	root       any
	references []schema.Reference
}

// jsonObject keeps the order of its members, which becomes that of the columns.
type jsonObject struct {
	document *jsonDocument
	names    []string
	members  map[string]any
}

func (o *jsonObject) text(name string) string {
	text, _ := o.members[name].(string)
	return text
}

func (o *jsonObject) list(name string) []any {
	list, _ := o.members[name].([]any)
	return list
}

// object returns an empty object for any other member.
func (o *jsonObject) object(name string) *jsonObject {
	if object, found := o.members[name].(*jsonObject); found {
		return object
	}
	return &jsonObject{}
}

func jsonTypeOf(value any) string {
	switch value := value.(type) {
	case nil:
		return "null"
	case bool:
		return "boolean"
	case string:
		return "string"
	case json.Number:
		if _, err := value.Int64(); err == nil {
			return "integer"
		}
		return "number"
	}
	return ""
}

func parseJSONDocument(stored schema.Stored) (*jsonDocument, error) {
	if text := []byte(stored.Text); !jsonscan.Valid(text) {
		return nil, fmt.Errorf("it is %w", jsonscan.Fault(text))
	}
	d, tokens := &jsonDocument{references: stored.References}, json.NewDecoder(strings.NewReader(stored.Text))
	tokens.UseNumber()
	d.root = d.parse(tokens)
	return d, nil
}

// parse reads a value. The text is valid, so reading a token never fails.
func (d *jsonDocument) parse(tokens *json.Decoder) any {
	token, _ := tokens.Token()
	if _, opens := token.(json.Delim); !opens {
		return token
	}
	var items []any
	for tokens.More() {
		items = append(items, d.parse(tokens))
	}
	if end, _ := tokens.Token(); end == json.Delim(']') {
		return items
	}
	object := &jsonObject{document: d, members: map[string]any{}}
	for pair := range slices.Chunk(items, 2) {
		name, _ := pair[0].(string)
		object.names, object.members[name] = append(object.names, name), pair[1]
	}
	return object
}

// jsonDocuments resolves $ref, only within a schema and its references in the registry.
type jsonDocuments struct {
	fetch  func(schema.Reference) (schema.Stored, error)
	loaded map[schema.Reference]*jsonDocument
	err    error
}

// resolve returns the target of a $ref, or nil.
func (all *jsonDocuments) resolve(from *jsonDocument, reference string) any {
	name, fragment, _ := strings.Cut(reference, "#")
	if root, _ := from.root.(*jsonObject); name != "" && (root == nil || name != root.text("$id")) {
		from = all.load(from, strings.TrimPrefix(name, "./"))
	}
	pointer, err := url.PathUnescape(fragment)
	steps := strings.Split(pointer, "/")
	if from == nil || err != nil || steps[0] != "" {
		return nil
	}
	target := from.root
	for _, step := range steps[1:] {
		list, _ := target.([]any)
		if object, found := target.(*jsonObject); found {
			target = object.members[strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")]
		} else if i, err := strconv.Atoi(step); err == nil && 0 <= i && i < len(list) {
			target = list[i]
		} else {
			return nil
		}
	}
	return target
}

// load returns the document with a name, which may be relative where the reference is absolute, or the reverse.
func (all *jsonDocuments) load(from *jsonDocument, name string) *jsonDocument {
	at := slices.IndexFunc(from.references, func(r schema.Reference) bool { return r.Name == name })
	if at < 0 {
		at = slices.IndexFunc(from.references, func(r schema.Reference) bool {
			return strings.HasSuffix(r.Name, "/"+name) || strings.HasSuffix(name, "/"+r.Name)
		})
	}
	if at < 0 || all.err != nil {
		return nil
	}
	reference := from.references[at]
	if all.loaded[reference] == nil && len(all.loaded) < format.MaxReferences {
		stored, fetchErr := all.fetch(reference)
		document, err := parseJSONDocument(stored)
		if all.loaded[reference], err = document, cmp.Or(fetchErr, err); err != nil {
			all.err = fmt.Errorf("version %d of %s: %w", reference.Version, reference.Subject, err)
		}
	}
	return all.loaded[reference]
}
