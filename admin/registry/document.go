package registry

import (
	"encoding/json"
	"strings"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// schemaDocument is a schema in a request or a response.
type schemaDocument struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int32                `json:"version,omitempty"`
	ID         int32                `json:"id,omitempty"`
	GUID       string               `json:"guid,omitempty"`
	Type       string               `json:"schemaType,omitempty"`
	References []registry.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage      `json:"metadata,omitempty"`
	RuleSet    json.RawMessage      `json:"ruleSet,omitempty"`
	Text       string               `json:"schema"`
	Deleted    bool                 `json:"deleted,omitempty"`
	MaxID      int32                `json:"maxId,omitempty"`
}

// storedFormat is the value of ?format= that returns a schema exactly as stored in _schemas, even if protoc rejects it.
const storedFormat = "stored"

// schemaResponse returns a schema in the format that the request specifies.
func (r *request) schemaResponse(v *registry.Version) (*schemaDocument, error) {
	document := &schemaDocument{
		GUID: v.GUID(), Type: v.Type, References: v.References, Metadata: v.Metadata, RuleSet: v.RuleSet, Text: v.Text,
	}
	name := r.parameters.Get("format")
	if name == storedFormat || name == "" && v.ServedAsStored() {
		return document, nil
	}
	if text := v.ServedBefore(); text != nil && name == "" {
		document.Text = *text
		return document, nil
	}
	reformat := func(state *registry.State) error {
		if !v.ServedAsStored() && !strings.EqualFold(name, "serialized") {
			document.Text = state.Served(v)
			return nil
		}
		parsed, invalid := state.Parse(&v.Schema)
		if invalid != nil {
			return nil // a stored schema that does not parse is served as it is
		}
		var err error
		if document.Text, err = parsed.Formatted(name); err != nil {
			return registry.Errorf(registry.InvalidSchema, "Failed to format the schema: %v", err)
		}
		return nil
	}
	return document, r.parsing(r.ctx, v, reformat)
}

func (r *request) versionResponse(v *registry.Version) (*schemaDocument, error) {
	document, err := r.schemaResponse(v)
	document.Subject, document.Version, document.ID, document.Deleted = v.Subject, v.Number, v.ID, v.Deleted
	return document, err
}

// textOf wraps a handler that returns a *schemaDocument, so that the response is just the schema text.
func textOf(handle handler) handler {
	return func(r *request) (any, error) {
		document, err := handle(r)
		if err != nil {
			return nil, err
		}
		return rawText(document.(*schemaDocument).Text), nil
	}
}

// registration parses the schema in the request body into a Register change. The caller must already be allowed to read
// each referenced version, because a reference would otherwise grant access to it.
func (r *request) registration() (change registry.Change, err error) {
	var body schemaDocument
	if err := r.decode(&body); err != nil {
		return change, err
	}
	if len(body.References) > format.MaxReferences {
		return change, registry.Errorf(registry.InvalidSchema, "Invalid schema: it has more than %d references",
			format.MaxReferences)
	}
	in, _ := subjectname.Split(r.subject)
	for i, ref := range body.References {
		target, err := registry.ParseSubject(subjectname.Qualify(in, ref.Subject))
		if err == nil && r.hides(target) {
			_, err = r.Version(r.ctx, target, ref.Version, true)
		}
		if in == "" {
			body.References[i].Subject = target
		}
		if err != nil {
			return change, err
		}
	}
	return registry.Change{
		Operation: registry.Register, ID: body.ID, GUID: body.GUID, Version: body.Version, Normalize: r.flag("normalize"),
		Schema: registry.Schema{
			Type: body.Type, Text: body.Text, References: body.References, Metadata: body.Metadata, RuleSet: body.RuleSet,
		},
	}, nil
}
