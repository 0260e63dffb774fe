package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/jsontree"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

var errInvalidNewest = errors.New("it is invalid, or a schema that it references is unreadable")

// Origin says where a key or value is from, which decides its subject.
type Origin struct {
	Topic string
	Key   bool
}

// SubjectOf returns the subject under which a topic's producers registered a schema, or "" if it cannot tell. Other
// subjects with the same schema must not be used, because their owners may evolve it differently. records are the
// schema's RecordName, or the names of its Protobuf messages.
func SubjectOf(ctx context.Context, source Source, id ID, origin Origin, records ...string) (string, error) {
	names, err := source.Subjects(ctx, id)
	if err != nil || len(names) == 0 {
		return "", err
	}
	// The subject names of TopicNameStrategy, TopicRecordNameStrategy and RecordNameStrategy, in the schema context that
	// all of names share.
	in, _ := subjectname.Split(names[0])
	own := []string{in + origin.Topic + "-value"}
	if origin.Key {
		own[0] = in + origin.Topic + "-key"
	}
	for _, record := range records {
		if record != "" {
			own = append(own, in+origin.Topic+"-"+record, in+record)
		}
	}
	if at := slices.IndexFunc(own, func(name string) bool { return slices.Contains(names, name) }); at >= 0 {
		return own[at], nil
	}
	if len(slices.Compact(slices.Clone(names))) != 1 {
		return "", nil
	}
	// The schema's only subject is not named after the topic, as when the topic was copied or renamed. Use it, unless the
	// topic has a subject of its own; in that case the schema was presumably deleted from the topic's subject.
	const requests = 3 // a file may have hundreds of messages
	for _, name := range own[:min(len(own), requests)] {
		if versions, err := source.Versions(ctx, name); len(versions) > 0 || errors.Is(err, ErrUnavailable) {
			return "", err
		}
	}
	return names[0], ctx.Err()
}

// RecordName returns the full name of an Avro schema or the title of a JSON Schema, or "".
func RecordName(stored Stored) string {
	tree, _ := jsontree.Parse([]byte(stored.Text)) // fails for Protobuf, which is not JSON
	object, isObject := tree.(*jsontree.Object)
	switch {
	case !isObject:
		return ""
	case stored.Type == format.JSON:
		return object.String("title")
	case object.String("namespace") == "" || strings.Contains(object.String("name"), "."):
		return object.String("name")
	}
	return object.String("namespace") + "." + object.String("name")
}

// newestOf returns the newest version of a subject. If the subject is soft-deleted, that is its last version.
func newestOf(ctx context.Context, source Source, subject string) (Stored, error) {
	newest, err := source.Version(ctx, subject, Latest)
	if errors.Is(err, ErrNotFound) {
		var versions []int
		if versions, err = source.Versions(ctx, subject); len(versions) == 0 {
			return Stored{}, cmp.Or(err, ErrNotFound)
		}
		newest, err = source.Version(ctx, subject, slices.Max(versions))
	}
	newest.Subject = subject
	return newest, err
}

// lookUpView prepares to decode a writer's schema for Frame.Typed. If the newest schema exists but cannot be read,
// values are decoded with the writer's, and say so.
func (r *Registry) lookUpView(ctx context.Context, key schemaKey, writer loadedSchema) (knownSchema, error) {
	newest, err := writer, ErrForbidden
	if !key.hidden {
		newest, err = r.loadNewest(ctx, key, writer)
	}
	switch {
	case isOutage(err) || errors.Is(err, ErrBusy):
		return knownSchema{}, err
	case errors.Is(err, ErrForbidden):
		newest, err = writer, fmt.Errorf("%w; ask for read access to the subject", ErrForbidden)
	case err != nil:
		newest = writer
	}
	known := typedSchema(writer.parsed, newest.parsed, err)
	known.size = newest.size
	if newest.parsed != writer.parsed {
		known.subject = newest.Subject
	}
	return known, nil
}

// loadNewest returns the newest version of the writer's subject. It returns writer if there is no subject, or if that
// has changed to another format.
func (r *Registry) loadNewest(ctx context.Context, key schemaKey, writer loadedSchema) (loadedSchema, error) {
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	records := []string{RecordName(writer.Stored)}
	if file := writer.parsed.Protobuf(); file != nil {
		records = nil
		for _, message := range messagesOf(file) {
			records = append(records, string(message.FullName()))
		}
	}
	var newest Stored
	subject, err := SubjectOf(lookup, r.source, key.ID, key.Origin, records...)
	if subject != "" && err == nil {
		newest, err = newestOf(lookup, r.source, subject)
	}
	switch {
	case err != nil && lookup.Err() != nil && !isOutage(err):
		return writer, fmt.Errorf("%w: %w", ErrUnavailable, lookup.Err())
	case err != nil && !errors.Is(err, ErrNotFound):
		return writer, explain(err)
	case err != nil || subject == "" || cmp.Or(newest.Type, format.Avro) != writer.parsed.Kind(),
		newest.Text == writer.Text && slices.Equal(newest.References, writer.References):
		return writer, nil
	}
	loaded, err := r.load(ctx, key, newest, writer.size)
	if err != nil && !isOutage(err) && !errors.Is(err, ErrBusy) {
		err = errInvalidNewest // the cause may quote it
	}
	return loaded, err
}

// AsWritten reports whether Frame.Typed gives the field at a path the same values with and without Frame.Written,
// for all records with a writer's schema. If not, a default, a rename or a type is involved, or the newest schema is
// unreadable. A path has the names of fields and the keys of maps, and passes through lists.
//
// One difference remains: a Protobuf field that the message lacks may be 0, false, "" or an enum's first value.
func (r *Registry) AsWritten(ctx context.Context, id ID, origin Origin, path []string) (bool, error) {
	known, err := r.schema(ctx, schemaKey{ID: id, Origin: origin, typed: true})
	if err != nil {
		return false, fmt.Errorf("schema %s: %w", id, err)
	}
	return known.unresolved == nil && known.asWritten(path), nil
}
