package remote

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/firnlog/firn/tiering/objectstore"
)

// FetchCredentials gets new credentials, possibly over the network.
type FetchCredentials func(ctx context.Context) (objectstore.Credentials, error)

// credentialError is a failure to get credentials. It is not a failure of the store, and may be temporary.
type credentialError struct{ err error }

// Error implements error.
func (e *credentialError) Error() string { return "get credentials: " + e.err.Error() }

// Unwrap implements errors.Unwrap.
func (e *credentialError) Unwrap() error { return e.err }

const (
	// renewBefore is how long before their expiry credentials are renewed. A fifth of their lifetime is used instead if
	// that is shorter.
	renewBefore = 5 * time.Minute
	// renewAgain is the delay before a failed renewal is retried, if the old credentials were still valid.
	renewAgain = 10 * time.Second
	// RereadInterval is how long credentials from a file are cached before the file is read again, unless they have an
	// expiry time.
	RereadInterval = 10 * time.Second
	// CredentialsRequestTimeout is the time limit of one request for credentials by the S3 back end. It is several times
	// the latency of a request to another region.
	CredentialsRequestTimeout = 3 * time.Second
	// CredentialsTimeout is the time limit for fetching credentials, including retries. It is shorter than the idle
	// timeout of a transfer, so that waiting for credentials is not reported as a stalled store.
	CredentialsTimeout = 10 * time.Second
)

// CredentialCache renews credentials well before they expire, so that a failed renewal can be retried while the old
// ones are valid. Credentials that the store rejects as expired are renewed at once.
type CredentialCache struct {
	fetch    FetchCredentials
	observe  func(expires time.Time, err error) // called after each fetch
	fetching chan struct{}                      // a lock, held across a fetch
	// lifetime is the context of every fetch, and is canceled by Close. All requests share the result of a fetch, so no
	// single request may cancel it.
	lifetime context.Context
	stop     context.CancelFunc

	mu      sync.Mutex // guards the fields below
	current objectstore.Credentials
	renewAt time.Time // when to fetch again, if current expires or comes from a file; zero if current must not be used
	forever bool      // current does not expire
}

// NewCredentialCache returns an empty cache. It calls observe after each fetch.
func NewCredentialCache(fetch FetchCredentials, observe func(time.Time, error)) *CredentialCache {
	c := &CredentialCache{fetch: fetch, observe: observe, fetching: make(chan struct{}, 1)}
	c.lifetime, c.stop = context.WithCancel(context.Background())
	return c
}

// Close cancels a fetch that is in progress, and waits for it.
func (c *CredentialCache) Close() {
	c.stop()
	c.fetching <- struct{}{}
	<-c.fetching
}

// Look returns the cached credentials without fetching any. fresh is true until their renewal is due, and usable until
// they expire. Both are false before the first successful fetch and after Forget.
func (c *CredentialCache) Look() (current objectstore.Credentials, fresh, usable bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewAt.IsZero() {
		return objectstore.Credentials{}, false, false
	}
	now := time.Now()
	fixed := c.forever && !c.current.FromFile
	return c.current, fixed || now.Before(c.renewAt), c.forever || now.Before(c.current.Expires)
}

// Get returns the cached credentials, or fetches new ones if their renewal is due. Its error is a *credentialError.
func (c *CredentialCache) Get(ctx context.Context) (objectstore.Credentials, error) {
	current, fresh, usable := c.Look()
	if fresh {
		return current, nil
	}
	select {
	case c.fetching <- struct{}{}:
	default:
		if usable { // another request is renewing them
			return current, nil
		}
		select {
		case c.fetching <- struct{}{}:
		case <-ctx.Done():
			return objectstore.Credentials{}, &credentialError{context.Cause(ctx)}
		}
	}
	if current, fresh, _ = c.Look(); fresh {
		<-c.fetching
		return current, nil
	}
	var renewed objectstore.Credentials
	done := make(chan error, 1)
	go func() { // Close waits for this goroutine
		var err error
		renewed, err = c.renew()
		<-c.fetching
		done <- err
	}()
	select {
	case err := <-done:
		return renewed, err
	case <-ctx.Done():
		return objectstore.Credentials{}, &credentialError{context.Cause(ctx)}
	}
}

// renew fetches and caches new credentials. If the fetch fails, it returns the old ones as long as they are usable. The
// caller must hold c.fetching.
func (c *CredentialCache) renew() (objectstore.Credentials, error) {
	fetchCtx, cancel := context.WithTimeout(c.lifetime, CredentialsTimeout)
	defer cancel()
	found, err := c.fetch(fetchCtx)
	if err == nil {
		err = checkSendable(found)
	}
	c.observe(found.Expires, err)
	_, _, usable := c.Look()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	switch {
	case err != nil && usable:
		c.renewAt = now.Add(renewAgain)
		return c.current, nil
	case err != nil:
		return objectstore.Credentials{}, &credentialError{err}
	}
	c.current, c.forever = found, found.Expires.IsZero()
	c.renewAt = now.Add(RereadInterval)
	if !c.forever {
		c.renewAt = found.Expires.Add(-min(renewBefore, found.Expires.Sub(now)/5))
	}
	return found, nil
}

// checkSendable rejects credentials that no HTTP request can carry, which would otherwise look like a network failure.
// The secret key is never sent, so it may contain anything.
func checkSendable(found objectstore.Credentials) error {
	for _, part := range []struct{ name, value string }{
		{"access key id", found.ID}, {"token", found.Token}, {"shared access signature", strings.TrimSpace(found.Signature)},
	} {
		if strings.ContainsFunc(part.value, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
			return fmt.Errorf("the %s contains a line break or another control character (%s)", part.name, lineBreakAdvice)
		}
	}
	return nil
}

const lineBreakAdvice = "remove it; `echo` adds a line break, and `printf %s` does not"

// Suspicion returns advice to append to the error for rejected credentials, or "". It points out white space around a
// key, which is usually a mistake.
func (c *CredentialCache) Suspicion() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	invisible := func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) }
	for _, part := range []struct{ name, value string }{
		{"access key id", c.current.ID}, {"secret key", c.current.Secret}, {"token", c.current.Token},
	} {
		if strings.TrimFunc(part.value, invisible) != part.value {
			return "; the " + part.name + " starts or ends with a line break or another invisible character (" +
				lineBreakAdvice + ")"
		}
	}
	return ""
}

// Forget makes the next request fetch credentials again. It reports whether a retry may help, which is not the case if
// the cached credentials have no expiry time.
func (c *CredentialCache) Forget() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.renewAt = time.Time{}
	return !c.forever
}
