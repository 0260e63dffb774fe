package catalog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/firnlog/firn/internal/retry"
)

const (
	// requestTimeout limits each catalog request. It allows for a catalog that reads and writes several MB of metadata in
	// a slow store.
	requestTimeout = 2 * time.Minute
	// maxResponseBytes limits the size of a catalog response, which may contain a table's entire metadata.
	maxResponseBytes = 256 << 20
	// readAttempts bounds the attempts of a request that is safe to repeat. The waits add up to six seconds.
	readAttempts = 6
	// maxRetryAfter caps the delay that a catalog can request with a Retry-After header.
	maxRetryAfter = 30 * time.Second
	// maxMessageBytes limits the length of a server's message that is quoted in an error.
	maxMessageBytes = 500
)

// statusError is the error for an HTTP response with a status other than 2xx.
type statusError struct {
	status     int
	message    string
	retryAfter time.Duration
}

func (e *statusError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%d %s: %s", e.status, http.StatusText(e.status), e.message), ": ")
}

// statusOf returns the HTTP status with which the catalog rejected a request, or 0.
func statusOf(err error) int {
	if failure, ok := errors.AsType[*statusError](err); ok {
		return failure.status
	}
	return 0
}

// retryAfter returns how long the catalog has asked to wait after a failure.
func retryAfter(err error) time.Duration {
	if failure, ok := errors.AsType[*statusError](err); ok {
		return failure.retryAfter
	}
	return 0
}

// parseRetryAfter parses a Retry-After header, in seconds or as an HTTP date, and caps the delay at maxRetryAfter. It
// returns 0 for an invalid header.
func parseRetryAfter(header string) (wait time.Duration) {
	if seconds, err := strconv.ParseInt(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(header); err == nil {
		wait = time.Until(date)
	}
	return min(max(wait, 0), maxRetryAfter)
}

// client sends authenticated requests to a catalog.
type client struct {
	http    *http.Client
	base    string // the catalog's URL, without /v1
	headers http.Header
	secrets []string
	tokens  *tokens
	signer  *signer // nil without SigV4

	wantsCredentials bool
}

func newClient(ctx context.Context, c config) (*client, error) {
	cl := &client{base: c["uri"], secrets: c.secrets(), headers: http.Header{}, http: &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: 30 * time.Second},
		// A redirect would send the credentials elsewhere.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	cl.headers.Set("Accept", "application/json")
	cl.headers.Set("User-Agent", "firn")
	cl.wantsCredentials = c.asksForCredentials()
	for name, value := range c {
		header, isHeader := strings.CutPrefix(name, "header.")
		if (isHeader || name == "token") && strings.ContainsFunc(value, unicode.IsControl) {
			return nil, fmt.Errorf("the catalog property %s has a line break or another control character", name)
		}
		if isHeader {
			cl.headers.Set(header, value)
		}
	}
	kind := c.authType()
	if !slices.Contains([]string{"", "none", "oauth2", "sigv4", "google"}, kind) {
		return nil, errors.New("this rest.auth.type is not supported: use google, token, credential or rest.sigv4-enabled")
	}
	var err error
	if cl.tokens, err = newTokens(c, cl); err != nil {
		return nil, err
	}
	if kind == "sigv4" || strings.EqualFold(c["rest.sigv4-enabled"], "true") {
		cl.signer, err = newSigner(ctx, c)
	}
	return cl, err
}

// get sends a GET request, and repeats it after temporary failures.
func (c *client) get(ctx context.Context, path string, into any) error {
	return retry.Do(ctx, while(isTemporary), func() error { return c.call(ctx, http.MethodGet, path, nil, into) })
}

// post sends document as JSON in a POST request. It retries only after a 401 or 419 response, which means that the
// request was not processed: once, and with a new token, if the token can be renewed.
func (c *client) post(ctx context.Context, path string, document, into any) error {
	body, err := json.Marshal(document)
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, path, body, into)
}

// errNoResponse marks a request that may or may not have reached the server.
var errNoResponse = errors.New("no response")

func isThrottled(err error) bool { return statusOf(err) == http.StatusTooManyRequests }

func isTemporary(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return errors.Is(err, errNoResponse) && !untrusted || statusOf(err) >= http.StatusInternalServerError ||
		isThrottled(err) || statusOf(err) == http.StatusRequestTimeout
}

// while returns a retry policy for the errors that retriable accepts.
func while(retriable func(error) bool) retry.Policy {
	return retry.Policy{
		Backoff: retry.Backoff{Min: 200 * time.Millisecond, Max: 5 * time.Second}, Limit: retry.Attempts(readAttempts),
		Retriable: retriable, MinDelay: retryAfter,
	}
}

func (c *client) call(ctx context.Context, method, path string, body []byte, into any) error {
	token, err := c.tokens.get(ctx)
	if err != nil {
		return err
	}
	err = c.send(ctx, method, path, token, body, into)
	// 419 is the Iceberg REST protocol's status for an expired token.
	if status := statusOf(err); (status == http.StatusUnauthorized || status == 419) && c.tokens.forget(token) {
		if token, err = c.tokens.get(ctx); err != nil {
			return err
		}
		err = c.send(ctx, method, path, token, body, into)
	}
	path, _, _ = strings.Cut(path, "?") // omit the query, so that errors do not quote catalog properties
	switch status := statusOf(err); {
	case err == nil:
		return nil
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return fmt.Errorf("%s %s%s: %w; check token, credential or rest.sigv4-enabled in the properties file of "+
			"--catalog, and the permissions in the catalog", method, c.base, path, err)
	}
	return fmt.Errorf("%s %s%s: %w", method, c.base, path, err)
}

func (c *client) send(ctx context.Context, method, path, token string, body []byte, into any) error {
	request, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = c.headers.Clone()
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	if c.signer != nil {
		if err := c.signer.sign(request, body); err != nil {
			return err
		}
	}
	return c.exchange(request, into, token, request.Header.Get("X-Amz-Security-Token"))
}

// exchange sends a request and decodes the response. It removes the given secrets, and those in the catalog's
// properties, from the server's error message.
func (c *client) exchange(request *http.Request, into any, secrets ...string) error {
	var data []byte
	response, err := c.http.Do(request)
	if err == nil {
		defer response.Body.Close()
		data, err = io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	}
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err
	}
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errNoResponse, err)
	case len(data) > maxResponseBytes:
		return fmt.Errorf("the response is larger than %d MiB", maxResponseBytes>>20)
	case response.StatusCode/100 != 2:
		return &statusError{
			status: response.StatusCode, message: redact(messageOf(data), append(secrets, c.secrets...)),
			retryAfter: parseRetryAfter(response.Header.Get("Retry-After")),
		}
	case into == nil:
		return nil
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("unusable response: %w", err)
	}
	return nil
}

// messageOf returns the explanation in an error response of a catalog, an OAuth2 server or AWS. Any other body is
// dropped: it may echo the request.
func messageOf(data []byte) string {
	var body struct {
		Error       json.RawMessage `json:"error"`
		Description string          `json:"error_description"`
		Message     string          `json:"message"`
	}
	var detail struct{ Message, Type string }
	_ = json.Unmarshal(data, &body)
	if json.Unmarshal(body.Error, &detail) != nil {
		_ = json.Unmarshal(body.Error, &detail.Type)
	}
	return strings.Trim(detail.Type+": "+cmp.Or(detail.Message, body.Description, body.Message), ": ")
}

// redact returns a server's message as one short line without secrets.
func redact(message string, secrets []string) string {
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	for _, secret := range secrets {
		if secret != "" {
			message = strings.NewReplacer(secret, "***", url.QueryEscape(secret), "***").Replace(message)
		}
	}
	message = strings.ToValidUTF8(message[:min(len(message), maxMessageBytes)], "")
	return strings.Join(strings.FieldsFunc(message, unicode.IsControl), " ")
}
