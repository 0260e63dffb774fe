package clientconfig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/security/keystore"
	"github.com/firnlog/firn/internal/textfile"
)

const (
	endpointProperty     = "sasl.oauthbearer.token.endpoint.url"
	clientIDProperty     = "sasl.oauthbearer.client.credentials.client.id"
	clientSecretProperty = "sasl.oauthbearer.client.credentials.client.secret" //nolint:gosec // a name
	assertionProperty    = "sasl.oauthbearer.assertion.file"

	jwtBearerGrant = "urn:ietf:params:oauth:grant-type:jwt-bearer" //nolint:gosec // a name

	// issuerTimeout is the timeout of a token request. It is shorter than a command's timeout for a broker's first
	// response, so that the error blames the token issuer and not the broker.
	issuerTimeout = 8 * time.Second
)

// ErrNoToken means that no token could be obtained for an OAUTHBEARER login.
var ErrNoToken = errors.New("no token from " + endpointProperty)

// errRejected is wrapped by the error for a token request that the issuer rejected, where retrying would not help.
var errRejected = errors.New("check the URL, the client's credentials, and the scope")

// tokenSource reads OAuth tokens from a file, or requests them from an issuer (RFC 6749, section 4.4; RFC 7523,
// sections 2.1 and 2.2).
type tokenSource struct {
	endpoint          *url.URL
	id, secret, scope string
	assertionFile     string
	encodeHeader      bool // id and secret are URL-encoded in the Authorization header
	jwtBearer         bool // send the assertion as a jwt-bearer grant, not as client authentication
	client            *http.Client
	last              atomic.Pointer[issued]
}

// issued is a cached token, which new connections reuse until renewAt.
type issued struct {
	token   string
	renewAt time.Time
}

func newTokenSource(p, options clientProperties) (*tokenSource, error) {
	endpoint, err := url.Parse(p[endpointProperty])
	if err != nil || endpoint.Scheme != "https" && endpoint.Scheme != "http" && endpoint.Scheme != "file" {
		return nil, fmt.Errorf("OAUTHBEARER requires %s: the issuer's https://… URL, or file:PATH of a token",
			endpointProperty)
	}
	s := &tokenSource{
		endpoint: endpoint, assertionFile: p[assertionProperty],
		id:     cmp.Or(p[clientIDProperty], options["clientId"]),
		secret: cmp.Or(p[clientSecretProperty], options["clientSecret"]),
		scope:  cmp.Or(p["sasl.oauthbearer.scope"], options["scope"]),
	}
	if endpoint.Scheme != "file" && s.assertionFile == "" && (s.id == "" || s.secret == "") {
		return nil, fmt.Errorf("the token issuer requires client credentials: set %s and %s, or %s", clientIDProperty,
			clientSecretProperty, assertionProperty)
	}
	s.encodeHeader = strings.EqualFold(p["sasl.oauthbearer.header.urlencode"], "true")
	s.jwtBearer = strings.HasSuffix(p["sasl.oauthbearer.jwt.retriever.class"], ".JwtBearerJwtRetriever") ||
		p["sasl.oauthbearer.grant.type"] == jwtBearerGrant // librdkafka's way to select the grant
	trust, err := options.tls() // as in Java, the issuer's trust store is named in the JAAS entry
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	s.client = &http.Client{
		Timeout: issuerTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: trust.Client(), DisableKeepAlives: true,
			DialTLSContext: keystore.DialTLS(trust.Client(), new(net.Dialer).DialContext, issuerTimeout),
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return s, nil
}

// token returns a token for a login. A token file is read on every call, because another program renews it.
func (s *tokenSource) token(ctx context.Context) (token string, err error) {
	switch last := s.last.Load(); {
	case s.endpoint.Scheme == "file":
		token, err = readToken(cmp.Or(s.endpoint.Opaque, s.endpoint.Path))
	case last != nil && time.Now().Before(last.renewAt):
		token = last.token
	default:
		token, err = s.ask(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrNoToken, err)
	}
	return token, nil
}

func readToken(file string) (string, error) {
	data, err := readFile(file)
	if err != nil {
		return "", err
	}
	data = textfile.Decode(data)
	if err := textfile.Check(data); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	words := strings.Fields(string(data))
	if len(words) != 1 {
		return "", fmt.Errorf("%s must contain one token and nothing else", file)
	}
	return words[0], nil
}

// ask requests a token from the issuer. If an assertion file is configured, the assertion is sent as client
// authentication (KIP-1258). It is sent as a jwt-bearer grant instead if the properties select that grant, or if the
// issuer rejects the first request.
func (s *tokenSource) ask(ctx context.Context) (string, error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	if s.assertionFile == "" {
		return s.post(ctx, form)
	}
	assertion, err := readToken(s.assertionFile)
	if err != nil {
		return "", fmt.Errorf("%s: %w", assertionProperty, err)
	}
	asGrant := url.Values{"grant_type": {jwtBearerGrant}, "assertion": {assertion}}
	if s.jwtBearer {
		return s.post(ctx, asGrant)
	}
	form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
	form.Set("client_assertion", assertion)
	if s.id != "" {
		form.Set("client_id", s.id)
	}
	token, first := s.post(ctx, form)
	if !errors.Is(first, errRejected) {
		return token, first
	}
	if token, err = s.post(ctx, asGrant); err != nil {
		return "", fmt.Errorf("with a client assertion: %w; with the jwt-bearer grant: %w", first, err)
	}
	return token, nil
}

// post sends one token request, and caches the token for half of its lifetime.
func (s *tokenSource) post(ctx context.Context, form url.Values) (string, error) {
	request, err := s.request(ctx, form)
	if err != nil {
		return "", err
	}
	response, err := s.client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var answer struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"`
		Error   string      `json:"error"`
	}
	err = json.NewDecoder(io.LimitReader(response.Body, maxFileBytes)).Decode(&answer)
	if err != nil || response.StatusCode != http.StatusOK || answer.Token == "" {
		advice := errRejected
		if response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTooManyRequests {
			advice = errors.New("try again later")
		}
		return "", fmt.Errorf("%s returned %s, %.100q; %w", s.endpoint.Host, response.Status,
			cmp.Or(answer.Error, "no access_token"), advice)
	}
	seconds, _ := answer.Seconds.Int64() // a token without a lifetime is used once
	s.last.Store(&issued{token: answer.Token, renewAt: time.Now().Add(time.Duration(seconds) * time.Second / 2)})
	return answer.Token, nil
}

func (s *tokenSource) request(ctx context.Context, form url.Values) (*http.Request, error) {
	if s.scope != "" {
		form.Set("scope", s.scope)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.endpoint.String(), strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Accept", "application/json")
	// RFC 6749 allows a client secret or an assertion, but not both.
	if id, secret := s.id, s.secret; secret != "" && !form.Has("client_assertion") {
		if s.encodeHeader {
			id, secret = url.QueryEscape(id), url.QueryEscape(secret)
		}
		request.SetBasicAuth(id, secret)
	}
	return request, nil
}
