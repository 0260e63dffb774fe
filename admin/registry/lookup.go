package registry

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/security/access"
)

// byID returns a version that the caller may read and that has the given id or GUID. It contacts the leader of _schemas
// only if the cached state has no definite result.
func (r *Reader) byID(ctx context.Context, l registry.Lookup) (*registry.Version, error) {
	versions := r.cached(l)
	if versions == nil {
		var err error
		if versions, err = r.resolve(ctx, l); err != nil {
			return nil, err
		}
	}
	return versions[0], nil
}

// cached looks up a schema id or GUID like resolve, but uses only this node's cached state. It returns nil unless the
// cache has a definite match that the caller may read.
func (r *Reader) cached(l registry.Lookup) []*registry.Version { return r.loaded(l, r.linked()) }

// loaded looks up l in this node's cached state, and returns nil unless the result is final and the caller may read it.
// copying is true while a link may still copy more schema contexts; a provisional match, which those could override, is
// then not returned.
func (r *Reader) loaded(l registry.Lookup, copying bool) []*registry.Version {
	state := r.store.Cached()
	if state == nil {
		return nil
	}
	if match, err := state.Resolve(l); err == nil && match.Final && !(copying && match.Provisional) {
		return r.readableFirst(state, match.Versions)
	}
	return nil
}

// readableFirst moves a version that the caller may read to the front of versions. It returns nil if there is none.
func (r *Reader) readableFirst(state *registry.State, versions []*registry.Version) []*registry.Version {
	i := slices.Index(versions, r.readable(state, versions...))
	if i < 0 {
		return nil
	}
	versions[0], versions[i] = versions[i], versions[0]
	return versions
}

// resolve returns the versions with the id or GUID in l, starting with one that the caller may read. If a link copies
// the schemas and the cache has no match, resolve first waits for the link to catch up: a link can copy a record before
// its schema, and clients treat "not found" as final.
func (r *Reader) resolve(ctx context.Context, l registry.Lookup) ([]*registry.Version, error) {
	var incomplete error
	if r.linked() && r.cached(l) == nil {
		incomplete = r.store.AwaitSource(ctx)
	}
	copying := !errors.Is(incomplete, registry.ErrSourceUnknown)
	if !copying { // the link has stopped or its source is down: serve the schemas that are already copied
		if versions := r.loaded(l, false); versions != nil {
			return versions, nil
		}
	}
	return query(ctx, r, func(state *registry.State) ([]*registry.Version, error) {
		match, err := state.Resolve(l)
		// An unused id below the highest one can only appear through an import. That is rare, so report such an id as not
		// found even while the source is down.
		inGap := l.GUID == "" && l.ID <= state.Stats().HighestID && len(state.Contexts()) == 1
		switch {
		case err != nil:
			return nil, err
		case incomplete != nil && (!match.Final && (copying || !inGap) || match.Provisional && copying):
			return nil, registry.Errorf(registry.StoreError, "Schema %s may not be copied yet: %v.", l, incomplete)
		case len(match.Versions) == 0:
			if err := r.checkUploaded(state, l.ID); err != nil {
				return nil, err
			}
			return nil, registry.Errorf(registry.SchemaNotFound, "Schema %s not found", l)
		}
		if versions := r.readableFirst(state, match.Versions); versions != nil {
			return versions, nil
		}
		// Called only to audit the denial: its error would reveal the subject.
		_ = r.need(access.Describe, match.Versions[0].Subject)
		return nil, registry.Errorf(registry.Forbidden, "%s is not authorized to read schema %s: grant Describe on a "+
			"topic that uses it with `firn acl add`", r.caller.Who.Principal, l)
	})
}
