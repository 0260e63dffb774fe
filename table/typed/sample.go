package typed

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// maxVersions limits the schema versions that are read from the registry in addition to those of the sampled records.
// Each takes a request.
const maxVersions = 1000

// Sample decodes sampled records and remembers their schemas, from which it derives a table's columns.
type Sample struct {
	decoder *Decoder
	seen    []*usedType

	decodedKeys, binaryKeys int
}

// Sample returns an empty sample.
func (s *Schemas) Sample(ctx context.Context, options Options) *Sample {
	return &Sample{decoder: s.Decoder(ctx, options)}
}

// Decode is like Decoder.Decode, but treats a key that fails to decode with its apparent schema as binary data, unless
// Options.TextKeys is set. For example, a long can start like a schema id, and Kafka Streams appends a window's start
// time to a key.
func (s *Sample) Decode(record *columns.Record) (*connect.Event, error) {
	event, err := s.decoder.Decode(record)
	_, framed := keyFrame(record)
	options := &s.decoder.options
	undecoded := err != nil && framed && !EndsRun(err) && !options.RawKeys && !options.TextKeys
	if undecoded {
		options.RawKeys = true
		event, err = s.decoder.Decode(record)
		options.RawKeys = false
	}
	if err != nil {
		return nil, err
	}
	if framed && !undecoded {
		s.decodedKeys++
	} else if undecoded || !columns.IsText(record.Key) {
		s.binaryKeys++
	}
	used := s.decoder.used
	if used != nil && !slices.ContainsFunc(s.seen, func(t *usedType) bool { return t.root == used.root }) {
		s.seen = append(s.seen, used)
	}
	return event, nil
}

// KeyType returns the type for the key column: Binary if more sampled keys were binary data, such as numbers, than were
// decoded with a schema, and otherwise String.
func (s *Sample) KeyType() columns.Type {
	if s.binaryKeys > s.decodedKeys {
		return columns.Binary
	}
	return columns.String
}

// Fields returns the fields to pass to columns.Schema.Merge. They are the union of the sampled records' schemas and the
// other versions of their subjects.
func (s *Sample) Fields(topic string) (fields columns.Schema, err error) {
	subjects, shown, err := s.subjects(topic)
	if err != nil {
		return nil, err
	}
	var roots []*root
	covered := map[*usedType]bool{}
	for _, subject := range subjects {
		versions, err := s.versions(subject, max(maxVersions/len(subjects), 1))
		if err != nil {
			return nil, fmt.Errorf("read the versions of %s from the registry: %w", subject, err)
		}
		for _, version := range versions {
			first := len(roots)
			for _, t := range shown[subject] {
				if r := version.like(t.root); r != nil && !slices.Contains(roots[first:], r) {
					roots = append(roots, r)
				}
				covered[t] = covered[t] || version.identity == t.schema.identity
			}
		}
	}
	for _, t := range s.seen {
		// The schema is not among its subject's versions, or has no subject; merge it first so that the listed versions win.
		if !covered[t] {
			fields = columns.Unite(fields, t.fields(s.decoder.options.Debezium))
		}
	}
	for _, r := range roots {
		fields = columns.Unite(fields, r.fields(s.decoder.options.Debezium))
	}
	return fields, nil
}

// versions compiles up to limit of a subject's most recent versions, oldest first, skipping any that are unusable. It
// omits soft-deleted versions above the latest live one, since they were withdrawn as mistakes.
func (s *Sample) versions(subject string, limit int) (versions []*compiled, _ error) {
	ctx, source := s.decoder.ctx, s.decoder.schemas.source
	var numbers []int
	latest, err := source.Version(ctx, subject, schema.Latest)
	if err == nil {
		numbers, err = source.Versions(ctx, subject)
	}
	if err != nil && !errors.Is(err, schema.ErrNotFound) {
		return nil, err
	}
	numbers = slices.DeleteFunc(numbers, func(number int) bool { return number > latest.Version })
	for _, number := range numbers[max(len(numbers)-limit, 0):] {
		var version *compiled
		stored, err := source.Version(ctx, subject, number)
		if err == nil {
			version, err = compile(ctx, source, stored)
		}
		if err == nil {
			versions = append(versions, version)
		} else if EndsRun(err) {
			return nil, err
		}
	}
	return versions, nil
}
