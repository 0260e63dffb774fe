package clientconfig

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/firnlog/firn/internal/properties"
)

// variablePrefix begins the name of a property in the environment. A node's settings have the same names as a client's,
// and both may be in the environment of one container.
const variablePrefix = "FIRN_CLIENT_"

// maxFileBytes has room for all public certificate authorities as PEM.
const maxFileBytes = 4 << 20

// clientProperties are values by Java's names.
type clientProperties map[string]string

// readProperties lays the environment over a file, if one is named.
func readProperties(file string, environ []string) (clientProperties, error) {
	written := clientProperties{}
	if file != "" {
		data, err := readFile(file)
		if err != nil {
			return nil, err
		}
		entries, err := properties.Parse(file, data)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			written.set(entry.Name, entry.Value)
		}
	}
	for _, variable := range environ {
		if rest, ours := strings.CutPrefix(variable, variablePrefix); ours {
			name, value, _ := strings.Cut(rest, "=")
			written.set(properties.NameOfVariable(name), value)
		}
	}
	return written, nil
}

// resolve returns the wanted properties, with the values of their config providers.
func (p clientProperties) resolve(environ []string, wanted func(name string) bool) (clientProperties, error) {
	providers, resolved := properties.NewProviders(p, environ), clientProperties{}
	for name, value := range p {
		if !wanted(name) {
			continue
		}
		text, _, err := providers.Resolve(value)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		resolved[name] = text
	}
	return resolved, nil
}

// used reports whether a property may be about how to connect.
func used(name string) bool {
	switch family, _, _ := strings.Cut(name, "."); family {
	case "bootstrap", "client", "http", "sasl", "security", "ssl":
		return true
	}
	return false
}

// set gives librdkafka's names their Java twins, and cuts off spaces as Kafka's clients do.
func (p clientProperties) set(name, value string) {
	switch name {
	case "metadata.broker.list":
		name = "bootstrap.servers"
	case "sasl.mechanisms":
		name = "sasl.mechanism"
	case "sasl.oauthbearer.client.id":
		name = clientIDProperty
	case "sasl.oauthbearer.client.secret":
		name = clientSecretProperty
	}
	p[name] = strings.TrimSpace(value)
}

// readFile reads a small file, or a pipe.
func readFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if len(data) > maxFileBytes {
		err = errors.Join(err, fmt.Errorf("%s is larger than %d bytes: is it the right file?", name, maxFileBytes))
	}
	return data, err
}
