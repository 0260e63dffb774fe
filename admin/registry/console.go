package registry

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// Console serves the JSON API behind the console's Schemas screen, on the node's HTTP listener.
type Console struct {
	*Stores
	// Withheld makes all routes reject their requests. It is set if a Kafka listener requires authentication, while the
	// HTTP listener gives remote callers read-only access without it.
	Withheld bool
}

// Routes returns the routes of the JSON API about schemas.
func (s *Console) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathSchemas, Handler: consoleHandler(s, s.subjects),
			Needs: "Describe on each subject's topic",
			Description: "Returns [Subjects] of the cluster's own schema registry. `sort` is `name`, `version` or `id`. " +
				"`deleted=true` includes soft-deleted subjects. `attached` selects the registry of an attached cluster.",
		},
		{
			Pattern: "GET " + view.PathSchemas + "/{subject}", Handler: consoleHandler(s, s.subject),
			Needs: "Describe on the subject's topic",
			Description: "Returns a [Subject] with the schemas of `version` and `compare`: by default, the latest version " +
				"and the one before it. `attached` selects the registry of an attached cluster.",
		},
	}
}

func consoleHandler[T any](s *Console, handle func(*http.Request, *Reader) (T, error)) call.Handler {
	return call.JSON(func(r *http.Request, c *call.Caller) (document T, err error) {
		if s.Withheld {
			return document, call.Reject(http.StatusForbidden, "this listener does not show schemas, because it has no "+
				"authentication while the node's Kafka clients do: set firn.http.security.listener on the node")
		}
		reader, err := s.choose(r, r.URL.Query().Get("attached"), c)
		if err == nil {
			document, err = handle(r, reader)
		}
		if known, ok := errors.AsType[*registry.Error](err); ok && known.Status() < http.StatusInternalServerError {
			err = call.Reject(known.Status(), "%s", known.Message)
		}
		return document, err
	})
}

func (*Console) subjects(r *http.Request, reader *Reader) (list view.Subjects, err error) {
	matches, deleted := call.Search(r), r.URL.Query().Get("deleted") == "true"
	rows, err := query(r.Context(), reader, func(state *registry.State) (rows []view.SchemaVersion, _ error) {
		for _, subject := range state.Subjects("", deleted) {
			if !matches(subject) || reader.hides(subject) {
				continue
			}
			if versions, _ := state.Versions(subject, true); len(versions) > 0 {
				rows = append(rows, versionView(versions[latestIndex(versions)]))
			}
		}
		return rows, nil
	})
	if err != nil {
		return list, err
	}
	list.Subjects, list.Page, err = call.List(r, rows, call.Orders[view.SchemaVersion]{
		"name":    call.ByText(func(v view.SchemaVersion) string { return v.Subject }),
		"version": call.ByNumber(func(v view.SchemaVersion) int { return int(v.Version) }),
		"id":      call.ByNumber(func(v view.SchemaVersion) int { return int(v.ID) }),
	}, "name")
	return list, err
}

// latestIndex returns the index of the last version that is not deleted, or the last index if all are deleted.
func latestIndex(versions []*registry.Version) int {
	for i, v := range slices.Backward(versions) {
		if !v.Deleted {
			return i
		}
	}
	return len(versions) - 1
}

func (s *Console) subject(r *http.Request, reader *Reader) (subject view.Subject, err error) {
	name := r.PathValue("subject")
	versions, err := reader.Versions(r.Context(), name, true)
	if err != nil {
		return subject, err
	}
	shown, noVersion := requestedIndex(r, "version", versions, latestIndex(versions))
	compared, noOther := requestedIndex(r, "compare", versions, shown-1)
	if err := cmp.Or(noVersion, noOther); err != nil {
		return subject, err
	}
	err = reader.parsing(r.Context(), versions[shown], func(state *registry.State) error {
		subject.Schema = *textView(state, versions[shown])
		return nil
	})
	if err == nil && compared >= 0 {
		err = reader.parsing(r.Context(), versions[compared], func(state *registry.State) error {
			subject.Compared = textView(state, versions[compared])
			return nil
		})
	}
	if err != nil {
		return subject, err
	}
	for _, v := range slices.Backward(versions) {
		subject.Versions = append(subject.Versions, versionView(v))
	}
	if topic, found := s.Image().Topic(reader.topicOf(name).Name); found {
		subject.Topic = topic.Name
	}
	subject.Compatibility, subject.Mode, err = reader.Settings(r.Context(), name)
	return subject, err
}

// requestedIndex returns the index in versions of the version that a query parameter names, or fallback if the
// parameter is absent.
func requestedIndex(r *http.Request, parameter string, versions []*registry.Version, fallback int) (int, error) {
	text := r.URL.Query().Get(parameter)
	if text == "" {
		return fallback, nil
	}
	i := slices.IndexFunc(versions, func(v *registry.Version) bool { return strconv.Itoa(int(v.Number)) == text })
	if i < 0 {
		return 0, call.Reject(http.StatusNotFound, "the subject has no version %.20q", text)
	}
	return i, nil
}

func versionView(v *registry.Version) view.SchemaVersion {
	return view.SchemaVersion{Subject: v.Subject, Version: v.Number, ID: v.ID, Type: v.Type, Deleted: v.Deleted}
}

func textView(state *registry.State, v *registry.Version) *view.SchemaText {
	references := make([]view.SchemaReference, len(v.References))
	for i, reference := range v.References {
		reference.Subject = subjectname.Resolve(v.Context(), reference.Subject)
		references[i] = view.SchemaReference(reference)
	}
	text := schema.Indent(state.Served(v))
	return &view.SchemaText{Version: v.Number, GUID: v.GUID(), Text: text, References: references}
}
