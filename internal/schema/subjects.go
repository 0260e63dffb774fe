package schema

import (
	"context"
	"errors"
	"time"
)

// knownSubjects is the cached list of a schema's subjects. It expires, because a schema can gain subjects.
type knownSubjects struct {
	names   []string
	err     error
	expires time.Time
}

func (k knownSubjects) size() (bytes int) {
	const stringHeader = 16
	for _, name := range k.names {
		bytes += stringHeader + len(name)
	}
	return bytes
}

// Subjects returns the subjects under which a schema is registered. For a schema that is unknown, forbidden or cannot
// be parsed, it returns no subjects and no error. Its errors reveal nothing about the schema.
func (r *Registry) Subjects(ctx context.Context, id ID) ([]string, error) {
	if _, err := r.schema(ctx, schemaKey{ID: id}); err != nil { // first, because it limits the lookups of unknown ids
		if isOutage(err) || errors.Is(err, ErrAmbiguous) || errors.Is(err, ErrBusy) {
			return nil, err
		}
		return nil, ctx.Err()
	}
	r.mu.Lock()
	known := r.subjects[id]
	r.mu.Unlock()
	if time.Now().Before(known.expires) {
		return known.names, known.err
	}
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	names, err := r.source.Subjects(lookup, id)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err == nil:
		known = knownSubjects{names: names}
	case errors.Is(err, ErrNotFound):
		known = knownSubjects{}
	case known.names == nil: // known subjects stay valid while the registry is down
		known.err = explain(err)
	}
	known.expires = time.Now().Add(cacheTTL)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.subjects == nil || len(r.subjects) >= maxSchemas || r.subjectBytes > maxSubjectBytes {
		r.subjects, r.subjectBytes = map[ID]knownSubjects{}, 0
	}
	r.subjectBytes += known.size() - r.subjects[id].size()
	r.subjects[id] = known
	return known.names, known.err
}
