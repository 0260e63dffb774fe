package settings

import (
	"errors"
	"net/url"
	"strings"
)

// registryURLs allows no password in a URL, which everybody sees who may describe a broker.
func registryURLs(value string) error {
	for _, text := range ParseList(value) {
		parsed, err := url.Parse(text)
		switch {
		case strings.Contains(text, "@"):
			return errors.New("must have no login: put that into firn.console.schema.registry.user.info")
		case err != nil || parsed.Host == "" || parsed.Scheme != "http" && parsed.Scheme != "https":
			return errors.New("must be URLs such as http://registry:8081")
		}
	}
	return nil
}
