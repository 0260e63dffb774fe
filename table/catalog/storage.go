package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

const (
	accessKeyID = "s3.access-key-id"
	// assumedLifetime applies to vended credentials without an expiry. It is the shortest that AWS issues.
	assumedLifetime = 15 * time.Minute
)

// access is the part of a catalog's table response that holds storage properties and vended credentials.
type access struct {
	Config      config `json:"config"`
	Credentials []struct {
		Prefix string `json:"prefix"`
		Config config `json:"config"`
	} `json:"storage-credentials"`
}

// over returns the merged properties for a location. In increasing precedence, they come from base, the table's config,
// and the storage credential with the longest prefix that matches location.
func (a access) over(base config, location string) config {
	var best config
	longest := -1
	for _, c := range a.Credentials {
		if prefix := iceberg.Canonical(c.Prefix); strings.HasPrefix(location, prefix) && len(prefix) > longest {
			best, longest = c.Config, len(prefix)
		}
	}
	merged := config{}
	for _, layer := range []config{base, a.Config, best} {
		if layer[accessKeyID] != "" { // a session token is valid only with its own keys
			delete(merged, "s3.session-token")
			delete(merged, "s3.session-token-expires-at-ms")
		}
		if layer[googleToken] != "" {
			delete(merged, googleToken+"-expires-at")
		}
		maps.Copy(merged, layer)
	}
	return merged
}

// ownDependencies gives a store its own metrics registry and random generator.
func ownDependencies(deps objectstore.Dependencies) objectstore.Dependencies {
	deps.Registerer = prometheus.NewRegistry()
	deps.Rand = rand.New(rand.NewPCG(deps.Rand.Uint64(), deps.Rand.Uint64()))
	return deps
}

func (r *rest) storageOf(ctx context.Context, tableLocation string, granted access) (*iceberg.Storage, error) {
	location := iceberg.Canonical(tableLocation)
	r.mu.Lock()
	storage := r.storage
	if storage != nil && iceberg.Canonical(storage.Location) == location {
		r.mu.Unlock()
		return storage, nil
	}
	deps := ownDependencies(r.deps)
	r.mu.Unlock()
	if r.to != nil && r.to.Location() != location {
		return nil, fmt.Errorf("the catalog keeps the table in %s, not in %s: omit --to, or use another --table",
			tableLocation, r.to.Location())
	}
	c := granted.over(r.config, location)
	address, err := storeURL(location, c, r.to)
	if err != nil {
		return nil, err
	}
	source, err := r.sourceOf(location, storeurl.URL{URL: *address}, c)
	if err != nil {
		return nil, err
	}
	if source != nil {
		address.Scheme = strings.Replace(address.Scheme, "minio", "s3", 1)
		deps.Credentials = source
	}
	store, err := open.Unprobed(ctx, address.String(), deps)
	if err != nil {
		return nil, fmt.Errorf("open the table's location %s: %w", tableLocation, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.storage, r.stores = iceberg.NewStorage(tableLocation, unlisted{store}), append(r.stores, store)
	return r.storage, nil
}

// credentialSource returns current credentials for a store.
type credentialSource = func(context.Context) (objectstore.Credentials, error)

// sourceOf returns the source of storage credentials for a location, given the merged properties c. It returns nil if
// the credentials should come from the environment.
func (r *rest) sourceOf(location string, address storeurl.URL, c config) (credentialSource, error) {
	hasKeys := identity(keysOf(c, location)) != ""
	for _, name := range []string{"adls.connection-string", "adls.client-secret"} {
		switch {
		case address.Scheme != storeurl.Azure || c[name] == "":
		case hasKeys:
			r.deps.Logger.Warn("ignoring an unsupported catalog property", "property", name)
		default: // do not fall back to the environment, whose credentials may belong to someone else
			return nil, fmt.Errorf("the catalog property %s is not supported: replace it with adls.account-key, "+
				"adls.sas-token or Azure's environment variables", name)
		}
	}
	if own := keysOf(r.own, location); address.UsesBearerTokens() && identity(own) != "" {
		// Send the user's token only to a trusted endpoint, because the recipient could reuse it. An account key only signs
		// requests, and is never sent.
		if identity(own) != own.Secret && !r.trusts(location, address) {
			return nil, errors.New("the catalog has chosen an endpoint that may not receive your token: to allow it, set " +
				"the same gcs.service.host or adls.connection-string.HOST in the catalog's properties file")
		}
		own.Expires = time.Time{}
		return func(context.Context) (objectstore.Credentials, error) { return own, nil }, nil
	}
	if !hasKeys {
		return nil, nil
	}
	return r.credentials(location, c), nil
}

// trusts reports whether the user's token may be sent to address: its endpoint must be an official one of Azure or
// Google, or one that the user has configured.
func (r *rest) trusts(location string, address storeurl.URL) bool {
	endpoint := address.Endpoint()
	if address.Scheme == storeurl.Azure && storeurl.IsAzure(endpoint) ||
		address.Scheme == storeurl.Google && (endpoint == "" || storeurl.IsGoogle(endpoint)) {
		return true
	}
	own, err := storeURL(location, r.own, r.to)
	return err == nil && storeurl.URL{URL: *own}.Endpoint() == endpoint
}

// storeURL returns the object store URL of a location. The parameters of to, which may be nil, take precedence.
func storeURL(location string, c config, to *storeurl.URL) (*url.URL, error) {
	if path, ok := strings.CutPrefix(location, "file:///"); ok {
		return &url.URL{Scheme: "file", Path: "/" + path}, nil
	}
	address, err := parseLocation(location)
	if err != nil {
		return nil, fmt.Errorf("the table is in %s, but firn can only write to file://, s3://, gs:// and "+
			"abfss://CONTAINER@ACCOUNT.dfs.core.windows.net locations", location)
	}
	parameters, err := parametersOf(c, address)
	if err != nil {
		return nil, err
	}
	query := address.Query()
	for name, value := range parameters {
		if value != "" {
			query.Set(name, value)
		}
	}
	if to != nil {
		address.Scheme = to.Scheme
		maps.Copy(query, to.Query())
	}
	address.RawQuery = query.Encode()
	return &address.URL, nil
}

// credentials returns a credential source that starts with the keys found in first. If the catalog vended them, the
// source renews them by reloading the table.
func (r *rest) credentials(location string, first config) credentialSource {
	initial := keysOf(first, location)
	if identity(initial) == identity(keysOf(r.config, location)) { // static keys from the configuration do not expire
		initial.Expires = time.Time{}
	}
	var used atomic.Bool
	return func(ctx context.Context) (objectstore.Credentials, error) {
		if initial.Expires.IsZero() || !used.Swap(true) && time.Until(initial.Expires) > time.Minute {
			return initial, nil
		}
		var granted access
		if err := r.client.vending().get(ctx, r.tablePath(), &granted); err != nil {
			return objectstore.Credentials{}, err
		}
		keys := keysOf(granted.over(nil, location), location)
		if identity(keys) == "" {
			return keys, errors.New("the catalog no longer vends credentials for the table")
		}
		return keys, nil
	}
}
