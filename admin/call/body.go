package call

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"reflect"
	"strings"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/security/access"
)

const (
	// maxDocumentBytes and maxDocumentElements are the default limits for a JSON request body. They allow for a group's
	// offsets in 25,000 partitions.
	maxDocumentBytes, maxDocumentElements = 4 << 20, 50_000
	// byteCost and elementCost estimate the memory needed to read and decode a request body, per byte and per JSON
	// element.
	byteCost, elementCost = 4, 256
	// smallBodyBytes is the largest body that may be decoded before authorization, to find the resource that it names.
	smallBodyBytes = 16 << 10
	// maxDepth limits the nesting of a JSON request body. No valid request is nested this deeply.
	maxDepth = 32
)

// MaxPublicBodyBytes limits the request body of a Public route. It allows for the largest bearer token.
const MaxPublicBodyBytes = 160 << 10

// Meter accounts for the memory of a request. Charge adds bytes, which stay charged until the request ends, or fails if
// a limit would be exceeded.
type Meter interface {
	Charge(bytes int64) error
}

type meterKey struct{}

// WithMeter returns a copy of ctx that carries meter. Requests with that context charge their memory to the meter.
func WithMeter(ctx context.Context, meter Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, meter)
}

func charge(ctx context.Context, cost int) error {
	if meter, ok := ctx.Value(meterKey{}).(Meter); ok {
		return meter.Charge(int64(cost))
	}
	return nil
}

// Read decodes the body of a request. Authorize the caller first.
func Read(r *http.Request, document any) error {
	return ReadUpTo(r, document, maxDocumentBytes, maxDocumentElements)
}

const malformed = "invalid request body (see docs/reference/http-api.md for the JSON format): %w"

// ReadUpTo is like Read, with explicit limits on the body's size and number of JSON elements.
func ReadUpTo(r *http.Request, document any, maxBytes int64, maxElements int) error {
	return ReadWith(r, maxBytes, maxElements, func(text []byte) error {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(document); err != nil {
			if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
				return Reject(http.StatusBadRequest, "%s: %s", wrong.Field, expected(wrong))
			}
			return Reject(http.StatusBadRequest, malformed, err)
		}
		if decoder.More() {
			return Reject(http.StatusBadRequest, "the request has data after its JSON document: send only one document")
		}
		return nil
	})
}

// expected says what a field takes, without the names of Go's types.
func expected(wrong *json.UnmarshalTypeError) string {
	switch zero := reflect.Zero(wrong.Type); {
	case zero.CanInt():
		return fmt.Sprintf("use a whole number of at most %d", int64(math.MaxInt64)>>(64-wrong.Type.Bits()))
	case zero.CanUint(), zero.CanFloat():
		return "use a number in the range that docs/reference/http-api.md describes"
	}
	kind, _, _ := strings.Cut(wrong.Value, " ")
	return "a JSON " + kind + " is not valid here: see docs/reference/http-api.md"
}

// ReadWith reads a JSON body within the given limits and passes it to decode. While decode runs, its estimated memory
// is reserved from the node's budget.
func ReadWith(r *http.Request, maxBytes int64, maxElements int, decode func(text []byte) error) error {
	text, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxBytes))
	if IsRejection(err) {
		return err
	}
	if err != nil {
		return Reject(http.StatusBadRequest, malformed, err)
	}
	elements, tooDeep := countElements(text)
	if elements > maxElements || tooDeep {
		return Reject(http.StatusBadRequest, "the request has more than %d elements or %d levels: split it into several",
			maxElements, maxDepth)
	}
	if err := charge(r.Context(), elements*elementCost); err != nil {
		return err
	}
	caller, _ := r.Context().Value(callerKey{}).(*Caller)
	release, err := caller.Reserve(r.Context(), int64(len(text)*byteCost+elements*elementCost))
	if err != nil {
		return err
	}
	defer release()
	return decode(text)
}

// countElements counts the array elements and object members in JSON text, and reports whether the nesting exceeds
// maxDepth. Members of an object in an array are not counted: they decode to struct fields, which need no extra memory.
// Counting stops at an invalid string, which the decoder will reject.
func countElements(text []byte) (elements int, tooDeep bool) {
	var open [maxDepth + 2]byte // stack of the open brackets, starting at index 2
	top := 1
	for at := 0; at < len(text); at++ {
		switch c := text[at]; c {
		case '"':
			end := jsonscan.SkipString(text, at)
			if end == jsonscan.Invalid {
				return elements, false
			}
			at = end - 1
		case ']', '}':
			top = max(top-1, 1)
		case '[', '{':
			top++
			if top == len(open) {
				return elements, true
			}
			open[top] = c
			fallthrough
		case ',':
			if open[top] == '[' || open[top-1] != '[' {
				elements++
			}
		}
	}
	return elements, false
}

// NeedSome is a preliminary permission check for a request whose body names the resource. Call it before reading the
// body. It rejects a large body unless the caller has the permission on some resource of the type, or on the cluster
// for Create. A small body always passes, so that the handler's own check can name the resource in its error.
func (c *Caller) NeedSome(r *http.Request, operation access.Operation, kind access.ResourceType) error {
	if r.ContentLength >= 0 && r.ContentLength <= smallBodyBytes {
		return nil
	}
	if c.rules.Authorizer.AllowsSome(c.Who, operation, kind) {
		c.authorized.Store(true)
		return nil
	}
	if operation == access.Create {
		return c.Need(operation, acl.Cluster())
	}
	return c.Need(operation, access.Resource{Type: kind, Name: access.Wildcard})
}
