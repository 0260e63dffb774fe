package objectstore

import (
	"context"
	"sync"
	"time"
)

// credentials are what requests are signed with.
type credentials struct {
	id, secret, token string
	expires           time.Time // zero: never
	fromFile          bool      // which can be replaced at any time
}

// fetchCredentials gets credentials from where they come from, which may be far away.
type fetchCredentials func(ctx context.Context) (credentials, error)

// Credentials are access keys that the caller of Open obtains itself.
type Credentials struct {
	ID, Secret, Token string
	Expires           time.Time // zero: never
}

func fetchFrom(source func(context.Context) (Credentials, error)) fetchCredentials {
	return func(ctx context.Context) (credentials, error) {
		c, err := source(ctx)
		return credentials{id: c.ID, secret: c.Secret, token: c.Token, expires: c.Expires}, err
	}
}

// credentialError is a failure to get any: not the store's, and it may pass.
type credentialError struct{ err error }

// Error implements error.
func (e *credentialError) Error() string { return "get credentials: " + e.err.Error() }

// Unwrap implements errors.Unwrap.
func (e *credentialError) Unwrap() error { return e.err }

const (
	// renewBefore is how long before their end credentials are renewed; a fifth of their life, if that is shorter.
	renewBefore = 5 * time.Minute
	// renewAgain is how long after a failure to renew credentials that are still good it is tried again.
	renewAgain = 10 * time.Second
	// rereadInterval is how long keys from a file are used before it is read again.
	rereadInterval = 10 * time.Second
	// credentialsRequestTimeout is how long one request for credentials may take: to a service on the same machine that
	// is ages, to one in another region a few times what it needs.
	credentialsRequestTimeout = 3 * time.Second
	// credentialsTimeout is how long a fetch may take, with the requests that are made again. It is shorter than
	// IdleTimeout of S3Config, so that a request that waits for credentials is not taken for one that the store has
	// left hanging.
	credentialsTimeout = 10 * time.Second
)

// credentialCache keeps credentials until they should be renewed, which is well before their end: what fails then is
// tried again while the old ones still do. One that the store calls expired is renewed at once.
type credentialCache struct {
	fetch    fetchCredentials
	observe  func(expires time.Time, err error) // told of each fetch
	fetching chan struct{}                      // a lock, held across a fetch
	// lifetime is the context of fetches. All requests share their result, so no request may cancel one.
	lifetime context.Context
	stop     context.CancelFunc

	mu      sync.Mutex // guards the fields below
	current credentials
	renewAt time.Time // zero while there is nothing to use
	forever bool      // current does not expire
}

func newCredentialCache(fetch fetchCredentials, observe func(time.Time, error)) *credentialCache {
	c := &credentialCache{fetch: fetch, observe: observe, fetching: make(chan struct{}, 1)}
	c.lifetime, c.stop = context.WithCancel(context.Background())
	return c
}

// close cancels a fetch that is in progress, and waits for it.
func (c *credentialCache) close() {
	c.stop()
	c.fetching <- struct{}{}
	<-c.fetching
}

// look gives what there is, and whether it need not be renewed, or may at least still be used.
func (c *credentialCache) look() (current credentials, fresh, usable bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.renewAt.IsZero() {
		return credentials{}, false, false
	}
	now := time.Now()
	fixed := c.forever && !c.current.fromFile
	return c.current, fixed || now.Before(c.renewAt), c.forever || now.Before(c.current.expires)
}

// get gives credentials that are good. Its error is a *credentialError or that of ctx.
func (c *credentialCache) get(ctx context.Context) (credentials, error) {
	current, fresh, usable := c.look()
	if fresh {
		return current, nil
	}
	select {
	case c.fetching <- struct{}{}:
	default:
		if usable { // somebody else is at it
			return current, nil
		}
		select {
		case c.fetching <- struct{}{}:
		case <-ctx.Done():
			return credentials{}, &credentialError{context.Cause(ctx)}
		}
	}
	if current, fresh, _ = c.look(); fresh {
		<-c.fetching
		return current, nil
	}
	var renewed credentials
	done := make(chan error, 1)
	go func() { // close waits for it
		var err error
		renewed, err = c.renew()
		<-c.fetching
		done <- err
	}()
	select {
	case err := <-done:
		return renewed, err
	case <-ctx.Done():
		return credentials{}, &credentialError{context.Cause(ctx)}
	}
}

// renew fetches new credentials. It needs fetching.
func (c *credentialCache) renew() (credentials, error) {
	fetchCtx, cancel := context.WithTimeout(c.lifetime, credentialsTimeout)
	defer cancel()
	found, err := c.fetch(fetchCtx)
	c.observe(found.expires, err)
	_, _, usable := c.look()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	switch {
	case err != nil && usable:
		c.renewAt = now.Add(renewAgain)
		return c.current, nil
	case err != nil:
		return credentials{}, &credentialError{err}
	}
	c.current, c.forever = found, found.expires.IsZero()
	c.renewAt = now.Add(rereadInterval)
	if !c.forever {
		c.renewAt = found.expires.Add(-min(renewBefore, found.expires.Sub(now)/5))
	}
	return found, nil
}

// forget has the credentials fetched anew before they are used again, and reports whether that can be expected to help:
// those that do not expire are what somebody has set.
func (c *credentialCache) forget() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.renewAt = time.Time{}
	return !c.forever
}
