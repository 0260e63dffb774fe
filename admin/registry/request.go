package registry

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// maxBodyBytes limits a request body. It allows for a 1 MiB schema escaped as a JSON string, and is small enough to
// forward in an RPC.
const maxBodyBytes = 3 << 20

// maxBodyElements limits the JSON elements in a request body. It allows for the largest schema metadata.
const maxBodyElements = 50_000

// request is a registry request, with its parsed path and query parameters.
type request struct {
	Reader
	http          *http.Request
	ctx           context.Context
	parameters    url.Values
	subject, guid string
	id, number    int32
	context       string // subject prefix of the schema context named by /contexts/NAME in the path, if any
	qualified     bool   // true if the path explicitly names the subject's schema context
}

func (r *request) bind(pattern, path []string) (err error) {
	for i, segment := range path {
		switch pattern[i] {
		case "{subject}":
			segment = subjectname.Qualify(r.context, segment)
			r.qualified = strings.HasPrefix(segment, ":.")
			r.subject, err = registry.ParseSubject(segment)
		case "{version}":
			r.number, err = parseVersion(segment)
		case "{guid}":
			r.guid = segment
		case "{id}":
			id, invalid := strconv.ParseInt(segment, 10, 32)
			r.id = int32(id)
			if invalid != nil {
				err = registry.Errorf(http.StatusNotFound, "The schema id %.40q is not a 32-bit integer.", segment)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func parseVersion(text string) (int32, error) {
	if strings.EqualFold(text, "latest") {
		return registry.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 && number != registry.Latest {
		return 0, registry.Errorf(registry.InvalidVersion, "The version %.40q is invalid: use a number from 1 to 2^31-1, "+
			"or \"latest\".", text)
	}
	return int32(number), nil
}

func (r *request) flag(name string) bool { return strings.EqualFold(r.parameters.Get(name), "true") }

// page returns the part of list that ?offset= and ?limit= select. It never returns nil, which would be encoded as null.
func page[T any](r *request, list []T) []T {
	if offset, err := strconv.Atoi(r.parameters.Get("offset")); err == nil && offset > 0 {
		list = list[min(offset, len(list)):]
	}
	if limit, err := strconv.Atoi(r.parameters.Get("limit")); err == nil && limit > 0 {
		list = list[:min(limit, len(list))]
	}
	if list == nil {
		return []T{}
	}
	return list
}

// decode reads the body. It accepts unknown fields, which newer clients send.
func (r *request) decode(into any) error {
	err := call.ReadWith(r.http, maxBodyBytes, maxBodyElements, func(body []byte) error { return unmarshal(body, into) })
	if errors.As(err, new(*http.MaxBytesError)) {
		return registry.Errorf(http.StatusRequestEntityTooLarge, "The request is larger than %d MiB.", maxBodyBytes>>20)
	}
	return err
}

func unmarshal(body []byte, into any) (err error) {
	switch {
	case len(body) == 0:
		return registry.Errorf(http.StatusUnprocessableEntity, "The request needs a JSON object as its body.")
	case !utf8.Valid(body):
		err = errors.New("it is not encoded in UTF-8")
	default:
		err = json.Unmarshal(bytes.TrimPrefix(body, []byte("\ufeff")), into)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field == "schema" {
		err = errors.New(`"schema" must be a string that contains the schema`)
	} else if ok {
		err = fmt.Errorf("%s cannot be a JSON %.40s", cmp.Or(wrong.Field, "the body"), wrong.Value)
	}
	if err != nil {
		return registry.Errorf(http.StatusBadRequest, "Invalid request body: %v", err)
	}
	return nil
}

// write commits and audits a change of the request's subject.
func (r *request) write(change registry.Change) (registry.Result, error) {
	change.Subject, change.User = r.subject, r.caller.User()
	result, err := r.store.Write(r.ctx, change)
	if err == nil && result.Changed && r.caller != nil {
		r.caller.Audit("schema registry changed", "operation", string(change.Operation), "subject", r.subject,
			"versions", result.Versions, "permanent", change.Permanent)
	}
	return result, err
}

// compare is like query, but first reserves the memory to parse schema and the versions of the request's subject.
func compare[T any](r *request, schema registry.Schema, of func(*registry.State) (T, error)) (T, error) {
	return query(r.ctx, &r.Reader, func(state *registry.State) (none T, _ error) {
		release, err := r.caller.Reserve(r.ctx, state.Memory(r.subject, schema))
		if err != nil {
			return none, err
		}
		defer release()
		return of(state)
	})
}
