package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// source implements schema.Source by reading the built-in registry directly, without HTTP.
type source struct{ reader *Reader }

// refreshTimeout is how long the lookup of a cached id waits for the leader of _schemas before it uses the cache.
const refreshTimeout = time.Second

// resolve returns the versions that have a schema id. It prefers the leader's state to the cache, because a node
// without a registry listener does not otherwise learn of deletions.
func (s source) resolve(ctx context.Context, id schema.ID) ([]*registry.Version, error) {
	l := registry.Lookup{ID: id.Number, Topic: s.reader.topic, Subject: s.reader.topicContext}
	if id.Number == 0 {
		l.GUID = id.String()
	}
	known := s.reader.cached(l)
	if known == nil {
		return s.reader.resolve(ctx, l)
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	versions, err := s.reader.resolve(ctx, l)
	if errors.Is(sourceError(err), schema.ErrUnavailable) {
		return known, nil
	}
	return versions, err
}

// Schema implements schema.Source.
func (s source) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	versions, err := s.resolve(ctx, id)
	if err != nil {
		return schema.Stored{}, sourceError(cmp.Or(s.checkContext(), err))
	}
	return storedOf(versions[0], nil)
}

// checkContext returns an error if the named context has no schemas. Otherwise a misspelled name would turn every
// record into a dead letter.
func (s source) checkContext() error {
	prefix, _ := subjectname.Split(s.reader.topicContext)
	if state := s.reader.store.Cached(); prefix != "" && (state == nil || !slices.Contains(state.Contexts(), prefix)) {
		return fmt.Errorf("it has no schemas in the context %s", subjectname.ContextName(prefix))
	}
	return nil
}

// Subjects implements schema.Source.
func (s source) Subjects(ctx context.Context, id schema.ID) (subjects []string, err error) {
	versions, err := s.resolve(ctx, id)
	for _, v := range versions {
		subjects = append(subjects, v.Subject)
	}
	slices.Sort(subjects)
	return slices.Compact(subjects), sourceError(err)
}

// Versions implements schema.Source.
func (s source) Versions(ctx context.Context, subject string) (numbers []int, err error) {
	if subject, err = s.reader.locate(ctx, subject, registry.Latest, true); err != nil {
		return nil, sourceError(err)
	}
	versions, err := s.reader.Versions(ctx, subject, true)
	for _, v := range versions {
		numbers = append(numbers, int(v.Number))
	}
	return numbers, sourceError(err)
}

// Version implements schema.Source.
func (s source) Version(ctx context.Context, subject string, number int) (schema.Stored, error) {
	deleted := number != schema.Latest
	subject, err := s.reader.locate(ctx, subject, int32(number), deleted)
	if err != nil {
		return schema.Stored{}, sourceError(err)
	}
	v, err := s.reader.Version(ctx, subjectname.Resolve("", subject), int32(number), deleted)
	found, err := storedOf(v, err)
	if err != nil {
		return found, err
	}
	found.GUIDs = v.GUIDs()
	err = s.reader.withState(ctx, func(state *registry.State) error {
		own, name := subjectname.Split(v.Subject)
		for _, in := range state.Contexts() {
			if _, missing := state.Version(in+name, registry.Latest, true); missing == nil && in != own {
				found.OtherSubjects = append(found.OtherSubjects, in+name)
			}
		}
		return nil
	})
	return found, sourceError(err)
}

// IDs returns the numeric id and the GUIDs of every version, so that an export can avoid looking up ids that do not
// exist.
func (s source) IDs(ctx context.Context) ([]schema.ID, error) {
	if s.reader.linked() {
		if err := s.reader.store.AwaitSource(ctx); err != nil {
			return nil, sourceError(err)
		}
	}
	ids, err := query(ctx, s.reader, func(state *registry.State) (ids []schema.ID, _ error) {
		for _, subject := range state.Subjects("", true) {
			versions, _ := state.Versions(subject, true) // cannot fail for a subject that the state has just listed
			for _, v := range versions {
				ids = append(ids, schema.ID{Number: v.ID})
				for _, text := range v.GUIDs() {
					if guid, err := schema.ParseID(text); err == nil {
						ids = append(ids, guid)
					}
				}
			}
		}
		return ids, s.reader.checkUploaded(state, 0)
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

// sourceError converts a registry error to the error that a client of the REST API would get. Any other error is
// wrapped in schema.ErrUnavailable.
func sourceError(err error) error {
	if err == nil {
		return nil
	}
	if known, ok := errors.AsType[*registry.Error](err); ok {
		return &schema.ResponseError{Status: known.Status(), Code: known.Code, Message: err.Error()}
	}
	return fmt.Errorf("%w: %w", schema.ErrUnavailable, err)
}
