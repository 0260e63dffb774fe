package catalog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore/gcs"
)

// renewBefore is how long before its expiry a token is renewed, or a fifth of its lifetime if that is shorter.
const renewBefore = 5 * time.Minute

// tokens provides the bearer token for catalog requests, if any: a fixed one, or a renewable one from the OAuth2 client
// credentials flow or from Google's default credentials.
type tokens struct {
	client *client
	server string
	google bool       // the tokens come from Google's Application Default Credentials
	form   url.Values // the body of the OAuth2 token request; nil if the credential property is unset

	mu      sync.Mutex // guards the fields below
	token   string
	renewAt time.Time // if zero, the token is renewed only when the catalog rejects it
}

// authType returns rest.auth.type in lower case. Iceberg's Java library also accepts the class that implements a type,
// and Google's guide uses that form.
func (c config) authType() string {
	return cmp.Or(map[string]string{
		"org.apache.iceberg.gcp.auth.GoogleAuthManager": "google",
		"org.apache.iceberg.aws.RESTSigV4AuthManager":   "sigv4",
		"org.apache.iceberg.rest.auth.OAuth2Manager":    "oauth2",
		"org.apache.iceberg.rest.auth.NoopAuthManager":  "none",
	}[c["rest.auth.type"]], strings.ToLower(c["rest.auth.type"]))
}

func newTokens(c config, client *client) (*tokens, error) {
	t := &tokens{client: client, token: c["token"], server: cmp.Or(c["oauth2-server-uri"], c["uri"]+"/v1/oauth/tokens")}
	if t.google = c.authType() == "google"; t.google && !storeurl.IsGoogle(c["uri"]) {
		return nil, errors.New("rest.auth.type=google sends its tokens only to https://*.googleapis.com: correct uri, or " +
			"use token or credential")
	}
	if c["credential"] == "" {
		return t, nil
	}
	server, err := url.Parse(t.server)
	if err != nil || server.Scheme != "http" && server.Scheme != "https" || server.User != nil {
		return nil, errors.New("oauth2-server-uri must be an http:// or https:// URL without credentials")
	}
	t.form = url.Values{"grant_type": {"client_credentials"}, "scope": {cmp.Or(c["scope"], "catalog")}}
	if id, secret, ok := strings.Cut(c["credential"], ":"); ok {
		t.form["client_id"], t.form["client_secret"] = []string{id}, []string{secret}
	} else {
		t.form.Set("client_secret", id)
	}
	for _, name := range []string{"audience", "resource"} {
		if c[name] != "" {
			t.form.Set(name, c[name])
		}
	}
	return t, nil
}

func (t *tokens) get(ctx context.Context) (string, error) {
	t.mu.Lock()
	token, renewAt := t.token, t.renewAt
	t.mu.Unlock()
	if !t.renewable() || token != "" && (renewAt.IsZero() || time.Now().Before(renewAt)) {
		return token, nil
	}
	if t.google {
		return t.fromGoogle(ctx)
	}
	var response struct {
		Token   string      `json:"access_token"`
		Seconds json.Number `json:"expires_in"`
	}
	err := retry.Do(ctx, while(isTemporary), func() error { return t.request(ctx, &response) })
	if err == nil && response.Token == "" {
		err = errors.New("the response has no access_token")
	}
	if err != nil {
		server, _, _ := strings.Cut(t.server, "?")
		// The cause is not wrapped, so that its HTTP status is not mistaken for the catalog's.
		return "", fmt.Errorf("get an OAuth2 token from %s: %s; check credential, scope and oauth2-server-uri",
			server, err.Error())
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.token, t.renewAt = response.Token, time.Time{}
	if seconds, _ := response.Seconds.Float64(); seconds > 0 {
		lifetime := time.Duration(min(seconds, 1e9) * float64(time.Second))
		t.renewAt = time.Now().Add(lifetime - min(renewBefore, lifetime/5))
	}
	return t.token, nil
}

func (t *tokens) renewable() bool { return t.form != nil || t.google }

func (t *tokens) fromGoogle(ctx context.Context) (string, error) {
	found, err := gcs.FetchToken(ctx, t.client.http)
	if err != nil {
		return "", fmt.Errorf("get a token from Google's Application Default Credentials: %w", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.token, t.renewAt = found.Token, found.Expires.Add(-min(renewBefore, time.Until(found.Expires)/5))
	return t.token, nil
}

func (t *tokens) request(ctx context.Context, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.server, strings.NewReader(t.form.Encode()))
	if err != nil {
		return err
	}
	// The catalog's own token endpoint gets the catalog's headers, such as the one that selects a realm.
	if strings.HasPrefix(t.server, t.client.base+"/") {
		request.Header = t.client.headers.Clone()
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return t.client.exchange(request, into)
}

// forget drops a token that the catalog has rejected, and reports whether another one can be requested.
func (t *tokens) forget(rejected string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.renewable() && t.token == rejected {
		t.token = ""
	}
	return t.renewable()
}

// signer signs requests with AWS Signature Version 4.
type signer struct {
	v4              *v4.Signer
	credentials     aws.CredentialsProvider
	service, region string
}

func newSigner(ctx context.Context, c config) (*signer, error) {
	loaded, err := awsconfig.LoadDefaultConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the AWS configuration: %w", err)
	}
	s := &signer{
		v4: v4.NewSigner(), credentials: loaded.Credentials,
		service: cmp.Or(c["rest.signing-name"], "execute-api"), region: cmp.Or(c["rest.signing-region"], loaded.Region),
	}
	if id := c["rest.access-key-id"]; id != "" {
		s.credentials = credentials.NewStaticCredentialsProvider(id, c["rest.secret-access-key"], c["rest.session-token"])
	}
	if s.region == "" {
		return nil, errors.New("SigV4 needs a region: set rest.signing-region or AWS_REGION")
	}
	return s, nil
}

func (s *signer) sign(request *http.Request, body []byte) error {
	keys, err := s.credentials.Retrieve(request.Context())
	if err != nil {
		return fmt.Errorf("get AWS credentials: %w", err)
	}
	// SigV4 overwrites Authorization, so relocate the token as Iceberg's Java client does.
	if bearer := request.Header.Get("Authorization"); bearer != "" {
		request.Header.Set("Original-Authorization", bearer)
	}
	sum := sha256.Sum256(body)
	hash := hex.EncodeToString(sum[:])
	request.Header.Set("X-Amz-Content-Sha256", hash)
	return s.v4.SignHTTP(request.Context(), keys, request, hash, s.service, s.region, time.Now())
}
