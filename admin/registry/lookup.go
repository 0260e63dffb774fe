package registry

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/access"
)

// byID returns a readable version that has an id or a GUID. If the node knows it, it does not need the leader.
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

// cached is resolve without the leader. It returns nil unless the result is certain.
func (r *Reader) cached(l registry.Lookup) []*registry.Version { return r.loaded(l, r.linked()) }

// loaded is cached for a caller that knows whether a link may still copy contexts.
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

// readableFirst moves a readable version to the front, or returns nil.
func (r *Reader) readableFirst(state *registry.State, versions []*registry.Version) []*registry.Version {
	i := slices.Index(versions, r.readable(state, versions...))
	if i < 0 {
		return nil
	}
	versions[0], versions[i] = versions[i], versions[0]
	return versions
}

// resolve returns the versions that have an id or a GUID. The first is readable. A link can copy a record before its
// schema, and clients treat "not found" as final, so that response requires a complete copy.
func (r *Reader) resolve(ctx context.Context, l registry.Lookup) ([]*registry.Version, error) {
	var incomplete error
	if r.linked() && r.cached(l) == nil {
		incomplete = r.store.AwaitSource(ctx)
	}
	copying := !errors.Is(incomplete, registry.ErrSourceUnknown)
	if !copying { // a standby serves what it has while its source is down
		if versions := r.loaded(l, false); versions != nil {
			return versions, nil
		}
	}
	return query(ctx, r, func(state *registry.State) ([]*registry.Version, error) {
		match, err := state.Resolve(l)
		// Only an import fills a gap in the ids, which is no reason to fail for as long as the source is down.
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
		_ = r.need(access.Describe, match.Versions[0].Subject) // for the audit log: the response must not name it
		return nil, registry.Errorf(registry.Forbidden, "%s is not authorized to read schema %s: grant Describe on a "+
			"topic that uses it with `firn acl add`", r.caller.Who.Principal, l)
	})
}
