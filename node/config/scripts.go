package config

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/properties"
	"github.com/firnlog/firn/internal/settings"
)

// MarkerName is a file in the metadata directory. It shows that the node has used container conventions for its
// listeners since its first start: those of Kafka's images, or the defaults of firn's image. A node that has data but
// lacks the file ignores these conventions, so that an upgrade opens no port.
const MarkerName = "kafka-image-conventions"

// NeedsMarker reports whether the settings rely on the conventions of Kafka's container images, so that the node must
// create the MarkerName file before it stores any data.
func (s *Settings) NeedsMarker() bool { return s.needsMarker }

// container holds the environment variables and the file system root from which the start scripts of Kafka's container
// images derive settings.
type container struct {
	root      string // prepended to the images' absolute paths; set only by tests
	variables map[string]string
}

func (s Sources) container() container {
	c := container{root: s.root, variables: map[string]string{}}
	for _, variable := range s.Environ {
		if name, value, found := strings.Cut(variable, "="); found {
			c.variables[name] = value
		}
	}
	return c
}

// exists reports whether a path exists. It also returns true if that cannot be determined.
func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return !errors.Is(err, fs.ErrNotExist)
}

// hasData reports whether a node has run on the directories.
func hasData(cfg *Config) bool {
	return slices.ContainsFunc(append([]string{cfg.MetadataDir}, cfg.LogDirs...), func(dir string) bool {
		return exists(dir, "meta.properties")
	})
}

// followScripts emulates the start scripts of Kafka's container images, which derive listener, TLS and SASL settings
// from environment variables. It does not override explicit settings.
func (r *reader) followScripts(cfg *Config) {
	r.deriveListeners(cfg)
	r.openImagePorts(cfg)
	secured := r.securedListeners()
	if slices.ContainsFunc(secured, func(l Listener) bool { return l.TLS }) {
		r.secretStore("KEYSTORE", "ssl.keystore.key", "KEYSTORE", "KEY")
		r.secretStore("TRUSTSTORE", "ssl.truststore.certificates", "TRUSTSTORE")
		r.bitnamiClientAuth()
		if r.container.isBitnami() {
			r.bitnamiTLS()
		}
	}
	if r.loginFile.name == "" && (r.mountedFile || r.container.isBitnami()) {
		r.loginFile.name = r.container.bitnamiFile("kafka_jaas.conf")
	}
	if slices.ContainsFunc(secured, func(l Listener) bool { return l.SASL }) && r.container.isBitnami() {
		r.bitnamiSASL(cfg, secured)
	}
}

func (r *reader) isSet(name string) bool { return r.settings.values[name].text != "" }

// imply sets and validates a setting, unless it is already set or text is empty. origin is reported as the source of
// the value, usually an environment variable.
func (r *reader) imply(name, text, origin string) {
	if text == "" || r.isSet(name) {
		return
	}
	r.settings.values[name] = settingValue{text: text, origin: origin}
	setting, _ := settings.LookupBroker(name)
	r.failAt(name, setting.ValidateBroker(text))
}

// implyFile sets a secret setting to the contents of file, unless it is already set.
func (r *reader) implyFile(name, file, origin string) {
	if r.isSet(name) {
		return
	}
	named := settingValue{text: file, origin: origin, inFile: true}
	value, err := named.resolved(settings.Password, properties.NewProviders(nil, nil))
	r.settings.values[name] = value
	r.failAt(name, err)
}

// deriveListeners derives listeners if it is unset and a KAFKA_ variable sets advertised.listeners. As in Kafka's
// images, the node then listens on all interfaces, at the advertised ports or, with Bitnami's variables, at 9092. A
// node with data but no MarkerName file only gets a warning.
func (r *reader) deriveListeners(cfg *Config) {
	advertised := r.settings.values["advertised.listeners"]
	if r.isSet(listenersSetting) || !cfg.Quorum.Roles.Broker || !strings.HasPrefix(advertised.origin, "KAFKA_") {
		return
	}
	var listeners []string
	for _, text := range settings.ParseList(advertised.text) {
		e, err := parseEndpoint(text)
		if err != nil {
			return // the error is reported when advertised.listeners is read
		}
		listeners = append(listeners, endpoint{name: e.name, host: "0.0.0.0", port: e.port}.String())
	}
	derived := strings.Join(listeners, ",")
	if strings.HasPrefix(advertised.origin, bitnamiPrefix) {
		derived = Plaintext + "://:9092" // Bitnami's image keeps Kafka's default
	}
	if hasData(cfg) && !exists(cfg.MetadataDir, MarkerName) {
		r.settings.warn("%s is set without listeners. This node already has data, so it listens only on %s as before; to "+
			"listen as Kafka's images do, set KAFKA_LISTENERS=%s", advertised.origin, r.text(listenersSetting), derived)
		return
	}
	r.settings.needsMarker = true
	r.imply(listenersSetting, derived, advertised.origin)
}

// securedListeners returns the TLS and SASL listeners that this node opens or connects to, with only their names and
// protocols set. It ignores invalid settings, which reader.listeners reports.
func (r *reader) securedListeners() (secured []Listener) {
	protocols, _ := parseProtocols(r.text(protocolsSetting))
	for _, text := range settings.ParseList(strings.ToUpper(r.text(listenersSetting) + "," + r.text(controllersSetting))) {
		name, _, _ := strings.Cut(text, "://")
		if l := (Listener{Name: name}).speaking(protocols[name]); (l.TLS || l.SASL) && !slices.Contains(secured, l) {
			secured = append(secured, l)
		}
	}
	return secured
}

// secretStore configures a key store or trust store from KAFKA_SSL_<store>_FILENAME and
// KAFKA_SSL_<password>_CREDENTIALS, which name files in /etc/kafka/secrets. It does nothing if another location is
// configured, or if the setting named by inline already holds the store as text.
func (r *reader) secretStore(store, inline string, passwords ...string) {
	secrets := r.container.root + "/etc/kafka/secrets"
	variable, setting := "KAFKA_SSL_"+store+"_FILENAME", "ssl."+strings.ToLower(store)+".location"
	name := r.container.variables[variable]
	location := filepath.Join(secrets, name)
	if name == "" || r.isSet(inline) || cmp.Or(r.settings.values[setting].text, location) != location {
		return
	}
	r.imply(setting, location, variable)
	for _, password := range passwords {
		variable := "KAFKA_SSL_" + password + "_CREDENTIALS"
		if name := r.container.variables[variable]; name != "" {
			r.implyFile("ssl."+strings.ToLower(password)+".password", filepath.Join(secrets, name), variable)
		}
	}
}

// forScripts reports whether an environment variable is meant for the start scripts of Kafka's container images, and
// must not be read as a setting.
func forScripts(variable, value string) bool {
	switch variable {
	case "KAFKA_LISTENERS", "KAFKA_ADVERTISED_LISTENERS", "KAFKA_LOG_DIRS":
		return value == "" // the scripts treat an empty value as unset
	case "KAFKA_SSL_KEYSTORE_FILENAME", "KAFKA_SSL_KEYSTORE_CREDENTIALS", "KAFKA_SSL_KEY_CREDENTIALS",
		"KAFKA_SSL_TRUSTSTORE_FILENAME", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "KAFKA_DATA_DIRS":
		return true
	}
	return forBitnami(variable)
}
