package registry

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// allContexts, at the start of ?subjectPrefix=, matches subjects in every schema context.
const allContexts = ":*:"

func listContexts(r *request) (any, error) {
	return query(r.ctx, &r.Reader, func(state *registry.State) (names []string, _ error) {
		for _, prefix := range state.Contexts() {
			if prefix == "" || len(slices.DeleteFunc(state.Subjects(prefix, true), r.hides)) > 0 {
				names = append(names, subjectname.ContextName(prefix))
			}
		}
		return page(r, names), nil
	})
}

// subjects returns the subjects that match ?subjectPrefix= and that the caller may read. prefix is the default if the
// request has neither that parameter nor a context in its path.
func (r *request) subjects(state *registry.State, prefix string, deleted bool) ([]string, error) {
	if r.parameters.Has("subjectPrefix") || r.context != "" {
		prefix = r.parameters.Get("subjectPrefix")
	}
	prefix, everywhere := strings.CutPrefix(prefix, allContexts)
	prefix, err := registry.ParseSubject(subjectname.Qualify(r.context, prefix))
	wanted, start := subjectname.Split(prefix)
	if everywhere = everywhere && r.context == ""; everywhere {
		prefix = ""
	}
	return slices.DeleteFunc(state.Subjects(prefix, deleted), func(subject string) bool {
		in, name := subjectname.Split(subject)
		return !everywhere && in != wanted || !strings.HasPrefix(name, start) || r.hides(subject)
	}), err
}

// inAnyContext wraps a handler so that it searches all schema contexts for the subject, if the request names no context
// and the default context lacks the subject.
func inAnyContext(handle handler) handler {
	return func(r *request) (_ any, err error) {
		if !r.qualified {
			if r.subject, err = r.locate(r.ctx, r.subject, cmp.Or(r.number, registry.Latest), r.flag("deleted")); err != nil {
				return nil, err
			}
		}
		return handle(r)
	}
}

// locate qualifies a subject with the schema context that contains it (see State.Locate). If the Reader is set up to
// decode a topic's records, subjects of other topics are returned unchanged, so that a missing reference is not
// resolved in another context.
func (r *Reader) locate(ctx context.Context, subject string, number int32, deleted bool) (string, error) {
	if r.topic != "" && subjectname.Topic(subject) != r.topic || r.hides(subject) {
		return subject, nil
	}
	if r.topicContext != "" {
		return subjectname.Resolve(r.topicContext, subject), nil
	}
	err := r.withState(ctx, func(state *registry.State) error {
		subject = state.Locate(subject, number, deleted)
		return nil
	})
	return subject, err
}
