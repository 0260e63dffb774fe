package routes

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/storeurl"
)

// AttachEndpoints decides which endpoints may receive the node's object store credentials.
type AttachEndpoints struct {
	// Own holds the URLs in the node's firn.object.store and firn.attach settings. Their endpoints are allowed.
	Own []string
	// Allowed is firn.attach.allowed.endpoints.
	Allowed []string
}

// Unlisted returns the endpoint of storeURL if it is in neither Own nor Allowed, and otherwise "". It also returns ""
// for a URL without an endpoint, which uses the endpoint from the node's environment.
func (e AttachEndpoints) Unlisted(storeURL string) string {
	endpoint := endpointOf(storeURL)
	same := func(other string) bool { return strings.EqualFold(strings.TrimSuffix(other, "/"), endpoint) }
	if slices.ContainsFunc(e.Allowed, same) ||
		slices.ContainsFunc(e.Own, func(own string) bool { return same(endpointOf(own)) }) {
		return ""
	}
	return endpoint
}

// Check rejects the URL of a store whose endpoint is not allowed.
func (e AttachEndpoints) Check(storeURL string) error {
	if endpoint := e.Unlisted(storeURL); endpoint != "" {
		return fmt.Errorf("the endpoint %s may not receive this node's credentials: if you trust it, add it to %s on all "+
			"nodes, and restart them", endpoint, settings.AttachAllowedEndpoints)
	}
	return nil
}

// endpointOf returns the scheme and host of the endpoint parameter of a store URL. It returns "" if the URL or the
// endpoint is invalid, which is safe because such a store is never opened.
func endpointOf(storeURL string) string {
	location, err := storeurl.Parse(storeURL)
	if err != nil {
		return ""
	}
	endpoint, err := url.Parse(location.Endpoint())
	if err != nil || endpoint.Host == "" {
		return ""
	}
	return endpoint.Scheme + "://" + endpoint.Host
}
