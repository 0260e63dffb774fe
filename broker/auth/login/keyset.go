package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/firnlog/firn/internal/network"
)

const (
	// extraFetchEvery bounds the fetches that tokens with unknown keys cause, which anybody can send.
	extraFetchEvery = 10 * time.Second
	// fetchTimeout is also how long a login waits for a fetch; clients give up after 10 s or more.
	fetchTimeout = 8 * time.Second
	// maxKeySetBytes has room for hundreds of keys with their certificates.
	maxKeySetBytes = 1 << 20
	// maxKeysTried bounds the signatures that are checked for a token that does not name its key.
	maxKeysTried = 8
	// maxRedirects ends a loop of them.
	maxRedirects = 5
)

// keySet has the public keys of an issuer of tokens.
type keySet struct {
	logger  *slog.Logger
	config  *TokenConfig
	metrics *metrics
	client  *http.Client
	wanted  chan struct{} // asks run for a fetch

	mu      sync.Mutex // guards the fields below; a leaf
	keys    []jose.JSONWebKey
	awaited chan struct{} // closed after the fetch that logins wait for; nil if there is none
	asked   time.Time     // when a login has last caused one
}

// newKeySet fails for a file that is no good. An issuer that is away does not keep a node from starting.
func newKeySet(logger *slog.Logger, via network.Network, config *TokenConfig, metrics *metrics) (*keySet, error) {
	k := &keySet{
		logger: logger, config: config, metrics: metrics, wanted: make(chan struct{}, 1), awaited: make(chan struct{}),
	}
	k.client = &http.Client{
		Timeout: fetchTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config.TLS, TLSHandshakeTimeout: fetchTimeout,
			DisableKeepAlives: true,
			DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return via.Dial(ctx, to) },
		},
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if len(before) > maxRedirects || config.KeySet.Scheme == "https" && next.URL.Scheme != "https" {
				return errors.New("it redirects too often, or away from https")
			}
			return nil
		},
	}
	if config.KeySet.Scheme == "file" {
		if _, err := k.fetch(context.Background()); err != nil {
			return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %w", err)
		}
	}
	return k, nil
}

// find returns the keys of an id, or any for none. An id that is unknown may be that of a new key.
func (k *keySet) find(ctx context.Context, id string) []jose.JSONWebKey {
	if fetched := k.ask(id); fetched != nil {
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
		defer cancel()
		await(ctx, fetched)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.known(id)
}

// known is find without a fetch. The lock is held.
func (k *keySet) known(id string) (keys []jose.JSONWebKey) {
	for _, key := range k.keys {
		if (id == "" || key.KeyID == id) && len(keys) < maxKeysTried {
			keys = append(keys, key)
		}
	}
	return keys
}

// ask returns a fetch to wait for, or nil if the id is known or it is too early for another.
func (k *keySet) ask(id string) <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.known(id)) > 0 {
		return nil
	}
	if k.awaited == nil && time.Since(k.asked) >= extraFetchEvery {
		k.awaited, k.asked = make(chan struct{}), time.Now()
		select {
		case k.wanted <- struct{}{}:
		default: // it has been asked
		}
	}
	return k.awaited
}

// run fetches the keys at once, and again and again until ctx ends.
func (k *keySet) run(ctx context.Context) {
	var backoff time.Duration // 0 after a success
	for ctx.Err() == nil {
		switch err := k.refresh(ctx); {
		case err == nil && backoff > 0:
			k.logger.Info("the keys for tokens have been fetched again")
			backoff = 0
		case err != nil && backoff == 0 && ctx.Err() == nil:
			k.logger.Warn("the keys for tokens cannot be fetched; those that are known stay",
				"url", k.config.KeySet.Redacted(), "err", err)
			backoff = k.config.Backoff
		default:
			backoff = min(2*backoff, k.config.MaxBackoff)
		}
		select {
		case <-time.After(cmp.Or(backoff, k.config.Refresh)):
		case <-k.wanted:
		case <-ctx.Done():
		}
	}
}

// refresh replaces all keys, so that those which the issuer has withdrawn are gone.
func (k *keySet) refresh(ctx context.Context) error {
	k.mu.Lock()
	awaited := k.awaited
	k.mu.Unlock()
	k.metrics.keyFetches.Inc()
	keys, err := k.fetch(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.keys = keys
	} else {
		k.metrics.keyFailures.Inc()
	}
	if awaited != nil {
		close(awaited)
		k.awaited = nil
	}
	return err
}

func (k *keySet) fetch(ctx context.Context) ([]jose.JSONWebKey, error) {
	at := k.config.KeySet
	if at.Scheme == "file" {
		file, err := os.Open(cmp.Or(at.Opaque, at.Path))
		if err != nil {
			return nil, err
		}
		defer file.Close()
		return readKeys(file)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := k.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer has status %d", response.StatusCode)
	}
	return readKeys(response.Body)
}

// readKeys reads a JSON Web Key Set (RFC 7517). Keys of other kinds or uses are left out.
func readKeys(from io.Reader) (keys []jose.JSONWebKey, err error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(io.LimitReader(from, maxKeySetBytes)).Decode(&set); err != nil {
		return nil, fmt.Errorf("it is no key set in JSON of up to %d bytes: %w", maxKeySetBytes, err)
	}
	if set.Keys == nil {
		return nil, errors.New(`it has no "keys": the URL is what the issuer calls jwks_uri`)
	}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil || key.Use != "" && key.Use != "sig" {
			continue
		}
		if public := key.Public(); public.Valid() {
			keys = append(keys, public)
		}
	}
	return keys, nil
}
