package schema

import (
	"context"
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// VersionSource is the part of a Source that resolves references.
type VersionSource interface {
	Version(ctx context.Context, subject string, version int) (Stored, error)
}

// Load fetches the schemas that stored references from source, and parses stored. It tolerates defects in the schema
// that a registry may have accepted.
func Load(ctx context.Context, source VersionSource, stored Stored) (*format.Schema, error) {
	references, err := referencesOf(ctx, source, stored)
	if err != nil {
		return nil, err
	}
	return parseStored(stored, references)
}

func referencesOf(ctx context.Context, source VersionSource, stored Stored) ([]format.Reference, error) {
	return appendReferences(ctx, nil, source, stored, map[Reference]bool{})
}

func parseStored(stored Stored, references []format.Reference) (*format.Schema, error) {
	parsed, err := format.ParseStored(stored.Type, stored.Text, references)
	if err != nil {
		return nil, fmt.Errorf("parse the schema: %w", err)
	}
	return parsed, nil
}

// appendReferences appends to dst the schemas that from references, directly or indirectly, with dependencies first. As
// in the registry, the first reference with a given name wins; for Avro, the first with a given name and subject.
func appendReferences(ctx context.Context, dst []format.Reference, source VersionSource, from Stored,
	seen map[Reference]bool,
) ([]format.Reference, error) {
	_, name := subjectname.Split(from.Subject)
	// Keep the subject's context prefix as written: an explicit default context overrides the context in the registry's
	// URL.
	in := strings.TrimSuffix(from.Subject, name)
	for _, reference := range from.References {
		reference.Subject = subjectname.Qualify(in, reference.Subject)
		key := Reference{Name: reference.Name}
		if from.Type == "" || from.Type == format.Avro { // Avro ignores the name, so unrelated references may share it
			key.Subject = reference.Subject
		}
		if seen[key] {
			continue
		}
		seen[key] = true
		if len(seen) > format.MaxReferences {
			return nil, fmt.Errorf("it has more than %d references", format.MaxReferences)
		}
		found, err := source.Version(ctx, reference.Subject, reference.Version)
		if err != nil {
			return nil, fmt.Errorf("version %d of %s: %w", reference.Version, reference.Subject, explain(err))
		}
		found.Subject = reference.Subject
		if dst, err = appendReferences(ctx, dst, source, found, seen); err != nil {
			return nil, err
		}
		dst = append(dst, format.Reference{Name: reference.Name, Text: found.Text})
	}
	return dst, nil
}
