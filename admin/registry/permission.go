package registry

import (
	"errors"
	"slices"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema/subjectname"
	"github.com/firnlog/firn/internal/security/access"
)

// permission authorizes a request before the route's handler runs. Every route has one.
type permission func(*request) error

// onSettings returns the permission check for a subject's config or mode, which requires operation on the subject's
// topic. For the global settings (the empty subject), see Reader.need.
func onSettings(operation access.Operation) permission {
	return func(r *request) error { return r.need(operation, r.subject) }
}

// onSubject returns a permission check that requires operation on the topic of the request's subject.
func onSubject(operation access.Operation) permission {
	return func(r *request) error { return r.needSubject(operation, r.subject) }
}

// onResults is a permission check that always passes. It is for routes whose handlers check permissions on their
// results, or return nothing that needs a permission.
func onResults(*request) error { return nil }

// serve authorizes a request and calls the handler. For an alias it checks the permissions on the target subject, but a
// denial does not reveal the target's name.
func (route *route) serve(r *request) (document any, err error) {
	named := r.subject
	if slices.Contains(route.path[:len(route.path)-1], "subjects") {
		if err := r.followAlias(); err != nil {
			return nil, err
		}
	}
	aliased := r.subject != named
	if err = route.permit(r); err == nil {
		document, err = route.handle(r)
	}
	if !aliased || !r.hides(r.subject) {
		return document, err
	}
	if denial, ok := errors.AsType[*registry.Error](err); !ok || denial.Code != registry.Forbidden {
		return document, err
	}
	r.subject = named // a caller without permissions gets the same denial as for any other subject
	if err := route.permit(r); err != nil {
		return nil, err
	}
	if err := r.needSubject(access.Describe, named); err != nil {
		return nil, err
	}
	return nil, registry.Errorf(registry.Forbidden, "%s is not authorized to use the target of the alias %s: grant the "+
		"permission on the target's topic with `firn acl add`", r.caller.Who.Principal, named)
}

// followAlias replaces r.subject with its target if the subject is an alias.
func (r *request) followAlias() error {
	alias, err := query(r.ctx, &r.Reader, func(state *registry.State) (*string, error) {
		return state.EffectiveConfig(r.subject).Alias, nil
	})
	if err == nil && alias != nil && *alias != "" {
		in, _ := subjectname.Split(r.subject)
		r.subject, err = registry.ParseSubject(subjectname.Qualify(in, *alias))
	}
	return err
}

// visible returns config, with the alias removed if the caller may not describe the alias's target.
func (r *request) visible(config registry.Config) registry.Config {
	if config.Alias != nil && *config.Alias != "" && r.hides(*config.Alias) {
		config.Alias = nil
	}
	return config
}
