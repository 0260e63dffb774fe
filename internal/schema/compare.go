package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/schema/format"
)

// maxUnknownIDs is the number of unknown schema ids in record keys after which a Comparison stops checking keys. The
// same limit applies separately to values. It bounds the lookups for binary data, such as numbers, that only appears to
// start with a schema id.
const maxUnknownIDs = 1000

// Comparison checks, for records that are copied between clusters, that each schema id refers to the same schema in the
// source and target registries. It remembers the ids that passed, and is not safe for concurrent use.
type Comparison struct {
	// Open returns the two registries, with nil for a side that has no registry. It is called at the first record with a
	// schema id.
	Open func() (source, target *Registry, err error)
	// Note is called with a warning if Check stops checking keys or values because they have maxUnknownIDs unknown ids. It
	// is not called if the source has no registry.
	Note func(text string)

	source, target *Registry
	passed         map[ID]bool // the ids that passed the check; nil until Open has succeeded
	unknown        [2]int      // the number of unknown ids in keys, and in values
}

// Check returns an error if the schema id of the record's key or value refers to different schemas in the two
// registries, is known to only one of them, or cannot be looked up. It stops checking keys, or values, once they have
// had maxUnknownIDs ids that neither registry knows.
func (c *Comparison) Check(ctx context.Context, record *kgo.Record) error {
	if err := c.check(ctx, "keys", record.Key, Header(record, KeyHeader), &c.unknown[0]); err != nil {
		return err
	}
	return c.check(ctx, "values", record.Value, Header(record, ValueHeader), &c.unknown[1])
}

func (c *Comparison) check(ctx context.Context, field string, data, header []byte, unknown *int) (err error) {
	frame, framed := Unframe(data, header)
	if !framed || c.passed[frame.ID] || *unknown == maxUnknownIDs {
		return nil
	}
	if c.passed == nil {
		if c.source, c.target, err = c.Open(); err != nil {
			return err
		}
		c.passed = map[ID]bool{}
	}
	known, err := c.compare(ctx, frame.ID)
	if err != nil {
		return err
	}
	c.passed[frame.ID] = true
	if !known {
		*unknown++
		if *unknown == maxUnknownIDs && c.source != nil {
			c.Note(fmt.Sprintf("the %s have %d unknown schema ids, so they count as binary data and are not checked further",
				field, maxUnknownIDs))
		}
	}
	return nil
}

func (c *Comparison) compare(ctx context.Context, id ID) (known bool, err error) {
	here, err := c.source.definition(ctx, id)
	if err != nil {
		return false, fmt.Errorf("read schema %s of the source: %w", id, err)
	}
	there, err := c.target.definition(ctx, id)
	switch {
	case err != nil:
		return false, fmt.Errorf("read schema %s of the target: %w", id, err)
	case here == there:
		return here != "", nil
	case here == "":
		return false, fmt.Errorf("schema id %s is unknown at the source, and may stand for another schema at the target", id)
	case there == "":
		return false, fmt.Errorf("schema id %s is unknown at the target", id)
	}
	return false, fmt.Errorf("schema id %s stands for another schema at the target", id)
}

// definition returns a string for comparing schemas: the schema's type and text, followed by the schemas that it
// references. It returns "" if r is nil or the id is unknown.
func (r *Registry) definition(ctx context.Context, id ID) (string, error) {
	if r == nil {
		return "", nil
	}
	stored, err := r.source.Schema(ctx, id)
	if errors.Is(err, ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	references, err := referencesOf(ctx, r.source, stored)
	if err != nil {
		return "", err
	}
	parts := []string{cmp.Or(stored.Type, format.Avro) + stored.Text}
	for _, reference := range references {
		parts = append(parts, reference.Name+" "+reference.Text)
	}
	slices.Sort(parts[1:])
	return strings.Join(parts, "\x00"), nil
}
