// Package httpapi is the client for firn's HTTP listener. It requests the JSON documents of admin/view and checks
// whether a node is ready. The commands and the demo use it. It never reuses connections or follows redirects.
package httpapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/security/keystore"
)

const (
	// timeout limits each request, except those sent with Upload.
	timeout = 20 * time.Second
	// maxResponseBytes limits the size of a response body. It is enough to list more than a million bucket objects.
	maxResponseBytes = 1 << 30
	// largeBodyBytes is the request body size above which the client waits for 100 Continue. If the server rejected a
	// request while a large body was being sent, the client would see only a connection reset.
	largeBodyBytes = 64 << 10
)

var (
	// ErrNotThere is returned, wrapped, if nothing listens at the address.
	ErrNotThere = errors.New("connection refused")
	// ErrNoRoute is returned, wrapped, by Fetch if the node does not serve the path.
	ErrNoRoute = errors.New("the node does not serve this route")

	errWantsTLS = errors.New("it requires TLS")
)

// DeniedError is the listener's message for an authentication or authorization failure.
type DeniedError string

func (e DeniedError) Error() string { return string(e) }

// NotFoundError is the listener's message for a resource that does not exist.
type NotFoundError string

func (e NotFoundError) Error() string { return string(e) }

// Client sends requests to one HTTP listener.
type Client struct {
	// Address is HOST:PORT, optionally with http:// or https://. Without a scheme, HTTPS is used if TLS is set.
	Address string
	TLS     *tls.Config
	// Authorization, if not nil, returns the value of the Authorization header. The header exposes the password or token,
	// so it is sent without TLS only if Address explicitly starts with http://, or if Local is set.
	Authorization func(ctx context.Context) (string, error)
	// Local is set if Address is a loopback address that the user has chosen.
	Local bool
	// Anonymous omits the Authorization header, for an Address that is not trusted.
	Anonymous bool
	// Cluster, if set, is the expected cluster id. Listeners of other clusters reject the request.
	Cluster string
}

// Get sends an unauthenticated GET request for path to the listener at address (HOST:PORT), and decodes the response.
func Get(ctx context.Context, address, path string, into any) error {
	return Client{Address: address}.Ask(ctx, http.MethodGet, path, nil, into)
}

// Ask sends a request with an optional JSON document, and decodes the response.
func (c Client) Ask(ctx context.Context, method, path string, document, into any) (err error) {
	var body []byte
	if document != nil {
		if body, err = json.Marshal(document); err != nil {
			return fmt.Errorf("encode the request to firn's HTTP listener: %w", err)
		}
	}
	return c.retrying(ctx, into, func() (rawResponse, error) { return c.exchange(ctx, method, path, body) })
}

// Fetch sends one GET request, without waiting for a node that is starting, and returns the response's body.
func (c Client) Fetch(ctx context.Context, path string) ([]byte, error) {
	switch got, err := c.exchange(ctx, http.MethodGet, path, nil); {
	case err != nil:
		return nil, err
	case got.code == http.StatusNotFound:
		return nil, fmt.Errorf("GET %s: %w", path, ErrNoRoute)
	case got.code != http.StatusOK:
		return nil, c.rejection(got)
	default:
		return got.body, nil
	}
}

// Upload posts a file, and waits for the response without a timeout.
func (c Client) Upload(ctx context.Context, path string, file []byte, into any) error {
	return c.retrying(ctx, into, func() (rawResponse, error) { return c.roundTrip(ctx, http.MethodPost, path, file) })
}

// retrying calls send and decodes the response. It retries for up to timeout while the node responds with 503 and
// Retry-After, as it does during startup.
func (c Client) retrying(ctx context.Context, into any, send func() (rawResponse, error)) error {
	var got rawResponse
	return retry.Do(ctx, retry.Policy{
		Backoff: retry.Backoff{Min: 50 * time.Millisecond, Max: time.Second}, Limit: retry.SinceStart(timeout),
		Retriable: func(error) bool { return got.retriable },
	}, func() (err error) {
		if got, err = send(); err != nil {
			return err
		}
		return c.decode(got, into)
	})
}

func (c Client) decode(got rawResponse, into any) error {
	if got.code != http.StatusOK {
		return c.rejection(got)
	}
	if err := json.Unmarshal(got.body, into); err != nil {
		return fmt.Errorf("unexpected response from %s: %w; check --http HOST:PORT", got.address, err)
	}
	return nil
}

// Ready returns an error unless the node is serving clients. If Address is a loopback IP address without a scheme,
// Ready uses TLS only if the node requires it, so that a container's health check needs no settings.
func (c Client) Ready(ctx context.Context) error { return c.ready(ctx, "/readyz") }

// InSync is like Ready, but also requires that the node has caught up since it started.
func (c Client) InSync(ctx context.Context) error { return c.ready(ctx, "/readyz?replicas=in-sync") }

func (c Client) ready(ctx context.Context, path string) error {
	c.Authorization = nil
	address, _ := netip.ParseAddrPort(c.Address) // names and URLs do not count as loopback
	local, configured := address.Addr().IsLoopback(), c.TLS
	if local {
		c.TLS = nil // a listener that serves both may have a certificate that does not name this address
	}
	got, err := c.exchange(ctx, http.MethodGet, path, nil)
	if local && errors.Is(err, errWantsTLS) {
		if c.TLS = configured; c.TLS == nil {
			c.TLS = &tls.Config{InsecureSkipVerify: true} //nolint:gosec // plain text was asked for, and no secret is sent
		}
		got, err = c.exchange(ctx, http.MethodGet, path, nil)
	}
	switch {
	case err != nil:
		return err
	case got.code == http.StatusServiceUnavailable:
		return fmt.Errorf("the node at %s is not ready: %s", got.address, bytes.TrimSpace(got.body))
	case got.code != http.StatusOK:
		return c.rejection(got)
	}
	return nil
}

// rawResponse is an HTTP response from the listener at address.
type rawResponse struct {
	address string
	code    int
	status  string // such as "404 Not Found"
	body    []byte

	retriable bool // the request was not executed, and a retry may succeed
}

// target returns the URL scheme and the HOST:PORT for requests.
func (c Client) target() (scheme, address string) {
	address = strings.TrimSuffix(c.Address, "/")
	if scheme, rest, found := strings.Cut(address, "://"); found {
		return scheme, rest
	}
	if c.TLS != nil {
		return "https", address
	}
	return "http", address
}

func (c Client) logsIn() bool {
	return c.Authorization != nil && !c.Anonymous && (c.TLS != nil || c.Local || strings.Contains(c.Address, "://"))
}

func (c Client) exchange(ctx context.Context, method, path string, sent []byte) (rawResponse, error) {
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	return c.roundTrip(ctx, method, path, sent)
}

func (c Client) roundTrip(ctx context.Context, method, path string, sent []byte) (rawResponse, error) {
	scheme, address := c.target()
	request, err := http.NewRequestWithContext(ctx, method, scheme+"://"+address+path, bytes.NewReader(sent))
	if err != nil {
		return rawResponse{}, fmt.Errorf("--http %s: %w", address, err)
	}
	if len(sent) > largeBodyBytes {
		request.Header.Set("Expect", "100-continue")
	}
	if c.Cluster != "" {
		request.Header.Set(httpaddr.ClusterHeader, c.Cluster)
	}
	if c.logsIn() {
		header, err := c.Authorization(ctx)
		if err != nil {
			return rawResponse{}, err
		}
		request.Header.Set("Authorization", header)
	}
	config := keystore.ForHost(c.TLS, request.URL.Hostname())
	client := http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true, TLSClientConfig: config, ExpectContinueTimeout: timeout},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := client.Do(request)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && c.Cluster != "":
		return rawResponse{}, fmt.Errorf("cannot reach firn's HTTP listener at %s, which a broker advertises: %w; use "+
			"--http HOST:PORT, or set firn.http.advertised.listener on the brokers", address, ErrNotThere)
	case errors.Is(err, syscall.ECONNREFUSED):
		return rawResponse{}, fmt.Errorf("cannot reach firn's HTTP listener at %s: %w; start `firn serve`, or use --http "+
			"HOST:PORT", address, ErrNotThere)
	case errors.Is(err, http.ErrSchemeMismatch):
		return rawResponse{}, fmt.Errorf("call firn's HTTP listener: it does not use TLS; use --http http://%s to "+
			"connect without TLS, or set firn.http.security.listener on the node", address)
	case err != nil:
		return rawResponse{}, fmt.Errorf("call firn's HTTP listener: %w", err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if response.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte("HTTPS server")) { // net/http's text
		return rawResponse{}, fmt.Errorf("call firn's HTTP listener: %w; use --http https://%s, and --command-config FILE "+
			"for its CA and your credentials", errWantsTLS, address)
	}
	if err != nil {
		return rawResponse{}, fmt.Errorf("read the response from %s: %w", address, err)
	}
	return rawResponse{
		address: address, code: response.StatusCode, status: response.Status, body: body,
		retriable: response.StatusCode == http.StatusServiceUnavailable && response.Header.Get("Retry-After") != "",
	}, nil
}

// rejection converts an error response to an error.
func (c Client) rejection(a rawResponse) error {
	var said view.Error
	switch err := json.Unmarshal(a.body, &said); {
	case err != nil || said.Error == "":
		return fmt.Errorf("%s returned %s; check that it is firn's HTTP listener (--http HOST:PORT)", a.address, a.status)
	case a.code == http.StatusUnauthorized && c.Authorization == nil:
		return DeniedError(said.Error + "; pass your credentials with --command-config FILE")
	case a.code == http.StatusUnauthorized && c.Anonymous && strings.HasPrefix(c.Address, "https://"):
		return DeniedError(said.Error + "; this address was discovered over a connection without TLS: to send your " +
			"password or token there, use --http " + c.Address)
	case a.code == http.StatusUnauthorized && !c.logsIn():
		return DeniedError(said.Error + "; to send your password or token without TLS, use --http http://" + a.address)
	case a.code == http.StatusUnauthorized, a.code == http.StatusForbidden:
		return DeniedError(said.Error)
	case a.code == http.StatusNotFound:
		return NotFoundError(said.Error)
	}
	return errors.New(said.Error)
}
