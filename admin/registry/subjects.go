package registry

import (
	"net/http"
	"slices"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/security/access"
)

func listSubjects(r *request) (any, error) {
	return query(r.ctx, &r.Reader, func(state *registry.State) ([]string, error) {
		deletedOnly := r.flag("deletedOnly")
		subjects, err := r.subjects(state, allContexts, deletedOnly || r.flag("deleted"))
		if deletedOnly {
			subjects = slices.DeleteFunc(subjects, func(subject string) bool {
				_, err := state.Version(subject, registry.Latest, false)
				return err == nil
			})
		}
		return page(r, subjects), err
	})
}

func listVersions(r *request) (any, error) {
	if r.topic != "" { // a client that decodes a topic does not know the topic's schema context
		return inAnyContext(listOwnVersions)(r)
	}
	return listOwnVersions(r)
}

func listOwnVersions(r *request) (any, error) {
	deletedOnly := r.flag("deletedOnly")
	versions, err := r.Versions(r.ctx, r.subject, deletedOnly || r.flag("deleted"))
	var numbers []int32
	for _, v := range versions {
		if v.Deleted || !deletedOnly {
			numbers = append(numbers, v.Number)
		}
	}
	return page(r, numbers), err
}

func getVersion(r *request) (any, error) {
	v, err := r.Version(r.ctx, r.subject, r.number, r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return r.versionResponse(v)
}

func listReferrers(r *request) (any, error) {
	return query(r.ctx, &r.Reader, func(state *registry.State) (ids []int32, _ error) {
		v, err := state.Version(r.subject, r.number, r.number != registry.Latest)
		if err != nil {
			return nil, err
		}
		for _, referrer := range state.Referrers(v) {
			if !referrer.Deleted {
				ids = append(ids, referrer.ID)
			}
		}
		slices.Sort(ids)
		return page(r, slices.Compact(ids)), nil
	})
}

func findVersion(r *request) (any, error) {
	wanted, err := r.registration()
	if err != nil {
		return nil, err
	}
	return r.search(wanted.Schema, func(state *registry.State) (*registry.Version, error) {
		return state.Find(r.subject, wanted.Schema, wanted.Normalize, r.flag("deleted"))
	})
}

// search calls find, with memory reserved for parsing schema, and returns the response for the version found.
func (r *request) search(schema registry.Schema, find func(*registry.State) (*registry.Version, error)) (any, error) {
	v, err := compare(r, schema, find)
	if err != nil {
		return nil, err
	}
	return r.versionResponse(v)
}

// findByMetadata returns the subject's latest version whose metadata properties match all ?key= and ?value= pairs.
func findByMetadata(r *request) (any, error) {
	keys, values := r.parameters["key"], r.parameters["value"]
	if len(keys) != len(values) {
		return nil, registry.Errorf(http.StatusBadRequest, "Each parameter key needs a parameter value.")
	}
	return r.search(registry.Schema{}, func(state *registry.State) (*registry.Version, error) {
		versions, err := state.Versions(r.subject, r.flag("deleted"))
		if err != nil {
			return nil, err
		}
		for _, v := range slices.Backward(versions) {
			properties := v.Properties()
			if slices.EqualFunc(keys, values, func(key, value string) bool { return properties[key] == value }) {
				return v, nil
			}
		}
		return nil, registry.Errorf(registry.SchemaNotFound, "Schema not found")
	})
}

func register(r *request) (any, error) {
	change, err := r.registration()
	if err != nil {
		return nil, err
	}
	// Choosing an id needs Alter on the cluster: all subjects share the id space, and a high id could exhaust it.
	if change.ID > 0 {
		if err := r.need(access.Alter, ""); err != nil {
			return nil, err
		}
	}
	result, err := r.write(change)
	if err != nil {
		return nil, err
	}
	document, err := r.schemaResponse(&registry.Version{Schema: result.Schema})
	document.ID, document.GUID, document.Version = result.ID, result.GUID, result.Versions[0]
	return document, err
}

func checkCompatibility(r *request) (any, error) {
	change, err := r.registration()
	if err != nil {
		return nil, err
	}
	reasons, err := compare(r, change.Schema, func(state *registry.State) ([]string, error) {
		return state.Check(r.subject, r.number, change.Schema, change.Normalize)
	})
	document := map[string]any{"is_compatible": len(reasons) == 0}
	if r.flag("verbose") {
		document["messages"] = append([]string{}, reasons...)
	}
	return document, err
}

func deleteVersion(r *request) (any, error) {
	result, err := r.write(registry.Change{
		Operation: registry.DeleteVersion, Version: r.number, Permanent: r.flag("permanent"),
	})
	if err != nil {
		return nil, err
	}
	return result.Versions[0], nil
}

func deleteSubject(r *request) (any, error) {
	change := registry.Change{Operation: registry.DeleteSubject, Permanent: r.flag("permanent")}
	result, err := r.write(change)
	return result.Versions, err
}
