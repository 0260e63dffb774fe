package registry

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/broker/registry"
)

// getByID uses the parameter subject only to select the context. Deserializers pass the subject of the topic that they
// read, which need not have the schema.
func getByID(r *request) (any, error) {
	if _, err := registry.ParseSubject(r.parameters.Get("subject")); err != nil {
		return nil, err
	}
	v, err := r.ByID(r.ctx, r.id)
	if err != nil {
		return nil, err
	}
	document, err := r.schemaResponse(&v.Schema, v.GUID())
	if err == nil && r.flag("fetchMaxId") {
		document.MaxID, err = query(r.ctx, &r.Reader, func(state *registry.State) (int32, error) {
			return state.Stats().HighestID, nil
		})
	}
	return document, err
}

func getByGUID(r *request) (any, error) {
	v, err := r.ByGUID(r.ctx, r.guid)
	if err != nil {
		return nil, err
	}
	return r.schemaResponse(&v.Schema, v.GUID())
}

type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// usesOfID returns the sorted versions of readable subjects that have the request's id.
func (r *request) usesOfID() ([]subjectVersion, error) {
	return query(r.ctx, &r.Reader, func(state *registry.State) (uses []subjectVersion, err error) {
		versions := state.ByID(r.id)
		for _, v := range versions {
			if !r.hides(v.Subject) && (!v.Deleted || r.flag("deleted")) {
				uses = append(uses, subjectVersion{v.Subject, v.Number})
			}
		}
		slices.SortFunc(uses, func(a, b subjectVersion) int {
			return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
		})
		_, err = r.pick(state, r.id, versions)
		return uses, err
	})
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

func listIDsOfGUID(r *request) (any, error) {
	v, err := r.ByGUID(r.ctx, r.guid)
	if err != nil {
		return nil, err
	}
	return []map[string]any{{"context": ".", "id": v.ID}}, nil
}

func listSchemas(r *request) (any, error) {
	prefix, err := r.prefix()
	if err != nil {
		return nil, err
	}
	all, err := query(r.ctx, &r.Reader, func(state *registry.State) (all []*registry.Version, _ error) {
		for _, subject := range slices.DeleteFunc(state.Subjects(prefix, true), r.hides) {
			versions, _ := state.Versions(subject, r.flag("deleted"))
			if r.flag("latestOnly") && len(versions) > 0 {
				versions = versions[len(versions)-1:]
			}
			all = append(all, versions...)
		}
		return all, nil
	})
	r.parameters.Del("format") // a list parses no schemas
	documents := []*schemaDocument{}
	for _, v := range page(r, all) {
		document, _ := r.versionResponse(v)
		documents = append(documents, document)
	}
	return documents, err
}
