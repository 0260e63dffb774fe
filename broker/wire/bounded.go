package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// MalformedError means that a request violates the protocol. The connection is closed, because the bytes that follow
// cannot be trusted, not even to begin with the next request.
type MalformedError struct {
	Key, Version int16
	What         string
}

func (e *MalformedError) Error() string {
	name := "unknown API"
	if api, ok := LookupAPI(e.Key); ok {
		name = api.Name
	}
	return fmt.Sprintf("malformed %s request (key %d, version %d): %s", name, e.Key, e.Version, e.What)
}

// RejectedError means that a request was rejected and its response cannot carry the error, so the connection is closed
// instead.
type RejectedError struct {
	Key int16
	Err error
}

func (e *RejectedError) Error() string {
	return fmt.Sprintf("rejected a %s request: %v", kmsg.NameForKey(e.Key), e.Err)
}

func (e *RejectedError) Unwrap() error { return e.Err }

// BoundedDecode decodes the request's body. Before kmsg may allocate anything, it checks every length and count against
// the remaining bytes, and limits the decoded size relative to the size of the body. into must be the kmsg type for the
// request's API key. The decoded byte fields alias the body.
func BoundedDecode(req *Request, into kmsg.Request) error {
	if into.Key() != req.Key {
		return fmt.Errorf("decode %d request into type of key %d", req.Key, into.Key())
	}
	into.SetVersion(req.Version)
	if err := checkBody(req.Key, req.Version, req.Body); err != nil {
		return err
	}
	if err := into.ReadFrom(req.Body); err != nil {
		return &MalformedError{Key: req.Key, Version: req.Version, What: err.Error()}
	}
	return nil
}
