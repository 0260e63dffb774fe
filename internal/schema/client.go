package schema

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema/subjectname"
	"github.com/firnlog/firn/internal/security/keystore"
)

const (
	// requestTimeout limits one HTTP request. It is long enough for a registry to elect a leader before a write.
	requestTimeout = 30 * time.Second
	// dialTimeout limits a connection attempt. It is shorter than lookupTimeout, so that there is time to try the next
	// URL.
	dialTimeout = 4 * time.Second
	// maxResponseBytes limits the size of a response body. It is enough for the largest schema, or the names of 100,000
	// subjects.
	maxResponseBytes = 16 << 20

	// ambiguousCode is the error code for ErrAmbiguous.
	ambiguousCode = 42290

	mediaType = "application/vnd.schemaregistry.v1+json"
)

// TopicHeader is the HTTP header in which a client names the topic whose records it decodes. firn's registry uses the
// topic to choose a schema context and, on a read replica, to serve the schemas of the topic's source cluster. Other
// registries ignore the header.
const TopicHeader = "Firn-Topic"

// ErrNoRoute means that the URL is wrong, or that the registry does not implement the endpoint. It is returned together
// with ErrUnavailable.
var ErrNoRoute = errors.New("it responded with status 404 but no error code of a registry; check the URL")

// Config holds the addresses and credentials of a schema registry.
type Config struct {
	URLs     []string // addresses of one registry, without credentials, tried in turn; empty without a registry
	UserInfo string   // NAME:PASSWORD for HTTP basic authentication, or empty
}

// Access holds the optional settings for connecting to a registry.
type Access struct {
	TLS *tls.Config // nil: the system's CAs
	// Authorization returns the value of the Authorization header. If set, it replaces Config.UserInfo.
	Authorization func(ctx context.Context) (string, error)
	// Cluster is the id of the cluster that advertised the registry's URLs, if any. If it is set, the client bypasses HTTP
	// proxies, as connections to brokers do.
	Cluster string
	// LoginAdvice is the advice appended to the error if authentication fails.
	LoginAdvice string
	// Advise returns advice to append to a connection error, or "".
	Advise func(error) string
}

// Client is a Source for any registry with Confluent's REST API. It follows no redirects and keeps no connections.
type Client struct {
	via    network.Network
	config Config
	access Access
	topic  string
	first  *atomic.Int32 // the index of the URL to try first: the last one that responded without a server error
}

// NewClient returns a client without connecting.
func NewClient(via network.Network, config Config, access Access) *Client {
	return &Client{via: via, config: config, access: access, first: new(atomic.Int32)}
}

// ForTopic returns a copy of c that sends topic in the TopicHeader of each request.
func (c *Client) ForTopic(topic string) *Client {
	return &Client{via: c.via, config: c.config, access: c.access, topic: topic, first: c.first}
}

// InContext returns a client for the schema context with the given name, or c if the name is empty.
func (c *Client) InContext(name string) *Client {
	if name == "" {
		return c
	}
	within := *c
	within.config.URLs = nil
	for _, address := range c.config.URLs {
		address = strings.TrimSuffix(address, "/") + "/contexts/" + url.PathEscape(subjectname.ContextPrefix(name))
		within.config.URLs = append(within.config.URLs, address)
	}
	return &within
}

// ResponseError is an error response of a registry.
type ResponseError struct {
	Status  int    `json:"-"`
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

func (e *ResponseError) Error() string { return e.Message }

// Is reports whether the response corresponds to target: ErrNotFound, ErrForbidden, ErrAmbiguous or ErrUnavailable.
func (e *ResponseError) Is(target error) bool {
	switch e.Status {
	case http.StatusNotFound:
		return target == ErrNotFound
	case http.StatusForbidden:
		return target == ErrForbidden || target == ErrUnavailable
	case http.StatusConflict, http.StatusUnprocessableEntity:
		return target == ErrAmbiguous && e.Code == ambiguousCode
	}
	return target == ErrUnavailable
}

// Do sends a request to path, which may include a query, and decodes the JSON response into the value that into points
// to. A non-nil document is sent as the JSON body. After a network or server error Do tries the next URL, unless the
// request is a DELETE that may have reached the registry.
func (c *Client) Do(ctx context.Context, method, path string, document, into any) (err error) {
	var body []byte
	if document != nil {
		if body, err = json.Marshal(document); err != nil {
			return err
		}
	}
	err = ErrUnavailable
	first := int(c.first.Load())
	for i := range c.config.URLs {
		at := (first + i) % len(c.config.URLs)
		var status int
		status, err = c.exchange(ctx, method, strings.TrimSuffix(c.config.URLs[at], "/")+path, body, into)
		if status != 0 && status < http.StatusInternalServerError {
			c.first.Store(int32(at))
			break
		}
		failed, _ := errors.AsType[*net.OpError](err)
		if method == http.MethodDelete && (failed == nil || failed.Op != "dial") {
			break // do not repeat a DELETE that may have taken effect
		}
	}
	return err
}

// exchange makes one request. The status is zero if there was no complete response.
func (c *Client) exchange(ctx context.Context, method, target string, body []byte, into any) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := c.request(ctx, method, target, body)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	host := request.URL.Host
	response, err := c.transport(request.URL.Hostname()).RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		body, err = io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	}
	switch {
	case err != nil && c.access.Advise != nil && c.access.Advise(err) != "":
		return 0, fmt.Errorf("%w at %s: %w; %s", ErrUnavailable, host, err, c.access.Advise(err))
	case err != nil:
		return 0, fmt.Errorf("%w at %s: %w", ErrUnavailable, host, err)
	case len(body) > maxResponseBytes:
		err = fmt.Errorf("%w: the response of %s exceeds %d MiB", ErrUnavailable, host, maxResponseBytes>>20)
	case response.StatusCode != http.StatusOK:
		err = c.rejection(host, response.StatusCode, body)
	case json.Unmarshal(body, into) != nil:
		err = fmt.Errorf("%w: unexpected response from %s; check that it is a schema registry", ErrUnavailable, host)
	}
	return response.StatusCode, err
}

func (c *Client) request(ctx context.Context, method, target string, body []byte) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Accept": {mediaType}, "Content-Type": {mediaType}, "User-Agent": {"firn"}}
	if c.topic != "" {
		request.Header.Set(TopicHeader, c.topic)
	}
	if c.access.Cluster != "" {
		request.Header.Set(httpaddr.ClusterHeader, c.access.Cluster)
	}
	if c.access.Authorization != nil {
		header, err := c.access.Authorization(ctx)
		request.Header.Set("Authorization", header)
		return request, err
	}
	if name, password, found := strings.Cut(c.config.UserInfo, ":"); found {
		request.SetBasicAuth(name, password)
	}
	return request, nil
}

func (c *Client) transport(host string) *http.Transport {
	transport := &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: keystore.ForHost(c.access.TLS, host),
		TLSHandshakeTimeout: requestTimeout,
		DialContext: func(ctx context.Context, _, to string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return c.via.Dial(ctx, to)
		},
	}
	if c.access.Cluster == "" {
		transport.Proxy = http.ProxyFromEnvironment
	}
	return transport
}

// rejection converts an error response to an error. A 404 counts as ErrNotFound only if its body contains one of the
// registry's five-digit error codes, so that a wrong URL does not make every schema look unknown.
func (c *Client) rejection(host string, status int, body []byte) error {
	said := &ResponseError{Status: status}
	understood := json.Unmarshal(body, said) == nil && said.Code != 0 && said.Message != ""
	var problem string
	switch {
	case status == http.StatusUnauthorized:
		advice := cmp.Or(c.access.LoginAdvice, "check the credentials")
		return fmt.Errorf("%w at %s: %w: %s", ErrUnavailable, host, ErrLogin, advice)
	case status == http.StatusMisdirectedRequest && c.access.Cluster != "":
		problem = "it belongs to another cluster; use --registry URL, or set firn.registry.advertised.listener"
	case understood && (status != http.StatusNotFound || said.Code/100 == status):
		return said
	case status == http.StatusForbidden:
		return &ResponseError{Status: status, Message: ErrForbidden.Error()}
	case status == http.StatusNotFound:
		return fmt.Errorf("%w at %s: %w", ErrUnavailable, host, ErrNoRoute)
	case bytes.Contains(body, []byte("HTTPS server")): // a Go TLS server's response to plain HTTP
		problem = "it requires TLS; use https://"
	default:
		problem = fmt.Sprintf("it responded with status %d; check that the URL is a schema registry's", status)
	}
	return fmt.Errorf("%w at %s: %s", ErrUnavailable, host, problem)
}

// SubjectPath returns the escaped REST API path of a subject.
func SubjectPath(subject string) string {
	if strings.Trim(subject, ".") == "" {
		return "/subjects/" + strings.Repeat("%2E", len(subject))
	}
	return "/subjects/" + url.PathEscape(subject)
}

// VersionPath returns the REST API path of a subject's version. version may be Latest.
func VersionPath(subject string, version int) string {
	if version == Latest {
		return SubjectPath(subject) + "/versions/latest"
	}
	return SubjectPath(subject) + "/versions/" + strconv.Itoa(version)
}

// Get sends a GET request to path, and decodes the JSON response as Do does.
func (c *Client) Get(ctx context.Context, path string, into any) error {
	return c.Do(ctx, http.MethodGet, path, nil, into)
}

// Schema implements Source.
func (c *Client) Schema(ctx context.Context, id ID) (Stored, error) {
	if id.Global && c.takesContentIDs() {
		return Stored{}, fmt.Errorf("%w: it is a global id, and this API of Apicurio's takes content ids", ErrNotFound)
	}
	found := Stored{ID: id.Number}
	if id.Number == 0 {
		found.GUID = id.String()
	}
	err := c.Get(ctx, idPath(id), &found)
	if err == nil && found.Text == "" && found.Type == "" {
		err = fmt.Errorf("%w: its response has no schema; check the URL", ErrUnavailable)
	}
	return found, err
}

func idPath(id ID) string {
	if id.Number == 0 {
		return "/schemas/guids/" + id.String()
	}
	return "/schemas/ids/" + id.String()
}

// takesContentIDs reports whether the registry is Apicurio's, behind its version of Confluent's API.
func (c *Client) takesContentIDs() bool {
	return slices.ContainsFunc(c.config.URLs, func(u string) bool { return strings.Contains(u, "/ccompat/") })
}

// Subjects implements Source.
func (c *Client) Subjects(ctx context.Context, id ID) (subjects []string, err error) {
	query := "?deleted=true"
	if id.Number == 0 {
		var numbers []struct {
			Context string
			ID      int32
		}
		err := c.Get(ctx, "/schemas/guids/"+id.String()+"/ids", &numbers)
		if err != nil || len(numbers) == 0 {
			return nil, err
		}
		id = (ID{Number: numbers[0].ID})
		if len(numbers) > 1 || strings.Trim(numbers[0].Context, ".") != "" {
			query += "&subject=" + url.QueryEscape(subjectname.ContextPrefix(numbers[0].Context))
		}
	}
	var versions []Reference
	if err := c.Get(ctx, "/schemas/ids/"+id.String()+"/versions"+query, &versions); err != nil {
		return nil, err
	}
	for _, version := range versions {
		subjects = append(subjects, version.Subject)
	}
	slices.Sort(subjects)
	return slices.Compact(subjects), nil
}

// Versions implements Source.
func (c *Client) Versions(ctx context.Context, subject string) (versions []int, err error) {
	err = c.Get(ctx, SubjectPath(subject)+"/versions?deleted=true", &versions)
	slices.Sort(versions)
	return versions, err
}

// Version implements Source.
func (c *Client) Version(ctx context.Context, subject string, version int) (found Stored, err error) {
	path := VersionPath(subject, version)
	if version != Latest {
		path += "?deleted=true"
	}
	err = c.Get(ctx, path, &found)
	return found, err
}
