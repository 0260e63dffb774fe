package registry

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// lookup returns the request's schema id or GUID, with the subject and topic that help to choose its schema context.
func (r *request) lookup() registry.Lookup {
	subject := subjectname.Qualify(r.context, r.parameters.Get("subject"))
	return registry.Lookup{ID: r.id, GUID: r.guid, Subject: subject, Topic: r.topic}
}

func getByID(r *request) (any, error) {
	if _, err := registry.ParseSubject(r.parameters.Get("subject")); err != nil {
		return nil, err
	}
	v, err := r.byID(r.ctx, r.lookup())
	if err != nil {
		return nil, err
	}
	document, err := r.schemaResponse(v)
	if v.Context() != "" { // clients need the subject to resolve the schema's references in the right context
		document.Subject, document.Version = v.Subject, v.Number
	}
	if err == nil && r.flag("fetchMaxId") {
		document.MaxID, err = query(r.ctx, &r.Reader, func(state *registry.State) (int32, error) {
			return state.Stats().HighestID, nil
		})
	}
	return document, err
}

type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// usesOfID returns the subject versions that have the request's schema id, sorted. It omits subjects that the caller
// may not read and, without ?deleted=true, soft-deleted versions.
func (r *request) usesOfID() (uses []subjectVersion, err error) {
	versions, err := r.resolve(r.ctx, r.lookup())
	for _, v := range versions {
		if !r.hides(v.Subject) && (!v.Deleted || r.flag("deleted")) {
			uses = append(uses, subjectVersion{v.Subject, v.Number})
		}
	}
	slices.SortFunc(uses, func(a, b subjectVersion) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return uses, err
}

func listVersionsOfID(r *request) (any, error) {
	uses, err := r.usesOfID()
	return page(r, uses), err
}

func listSubjectsOfID(r *request) (any, error) {
	uses, err := r.usesOfID()
	var subjects []string
	for _, use := range uses {
		subjects = append(subjects, use.Subject)
	}
	return page(r, slices.Compact(subjects)), err
}

// listIDsOfGUID lists the schema's id in each context where the caller may read it, starting with the context that the
// GUID resolves to.
func listIDsOfGUID(r *request) (any, error) {
	first, err := r.byID(r.ctx, r.lookup())
	if err != nil {
		return nil, err
	}
	var ids []map[string]any
	listed := map[string]bool{}
	err = r.withState(r.ctx, func(state *registry.State) error {
		for _, v := range append([]*registry.Version{first}, state.ByGUID(r.guid)...) {
			if !listed[v.Context()] && r.readable(state, v) != nil {
				listed[v.Context()] = true
				ids = append(ids, map[string]any{"context": subjectname.ContextName(v.Context()), "id": v.ID})
			}
		}
		return nil
	})
	return ids, err
}

func listSchemas(r *request) (any, error) {
	all, err := query(r.ctx, &r.Reader, func(state *registry.State) (all []*registry.Version, _ error) {
		subjects, err := r.subjects(state, "", true)
		if err != nil {
			return nil, err
		}
		for _, subject := range subjects {
			versions, _ := state.Versions(subject, r.flag("deleted"))
			if r.flag("latestOnly") && len(versions) > 0 {
				versions = versions[len(versions)-1:]
			}
			all = append(all, versions...)
		}
		return all, nil
	})
	if r.parameters.Get("format") != storedFormat {
		r.parameters.Del("format") // reformatting would parse every schema on each request
	}
	documents := []*schemaDocument{}
	for _, v := range page(r, all) {
		document, err := r.versionResponse(v)
		if err != nil {
			return nil, err
		}
		documents = append(documents, document)
	}
	return documents, err
}
