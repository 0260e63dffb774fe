package clientconfig

import (
	"maps"
	"slices"
	"strings"
)

// Written holds client properties as they are written, under their Java names. References to config providers are not
// resolved, and the files that the properties name are not read.
type Written map[string]string

// ReadWritten reads a properties file, unless file is "", and then the FIRN_CLIENT_… variables of environ.
func ReadWritten(file string, environ []string) (Written, error) {
	written, err := readProperties(file, environ)
	return Written(written), err
}

// Set stores a property, which may have its librdkafka name.
func (w Written) Set(name, value string) { clientProperties(w).set(name, value) }

// Brokers returns bootstrap.servers as a comma-separated list of addresses.
func (w Written) Brokers() string { return clientProperties(w).brokers() }

// Bytes returns the content of a properties file.
func (w Written) Bytes() []byte {
	escape := strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)
	var file []byte
	for _, name := range slices.Sorted(maps.Keys(w)) {
		file = append(file, name+"="+escape.Replace(w[name])+"\n"...)
	}
	return file
}

// Relevant reports whether a property has the prefix of a setting that this package reads.
func Relevant(name string) bool {
	return used(name) || slices.ContainsFunc([]string{registryPrefix, "basic.auth.", "bearer.auth.", "config.providers"},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
