package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema"
)

// source reads the cluster's schemas within a node.
type source struct{ reader *Reader }

// Schema implements schema.Source.
func (s source) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	if id.Number == 0 {
		return storedOf(s.reader.ByGUID(ctx, id.String()))
	}
	return storedOf(s.reader.ByID(ctx, id.Number))
}

// Subjects implements schema.Source.
func (s source) Subjects(ctx context.Context, id schema.ID) ([]string, error) {
	subjects, err := query(ctx, s.reader, func(state *registry.State) (subjects []string, err error) {
		key, versions := any(id.Number), state.ByID(id.Number)
		if id.Number == 0 {
			key, versions = id, state.ByGUID(id.String())
		}
		for _, v := range versions {
			subjects = append(subjects, v.Subject)
		}
		_, err = s.reader.pick(state, key, versions)
		return subjects, err
	})
	slices.Sort(subjects)
	return slices.Compact(subjects), sourceError(err)
}

// Versions implements schema.Source.
func (s source) Versions(ctx context.Context, subject string) (numbers []int, err error) {
	versions, err := s.reader.Versions(ctx, subject, true)
	for _, v := range versions {
		numbers = append(numbers, int(v.Number))
	}
	return numbers, sourceError(err)
}

// Version implements schema.Source.
func (s source) Version(ctx context.Context, subject string, number int) (schema.Stored, error) {
	return storedOf(s.reader.Version(ctx, subject, int32(number), number != schema.Latest))
}

// IDs returns the number and the GUID of every version, so that an export need not look up ids that do not exist.
func (s source) IDs(ctx context.Context) ([]schema.ID, error) {
	ids, err := query(ctx, s.reader, func(state *registry.State) (ids []schema.ID, _ error) {
		for _, subject := range state.Subjects("", true) {
			versions, _ := state.Versions(subject, true) // the subject is listed
			for _, v := range versions {
				ids = append(ids, schema.ID{Number: v.ID})
				if guid, err := schema.ParseID(v.GUID()); err == nil {
					ids = append(ids, guid)
				}
			}
		}
		return ids, s.reader.checkArrived(state, nil)
	})
	return ids, sourceError(err)
}

func storedOf(v *registry.Version, err error) (schema.Stored, error) {
	if err != nil {
		return schema.Stored{}, sourceError(err)
	}
	found := schema.Stored{Subject: v.Subject, Version: int(v.Number), ID: v.ID, GUID: v.GUID()}
	found.Type, found.Text = v.Type, v.Text
	for _, r := range v.References {
		reference := schema.Reference{Name: r.Name, Subject: r.Subject, Version: int(r.Version)}
		found.References = append(found.References, reference)
	}
	return found, nil
}

// sourceError returns the error that a client of the REST API would get.
func sourceError(err error) error {
	if err == nil {
		return nil
	}
	if known, ok := errors.AsType[*registry.Error](err); ok {
		return &schema.ResponseError{Status: known.Status(), Code: known.Code, Message: err.Error()}
	}
	return fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
}
