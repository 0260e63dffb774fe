package clientconfig

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
)

const registryPrefix = "schema.registry."

// Registry holds the settings for connecting to a schema registry.
type Registry struct {
	URL      string      // schema.registry.url, which may be a list
	UserInfo string      // basic.auth.user.info
	Token    string      // bearer.auth.token
	Inherit  bool        // use the credentials of the Kafka login
	TLS      *tls.Config // from schema.registry.ssl.*; nil if none of them is set
}

// Registry returns the schema registry settings. They are validated here and not by Load, so that an invalid value does
// not break commands that use no registry.
func (c *Config) Registry() (Registry, error) {
	written, err := c.written.resolve(c.environ, func(name string) bool {
		return strings.HasPrefix(name, registryPrefix) || strings.HasPrefix(name, "basic.auth.") ||
			strings.HasPrefix(name, "bearer.auth.")
	})
	if err != nil {
		return Registry{}, err
	}
	get := func(name string) string { return cmp.Or(written[registryPrefix+name], written[name]) }
	r := Registry{URL: get("url"), UserInfo: get("basic.auth.user.info"), Token: get("bearer.auth.token")}
	if r.UserInfo != "" && !strings.Contains(r.UserInfo, ":") {
		return r, errors.New("basic.auth.user.info must be NAME:PASSWORD")
	}
	for _, name := range []string{"basic.auth.credentials.source", "bearer.auth.credentials.source"} {
		switch source := strings.ToUpper(get(name)); source {
		case "", "URL", "USER_INFO", "STATIC_TOKEN":
		case "SASL_INHERIT", "SASL_OAUTHBEARER_INHERIT":
			r.Inherit = true
		default:
			return r, fmt.Errorf("%s=%s is not supported: use basic.auth.user.info or bearer.auth.token", name, source)
		}
	}
	ssl := clientProperties{}
	for name, value := range written {
		if strings.HasPrefix(name, registryPrefix+"ssl.") {
			ssl[strings.TrimPrefix(name, registryPrefix)] = value
		}
	}
	if len(ssl) > 0 {
		store, err := ssl.tls()
		if err != nil {
			return r, fmt.Errorf("%sssl.*: %w", registryPrefix, err)
		}
		r.TLS = store.Client()
	}
	return r, nil
}
