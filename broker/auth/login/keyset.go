package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/security/keystore"
)

const (
	// extraFetchEvery is the minimum interval between key fetches triggered by tokens with an unknown key id. The limit is
	// needed because anybody can send such a token.
	extraFetchEvery = 10 * time.Second
	// fetchTimeout limits a fetch of the issuer's keys, and a login's wait for that fetch. It is shorter than the timeouts
	// of clients, which are 10 s or more.
	fetchTimeout = 8 * time.Second
	// maxKeySetBytes limits the size of a key set. It is enough for hundreds of keys with their certificates.
	maxKeySetBytes = 1 << 20
	// maxKeysTried limits the keys against which one token's signature is checked. It matters for tokens without a key id.
	maxKeysTried = 8
	// maxRedirects stops redirect loops.
	maxRedirects = 5
	// maxKeysLogged limits how many unusable keys are listed in the warning about them.
	maxKeysLogged = 10
)

// keySet fetches and caches the public keys of a token issuer.
type keySet struct {
	logger  *slog.Logger
	config  *TokenConfig
	metrics *metrics
	client  *http.Client
	wanted  chan struct{} // asks run for a fetch
	dropped []string      // the unusable keys that were last logged; owned by run

	mu      sync.Mutex // guards the fields below; no other lock is taken under it
	keys    []jose.JSONWebKey
	awaited chan struct{} // closed after the fetch that logins wait for; nil if there is none
	asked   time.Time     // when a login last triggered a fetch
}

// newKeySet returns the key set of an issuer. It fails for an invalid key file, but not for an unreachable issuer,
// which must not keep a node from starting.
func newKeySet(logger *slog.Logger, via network.Network, config *TokenConfig, metrics *metrics) (*keySet, error) {
	k := &keySet{
		logger: logger, config: config, metrics: metrics, wanted: make(chan struct{}, 1), awaited: make(chan struct{}),
	}
	dial := func(ctx context.Context, _, to string) (net.Conn, error) { return via.Dial(ctx, to) }
	k.client = &http.Client{
		Timeout: fetchTimeout,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSClientConfig: config.TLS, TLSHandshakeTimeout: fetchTimeout,
			DisableKeepAlives: true, DialContext: dial, DialTLSContext: keystore.DialTLS(config.TLS, dial, fetchTimeout),
		},
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if len(before) > maxRedirects || config.KeySet.Scheme == "https" && next.URL.Scheme != "https" {
				return errors.New("too many redirects, or a redirect away from https")
			}
			return nil
		},
	}
	if config.KeySet.Scheme == "file" {
		if _, err := k.fetch(context.Background()); err != nil && !errors.Is(err, errNoUsableKey) {
			return nil, fmt.Errorf("sasl.oauthbearer.jwks.endpoint.url: %w", err)
		}
	}
	return k, nil
}

// find returns up to maxKeysTried keys with the given id; an empty id matches every key. If the id is unknown, the key
// may be new, so find triggers a rate-limited fetch and waits for it.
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

// known returns up to maxKeysTried cached keys with the given id; an empty id matches every key. The caller holds k.mu.
func (k *keySet) known(id string) (keys []jose.JSONWebKey) {
	for _, key := range k.keys {
		if (id == "" || key.KeyID == id) && len(keys) < maxKeysTried {
			keys = append(keys, key)
		}
	}
	return keys
}

// ask triggers a fetch for an unknown key id, and returns a channel that is closed when the fetch ends. It returns nil
// if the id is known, or if it is too early for another fetch.
func (k *keySet) ask(id string) <-chan struct{} {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.known(id)) > 0 {
		return nil
	}
	if k.awaited == nil && time.Since(k.asked) >= extraFetchEvery {
		k.awaited, k.asked = make(chan struct{}), time.Now()
		retry.Wake(k.wanted)
	}
	return k.awaited
}

// run fetches the keys immediately, and then periodically and on demand until ctx ends. It retries failures with
// backoff.
func (k *keySet) run(ctx context.Context) {
	var pause time.Duration // the current retry delay; 0 after a successful fetch
	var backoff retry.Backoff
	for ctx.Err() == nil {
		switch err := k.refresh(ctx); {
		case err == nil && pause > 0:
			k.logger.Info("fetched the token issuer's keys after earlier failures")
			pause = 0
		case err != nil && pause == 0 && ctx.Err() == nil:
			k.logger.Warn("failed to fetch the token issuer's keys; keeping the cached keys",
				"url", withoutCredentials(*k.config.KeySet), "err", err)
			pause = k.config.Backoff // the first backoff is not capped by MaxBackoff
			backoff = retry.Backoff{Min: 2 * pause, Max: k.config.MaxBackoff}
		case pause > 0:
			pause = backoff.Next()
		}
		_ = retry.SleepUntil(ctx, cmp.Or(pause, k.config.Refresh), k.wanted) // the loop condition checks ctx
	}
}

// withoutCredentials formats a URL without its user info and query, either of which may contain a secret.
func withoutCredentials(at url.URL) string {
	at.User, at.RawQuery = nil, ""
	return at.String()
}

// refresh fetches the key set and replaces all cached keys, so that keys withdrawn by the issuer are no longer
// accepted. If the fetch fails or yields no usable key, refresh keeps the cached keys and returns an error.
func (k *keySet) refresh(ctx context.Context) error {
	k.mu.Lock()
	awaited := k.awaited
	k.mu.Unlock()
	k.metrics.keyFetches.Inc()
	keys, err := k.fetch(ctx)
	if err == nil || errors.Is(err, errNoUsableKey) {
		k.report(keys.dropped)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.keys = keys.usable
	} else {
		k.metrics.keyFailures.Inc()
	}
	if awaited != nil {
		close(awaited)
		k.awaited = nil
	}
	return err
}

// report counts the unusable keys of a fetch in the metrics, and logs them if they differ from the previous fetch.
func (k *keySet) report(dropped []string) {
	k.metrics.keysDropped.Add(float64(len(dropped)))
	if len(dropped) > 0 && !slices.Equal(dropped, k.dropped) {
		k.logger.Warn("found unusable keys of the token issuer; tokens signed with them are rejected",
			"count", len(dropped), "keys", dropped[:min(len(dropped), maxKeysLogged)])
	}
	k.dropped = dropped
}

func (k *keySet) fetch(ctx context.Context) (fetchedKeys, error) {
	at := k.config.KeySet
	if at.Scheme == "file" {
		file, err := os.Open(cmp.Or(at.Opaque, at.Path))
		if err != nil {
			return fetchedKeys{}, err
		}
		defer file.Close()
		return readKeys(file)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return fetchedKeys{}, err
	}
	response, err := k.client.Do(request)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if err != nil {
		return fetchedKeys{}, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fetchedKeys{}, fmt.Errorf("unexpected HTTP status %d", response.StatusCode)
	}
	return readKeys(response.Body)
}
