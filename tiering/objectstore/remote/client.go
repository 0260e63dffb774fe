package remote

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// idleTimeout is the time without progress after which a transfer is canceled.
	idleTimeout = 15 * time.Second
	// maxDocumentBytes limits the size of a JSON or XML response. A listing page full of the longest keys takes a few MB.
	maxDocumentBytes = 16 << 20
	// maxErrorBytes bounds the body of an error response, which normally has a few hundred bytes.
	maxErrorBytes = 64 << 10
)

// Service holds the protocol-specific hooks that a Client applies to its requests.
type Service struct {
	// Fetch gets credentials. It sends its requests with the given client.
	Fetch func(context.Context, *http.Client) (objectstore.Credentials, error)
	// Authorize adds the credentials to a complete request.
	Authorize func(*http.Request, objectstore.Credentials) error
	// ParseError fills in e from an error response. On entry, e.Status is set and e.Kind is the default for that status.
	ParseError func(e *ResponseError, header http.Header, body []byte)
	// RequestKind returns the metric label of a request, such as "put_object".
	RequestKind func(*http.Request) string
	// StoredEncoding names the header with an object's stored encoding, if the service decompresses objects.
	StoredEncoding string
	// ETag names the header of a download that corresponds to objectstore.ObjectInfo.ETag.
	ETag string
}

// Client sends the requests of a back end. It does not follow redirects from the store.
type Client struct {
	objectstore.Setup
	*Connection
	Prefix  string
	Classes Classes

	place       string
	service     Service
	credentials *CredentialCache
}

// NewClient returns a client for the bucket at location, without sending a request. If setup.Credentials is set, it is
// used instead of service.Fetch.
func NewClient(setup objectstore.Setup, location storeurl.URL, endpoint string, service Service) *Client {
	label := location.Scheme + "://" + location.Host
	c := &Client{
		Setup: setup, Connection: NewConnection(setup, label, service.RequestKind), Prefix: location.Prefix(),
		place:   fmt.Sprintf("%s (endpoint %s)", strings.TrimSuffix(label+"/"+location.Prefix(), "/"), endpoint),
		service: service,
	}
	if setup.Transport == nil {
		transport := c.Direct.(*http.Transport)
		transport.Proxy = exceptLinkLocal(transport.Proxy)
	}
	fetch := setup.Credentials
	if fetch == nil {
		client := &http.Client{Transport: c.Direct, Timeout: CredentialsTimeout}
		fetch = func(ctx context.Context) (objectstore.Credentials, error) { return service.Fetch(ctx, client) }
	}
	c.credentials = NewCredentialCache(fetch, c.Renewed)
	return c
}

// Label returns the bucket's name in errors and metrics.
func (c *Client) Label() string { return c.label }

// Traits implements objectstore.Backend. It always sets CreatesAtomically, so the back end's probe must reject a store
// without conditional writes.
func (c *Client) Traits() objectstore.Traits {
	return objectstore.Traits{
		Label: c.label, Place: c.place, CreatesAtomically: true, BilledAfterDeletion: c.Classes.BilledAfterDeletion,
	}
}

// Close implements objectstore.Backend.
func (c *Client) Close() error {
	c.credentials.Close()
	c.Connection.Close()
	return nil
}

// Consumer reads a response. The client closes its body.
type Consumer func(context.Context, *http.Response) error

// Request is one HTTP request.
type Request struct {
	Operation      objectstore.Operation
	Key            string
	Method, URL    string
	Header         map[string]string // empty values are not sent
	Body           io.ReaderAt
	Position, Size int64 // the range of Body to send
	Sent           func(bytes int64)
	// Accept is a status that counts as success, besides 2xx.
	Accept int
	// Read consumes a successful response. It may be nil.
	Read Consumer
}

// ResponseError is an error response of the store.
type ResponseError struct {
	Status        int
	Code, Message string
	Kind          error // the value for objectstore.Error.Kind
	Renew         bool  // true if the store rejected the credentials, so that a retry with fresh ones may succeed
}

// Error implements error.
func (e *ResponseError) Error() string {
	return cmp.Or(e.Message, "the response has no message")
}

// ResponseOf returns the error response in err, or a zero value.
func ResponseOf(err error) ResponseError {
	if response, ok := errors.AsType[*ResponseError](err); ok {
		return *response
	}
	return ResponseError{}
}

// Do sends a request once. Its error is an *objectstore.Error.
func (c *Client) Do(ctx context.Context, r Request) error {
	if r.Size == 0 && r.Operation != objectstore.OpGet {
		return c.Failure(ctx, r.Operation, r.Key, c.exchange(ctx, r, nil))
	}
	ctx, watch := WatchProgress(ctx, idleTimeout)
	defer watch.Stop()
	if r.Size == 0 {
		return c.Failure(ctx, r.Operation, r.Key, c.exchange(ctx, r, nil))
	}
	body := NewBodyReader(r.Body, r.Position, r.Size, watch, r.Sent)
	defer body.End()
	return c.Failure(ctx, r.Operation, r.Key, body.Explain(ctx, c.exchange(ctx, r, body)))
}

// Retry is like Do, but adds timeouts and retries. It lets an operation that consists of several requests retry each
// one separately.
func (c *Client) Retry(ctx context.Context, r Request) error {
	attempt := objectstore.Attempt{Operation: r.Operation, Key: r.Key, Bytes: r.Size}
	return c.Retrier.Do(ctx, attempt, func(ctx context.Context) error { return c.Do(ctx, r) })
}

func (c *Client) exchange(ctx context.Context, r Request, body io.Reader) error {
	credentials, err := c.credentials.Get(ctx)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, r.URL, body)
	if err != nil {
		return err
	}
	request.ContentLength = r.Size
	for name, value := range r.Header {
		if value != "" {
			request.Header.Set(name, value)
		}
	}
	if err := c.service.Authorize(request, credentials); err != nil {
		return &credentialError{err}
	}
	response, err := c.Limited.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 && response.StatusCode != r.Accept {
		failure := &ResponseError{Status: response.StatusCode, Kind: kindOfStatus(response.StatusCode, r.Operation)}
		c.service.ParseError(failure, response.Header, PeekError(response))
		failure.Message, _, _ = strings.Cut(strings.TrimSpace(failure.Message), "\n")
		return failure
	}
	if r.Read != nil {
		err = r.Read(ctx, response)
	}
	if err == nil {
		_, _ = io.CopyN(io.Discard, response.Body, maxErrorBytes) // drain the body, so that the connection can be reused
	}
	return err
}

// PeekError returns up to maxErrorBytes of an error response's body, ignoring read errors. It replaces response.Body so
// that the same bytes can be read again.
func PeekError(response *http.Response) []byte {
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorBytes))
	response.Body = struct {
		io.Reader
		io.Closer
	}{bytes.NewReader(body), response.Body}
	return body
}

func kindOfStatus(status int, operation objectstore.Operation) error {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return objectstore.ErrDenied
	case status == http.StatusNotFound && operation != objectstore.OpList && operation != objectstore.OpCreateBucket:
		// A 404 may come from a proxy that has temporarily lost its route, so it is retried. Listings are exempt, so that a
		// wrong endpoint fails the probe.
		return objectstore.ErrUnavailable
	case status == http.StatusRequestTimeout, status == http.StatusTooManyRequests,
		status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		return objectstore.ErrUnavailable
	}
	return nil
}

// Failure converts a non-nil error to an *objectstore.Error. If the response calls for fresh credentials, it also tells
// the credential cache to forget the current ones.
func (c *Client) Failure(ctx context.Context, operation objectstore.Operation, key string, err error) error {
	if err == nil || errors.As(err, new(*objectstore.Error)) {
		return err
	}
	result := &objectstore.Error{Operation: operation, Bucket: c.label, Key: key, Err: err}
	switch response := ResponseOf(err); {
	case Classify(ctx, result, err):
	case errors.Is(err, objectstore.ErrMisbehaves):
		result.Status = "misbehaving store"
	case response.Status != 0:
		result.Status, result.Kind = StatusText(response.Status, response.Code), response.Kind
		if response.Renew && c.credentials.Forget() {
			result.Kind, result.NeedsOperator = objectstore.ErrUnavailable, true
		}
	default:
		result.Status, result.Kind = KindWithoutResponse(err)
		result.NeedsOperator = result.Status == StatusCredentials
		// Hide io.ErrUnexpectedEOF, which callers would mistake for the end of the object.
		if errors.Is(err, io.ErrUnexpectedEOF) {
			result.Err = errors.New(err.Error())
		}
	}
	return result
}

// WithKind returns a copy of the *objectstore.Error in err with the given Kind. It resets Attempts, so that an
// enclosing retry loop may retry the whole operation. Any other error is returned unchanged.
func WithKind(err, kind error) error {
	failure, ok := errors.AsType[*objectstore.Error](err)
	if !ok {
		return err
	}
	changed := *failure
	changed.Kind, changed.Attempts = kind, 0
	return &changed
}

// Decode returns a Consumer that parses the response body with a function such as json.Unmarshal, and stores the result
// in into.
func Decode(unmarshal func([]byte, any) error, into any) Consumer {
	return func(_ context.Context, response *http.Response) error {
		body, err := io.ReadAll(io.LimitReader(response.Body, maxDocumentBytes))
		if err != nil {
			return err
		}
		if err := unmarshal(body, into); err != nil {
			return fmt.Errorf("invalid response (%s); check the endpoint: %w", err.Error(), objectstore.ErrMisbehaves)
		}
		return nil
	}
}

// Query encodes the parameters that have a value. It writes spaces as %20, which no service misreads.
func Query(parameters map[string]string) string {
	query := url.Values{}
	for name, value := range parameters {
		if value != "" {
			query.Set(name, value)
		}
	}
	return strings.ReplaceAll(query.Encode(), "+", "%20")
}
