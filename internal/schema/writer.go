package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/firnlog/firn/internal/schema/format"
)

// Writer names what an id means in this registry, as ID/FINGERPRINT. Indexes store the name, so that a reader can tell
// whether it would decode with the same schema. With an error, the fingerprint is empty. Nothing is cached.
func (r *Registry) Writer(ctx context.Context, id ID) (name string, _ error) {
	name = id.String() + "/"
	if id.Global {
		name = globalPrefix + name
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := r.source.Schema(ctx, id)
	if err != nil {
		return name, fmt.Errorf("schema %s: %w", id, explain(err))
	}
	references, err := referencesOf(ctx, r.source, found)
	if err != nil {
		return name, fmt.Errorf("schema %s: %w", id, err)
	}
	digest := sha256.New()
	for _, part := range append(references, format.Reference{Name: cmp.Or(found.Type, format.Avro), Text: found.Text}) {
		fmt.Fprintf(digest, "%d:%s%d:%s", len(part.Name), part.Name, len(part.Text), part.Text)
	}
	return fmt.Sprintf("%s%x", name, digest.Sum(nil)[:8]), nil
}

// globalPrefix marks an Apicurio global id in the name of a writer.
const globalPrefix = "g"

// WriterID returns the id in a result of Registry.Writer.
func WriterID(name string) (ID, error) {
	name, _, _ = strings.Cut(name, "/")
	name, global := strings.CutPrefix(name, globalPrefix)
	id, err := ParseID(name)
	id.Global = global
	return id, err
}

// Probe asks whether an index of a field shows what a filter sees in the records of one writer. A filter asks through
// its own Decode, in Frame.Probe, so that the answer depends on the same registry and the same rights as its results.
type Probe struct {
	Writer string // from the index
	Path   []string

	// AsWritten is set if the id has the same schema here, and Registry.AsWritten is true.
	AsWritten bool
	// Implied has the canonical values that a filter may see where Protobuf has written nothing.
	Implied []string
}

func (r *Registry) probe(ctx context.Context, frame Frame, view knownSchema) error {
	p := frame.Probe
	writer, err := r.Writer(ctx, frame.ID)
	if err != nil || writer != p.Writer || view.unresolved != nil {
		return err
	}
	p.Implied = view.implied(p.Path)
	p.AsWritten, err = r.AsWritten(ctx, frame.ID, frame.Origin, p.Path)
	return err
}

// implied returns Probe.Implied for a path.
func (k knownSchema) implied(path []string) (values []string) {
	for _, message := range k.messages {
		values = append(values, "0", "false", "", enumDefault(message, path))
	}
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

// enumDefault returns the name that an unset enum at a path has, or "".
func enumDefault(message protoreflect.MessageDescriptor, path []string) string {
	var field protoreflect.FieldDescriptor
	for _, name := range path {
		switch {
		case field != nil && field.IsMap():
			field = field.MapValue()
		case message != nil:
			field = message.Fields().ByName(protoreflect.Name(name))
		default:
			return ""
		}
		if field == nil {
			return ""
		}
		message = field.Message()
	}
	if field == nil || field.Enum() == nil {
		return ""
	}
	return string(field.Enum().Values().Get(0).Name())
}
