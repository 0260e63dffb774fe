package typedtest

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/twmb/avro"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/schema"
)

// Registry is an in-memory schema.Source. Schema ids start at 1, and the first four bytes of a GUID are read as the id.
type Registry struct {
	Stored   []schema.Stored
	Requests atomic.Int64
	// FailAt, if not 0, makes the request with that number (counting from 1) fail with schema.ErrUnavailable.
	FailAt int64
}

// Add registers the next version of a subject, and returns the wire format prefix for its schema id.
func (r *Registry) Add(subject, kind, text string, references ...schema.Reference) (prefix string) {
	stored := schema.Stored{Subject: subject, Type: kind, Text: text, References: references}
	stored.ID, stored.Version = int32(len(r.Stored)+1), len(r.versionsOf(subject))+1
	r.Stored = append(r.Stored, stored)
	return Prefix(stored.ID)
}

// Prefix returns the five-byte wire format prefix for a schema id: a zero byte and the big-endian id.
func Prefix(id int32) string { return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id))) }

// Avro registers a schema and returns its serializer.
func (r *Registry) Avro(subject, text string) func(value any) string {
	prefix, parsed := r.Add(subject, "", text), avro.MustParse(text)
	return func(value any) string {
		encoded, err := parsed.AppendEncode([]byte(prefix), value)
		invariant.Check(err == nil, "encode %v: %v", value, err)
		return string(encoded)
	}
}

// Record returns the Avro schema of a record named Row. fields is a comma-separated list of JSON field definitions.
func Record(fields string) string { return `{"type":"record","name":"Row","fields":[` + fields + `]}` }

func (r *Registry) versionsOf(subject string) []schema.Stored {
	return slices.DeleteFunc(slices.Clone(r.Stored), func(s schema.Stored) bool { return s.Subject != subject })
}

func (r *Registry) request() error {
	if r.Requests.Add(1) == r.FailAt {
		return schema.ErrUnavailable
	}
	return nil
}

func (r *Registry) find(list []schema.Stored, number int) (schema.Stored, error) {
	if err := r.request(); err != nil {
		return schema.Stored{}, err
	}
	if number < 1 || number > len(list) || list[number-1].Text == "" {
		return schema.Stored{}, schema.ErrNotFound
	}
	return list[number-1], nil
}

// Schema implements schema.Source.
func (r *Registry) Schema(_ context.Context, id schema.ID) (schema.Stored, error) {
	return r.find(r.Stored, int(id.Number)+int(binary.BigEndian.Uint32(id.GUID[:])))
}

// Subjects implements schema.Source.
func (r *Registry) Subjects(ctx context.Context, id schema.ID) (subjects []string, _ error) {
	found, err := r.Schema(ctx, id)
	for _, stored := range r.Stored {
		if stored.Text == found.Text {
			subjects = append(subjects, stored.Subject)
		}
	}
	return subjects, err
}

// Versions implements schema.Source.
func (r *Registry) Versions(_ context.Context, subject string) (versions []int, _ error) {
	for _, stored := range r.versionsOf(subject) {
		versions = append(versions, stored.Version)
	}
	return versions, r.request()
}

// Version implements schema.Source.
func (r *Registry) Version(_ context.Context, subject string, version int) (schema.Stored, error) {
	versions := r.versionsOf(subject)
	if version == schema.Latest {
		version = len(versions)
	}
	return r.find(versions, version)
}

// IDs returns the numeric ids of all schemas.
func (r *Registry) IDs(context.Context) (ids []schema.ID, _ error) {
	for _, stored := range r.Stored {
		ids = append(ids, schema.ID{Number: stored.ID})
	}
	return ids, r.request()
}
