package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/schema/format"
)

// Writer names what an id means in this registry, as ID/FINGERPRINT. Indexes store the name, so that a reader can tell
// whether it would decode with the same schema. With an error, the fingerprint is empty. Nothing is cached.
func (r *Registry) Writer(ctx context.Context, id ID) (name string, _ error) {
	if name = id.String() + "/"; id.Global {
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
