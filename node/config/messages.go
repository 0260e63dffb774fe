package config

import (
	"errors"
	"net/url"
	"strings"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
)

// Messages configures record decoding and search in the JSON API.
type Messages struct {
	// Registry is the external schema registry used to decode keys and values (firn.console.schema.registry.url and
	// .user.info, none).
	Registry schema.Config
	// BytesPerSecond limits the combined read rate of one user's searches (firn.console.search.bytes.per.second, 512 MiB).
	BytesPerSecond int64
}

func userInfo(value string) (string, error) {
	if value != "" && !strings.Contains(value, ":") {
		return "", errors.New("it must be NAME:PASSWORD")
	}
	return value, nil
}

// registryURLs parses a list of URLs. It rejects credentials in them, which DescribeConfigs would expose. Its errors do
// not quote the value.
func registryURLs(value string) ([]string, error) {
	urls := settings.ParseList(value)
	for _, text := range urls {
		parsed, err := url.Parse(text)
		switch {
		case strings.Contains(text, "@"):
			return nil, errors.New("it must not contain credentials: put them in firn.console.schema.registry.user.info")
		case err != nil || parsed.Host == "" || parsed.Scheme != "http" && parsed.Scheme != "https":
			return nil, errors.New("it must be a list of URLs such as http://registry:8081")
		}
	}
	return urls, nil
}
