package clientconfig

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/firnlog/firn/internal/properties"
)

// variablePrefix starts the environment variables of client properties. It separates them from node settings, which
// have the same names and may be set in the same container.
const variablePrefix = "FIRN_CLIENT_"

// maxFileBytes limits the size of the files and token responses that are read. It is enough for all public CA
// certificates as PEM.
const maxFileBytes = 4 << 20

// clientProperties maps Java property names to values.
type clientProperties map[string]string

// readProperties reads the file, if any, and then applies overrides from the environment.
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

// resolve returns the properties that wanted selects, with references to config providers replaced by their values.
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

// used reports whether a property has one of the prefixes of connection settings.
func used(name string) bool {
	switch family, _, _ := strings.Cut(name, "."); family {
	case "bootstrap", "client", "http", "sasl", "security", "ssl":
		return true
	}
	return false
}

// set stores a property. It maps librdkafka names to Java names, and trims spaces as Kafka's clients do.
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

// readFile reads a file or pipe, and fails if it exceeds maxFileBytes.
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
