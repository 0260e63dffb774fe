package registry

import (
	"context"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema/subjectname"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// Store is the schema registry of one cluster. schemas.Service implements it.
type Store interface {
	Cached() *registry.State
	Read(ctx context.Context, query func(*registry.State) error) error
	Write(ctx context.Context, change registry.Change) (registry.Result, error)
	AwaitSource(ctx context.Context) error
}

// Reader reads schemas with the permissions of a caller. Its errors wrap a *registry.Error.
type Reader struct {
	store  Store
	caller *call.Caller
	topic  string // the topic whose records are being decoded, without topicPrefix; may be empty
	// topicContext is the prefix of the schema context that a source has been given, or "".
	topicContext string

	// For the registry of an attached cluster, source is that cluster's id, and topicPrefix the prefix of its topics'
	// local names. image returns the current metadata; it is nil unless the Reader was created by Stores.

	source      kafka.UUID
	topicPrefix string
	image       func() *image.Image
}

// NewReader returns a Reader. A nil caller has all permissions.
func NewReader(store Store, caller *call.Caller) *Reader {
	return &Reader{store: store, caller: caller}
}

func (r *Reader) setTopic(name string) { r.topic = strings.TrimPrefix(name, r.topicPrefix) }

// topicOf returns the topic whose ACLs apply to a subject.
func (r *Reader) topicOf(subject string) access.Resource {
	_, subject = subjectname.Split(subject)
	subject = r.topicPrefix + subject
	if topic, found := strings.CutSuffix(subject, "-key"); found {
		return acl.Topic(topic)
	}
	return acl.Topic(strings.TrimSuffix(subject, "-value"))
}

// need checks that the caller may perform operation on a subject's topic. An empty subject name stands for the global
// settings: anyone may describe them, and other operations require Alter on the cluster.
func (r *Reader) need(operation access.Operation, subject string) error {
	resource := r.topicOf(subject)
	switch _, name := subjectname.Split(subject); {
	case r.caller == nil || name == "" && operation == access.Describe:
		return nil
	case name == "":
		operation, resource = access.Alter, acl.Cluster()
	}
	if err := r.caller.Need(operation, resource); err != nil {
		return registry.Errorf(registry.Forbidden, "%v", err)
	}
	return nil
}

// needSubject checks a permission on the schemas of a subject. A subject with an empty name has no topic, so it
// requires Alter on the cluster.
func (r *Reader) needSubject(operation access.Operation, subject string) error {
	if _, name := subjectname.Split(subject); name == "" {
		operation = access.Alter
	}
	return r.need(operation, subject)
}

// parsing reserves enough memory from the node's budget to parse v, and calls use with the registry state.
func (r *Reader) parsing(ctx context.Context, v *registry.Version, use func(*registry.State) error) error {
	return r.withState(ctx, func(state *registry.State) error {
		release, err := r.caller.Reserve(ctx, state.VersionMemory(v))
		if err != nil {
			return err
		}
		defer release()
		return use(state)
	})
}

func (r *Reader) hides(subject string) bool {
	return r.caller != nil && !r.caller.May(access.Describe, r.topicOf(subject))
}

// readable returns a version from versions that the caller may read, or nil. A version is readable if the caller may
// describe its subject or, failing that, the subject of a version that references it directly or indirectly.
func (r *Reader) readable(state *registry.State, versions ...*registry.Version) *registry.Version {
	if i := slices.IndexFunc(versions, func(v *registry.Version) bool { return !r.hides(v.Subject) }); i >= 0 {
		return versions[i]
	}
	seen := map[*registry.Version]bool{}
	for _, v := range versions {
		for queue := state.Referrers(v); len(queue) > 0; queue = queue[1:] {
			if next := queue[0]; !seen[next] {
				if !r.hides(next.Subject) {
					return v
				}
				seen[next], queue = true, append(queue, state.Referrers(next)...)
			}
		}
	}
	return nil
}

// query calls the given function with the registry's up-to-date state, and returns its result.
func query[T any](ctx context.Context, r *Reader, of func(*registry.State) (T, error)) (result T, err error) {
	err = r.store.Read(ctx, func(state *registry.State) (err error) {
		result, err = of(state)
		return err
	})
	return result, err
}

// withState calls use with this node's cached state. It contacts the leader of _schemas only if nothing is cached.
func (r *Reader) withState(ctx context.Context, use func(*registry.State) error) error {
	if state := r.store.Cached(); state != nil {
		return use(state)
	}
	return r.store.Read(ctx, use)
}

// Version returns a version of a subject. number may be registry.Latest. If deleted is true, soft-deleted versions are
// found too.
func (r *Reader) Version(ctx context.Context, subject string, number int32, deleted bool) (*registry.Version, error) {
	return query(ctx, r, func(state *registry.State) (*registry.Version, error) {
		return r.version(state, subject, number, deleted)
	})
}

func (r *Reader) version(state *registry.State, subject string, number int32, deleted bool) (*registry.Version, error) {
	v, err := state.Version(subject, number, deleted)
	if err != nil || number == registry.Latest || r.readable(state, v) == nil {
		if denied := r.needSubject(access.Describe, subject); denied != nil {
			return nil, denied
		}
	}
	return v, err
}

// Versions returns the versions of a subject, oldest first.
func (r *Reader) Versions(ctx context.Context, subject string, deleted bool) ([]*registry.Version, error) {
	if err := r.needSubject(access.Describe, subject); err != nil {
		return nil, err
	}
	return query(ctx, r, func(state *registry.State) ([]*registry.Version, error) {
		return state.Versions(subject, deleted)
	})
}

// Settings returns the compatibility level and the mode that apply to a subject, or to the registry for "".
func (r *Reader) Settings(ctx context.Context, subject string) (level, mode string, err error) {
	if err := r.need(access.Describe, subject); err != nil {
		return "", "", err
	}
	level, err = query(ctx, r, func(state *registry.State) (string, error) {
		mode = r.mode(state, subject)
		return state.EffectiveConfig(subject).Level, nil
	})
	return level, mode, err
}
