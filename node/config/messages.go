package config

import (
	"errors"
	"strings"

	"github.com/firnlog/firn/internal/schema"
)

// Messages is how the JSON API reads records.
type Messages struct {
	// Registry has the schemas of keys and values (firn.console.schema.registry.url and .user.info, none).
	Registry schema.Config
	// BytesPerSecond is what one user's searches may read (firn.console.search.bytes.per.second, 512 MiB).
	BytesPerSecond int64
}

func userInfo(value string) (string, error) {
	if value != "" && !strings.Contains(value, ":") {
		return "", errors.New("it must be NAME:PASSWORD")
	}
	return value, nil
}
