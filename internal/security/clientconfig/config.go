package clientconfig

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/firnlog/firn/internal/security/jaas"
	"github.com/firnlog/firn/internal/security/keystore"
)

// Config holds the settings for connecting to a Kafka cluster. The zero value means plaintext without authentication.
type Config struct {
	Brokers  string      // bootstrap.servers
	HTTP     string      // http.url
	ClientID string      // client.id
	TLS      *tls.Config // nil without TLS
	Login    *Login      // nil without SASL
	Warnings []string    // warnings about ignored TLS settings and certificates

	written clientProperties
	environ []string
}

// Load reads a properties file, unless file is "", and the FIRN_CLIENT_… variables, which take precedence.
func Load(file string, environ []string) (*Config, error) {
	written, err := readProperties(file, environ)
	if err != nil {
		return nil, err
	}
	return configOf(written, environ, jaas.FileIn(environ))
}

// LoadFile is like Load, but ignores the FIRN_CLIENT_… variables and KAFKA_OPTS. It uses environ only to resolve the
// file's config providers.
func LoadFile(file string, environ []string) (*Config, error) {
	written, err := readProperties(file, nil)
	if err != nil {
		return nil, err
	}
	cfg, err := configOf(written, environ, "")
	if err != nil {
		return nil, written.redact(err) // the error may be shown to users who are not allowed to read the file
	}
	return cfg, nil
}

func configOf(written clientProperties, environ []string, jaasFile string) (*Config, error) {
	p, err := written.resolve(environ, used)
	if err != nil {
		return nil, err
	}
	protocol, err := p.protocol()
	if err != nil {
		return nil, err
	}
	cfg := &Config{Brokers: p.brokers(), HTTP: p["http.url"], ClientID: p["client.id"], written: written, environ: environ}
	if strings.HasSuffix(protocol, "SSL") {
		store, err := p.tls()
		if err != nil {
			return nil, err
		}
		cfg.TLS, cfg.Warnings = store.Client(), store.Warnings()
	}
	if strings.HasPrefix(protocol, "SASL") {
		if cfg.Login, err = p.login(jaasFile); err != nil {
			return nil, err
		}
	}
	return cfg, nil
}

// brokers returns bootstrap.servers without the listener name prefixes that Kafka's clients allow.
func (p clientProperties) brokers() string {
	addresses := strings.Fields(strings.ReplaceAll(p["bootstrap.servers"], ",", " "))
	for i, address := range addresses {
		if _, rest, found := strings.Cut(address, "://"); found {
			addresses[i] = rest
		}
	}
	return strings.Join(addresses, ",")
}

// protocol returns security.protocol, which defaults to PLAINTEXT. Leaving it unset while ssl.* or sasl.* properties
// are set is an error here. Kafka's clients silently use plaintext in that case, which is never intended.
func (p clientProperties) protocol() (string, error) {
	const known = "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
	switch protocol := strings.ToUpper(p["security.protocol"]); protocol {
	case "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
		return protocol, nil
	case "":
		for name, value := range p {
			if value != "" && (strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")) {
				return "", fmt.Errorf("ssl.* and sasl.* have no effect without security.protocol: set it to %s", known)
			}
		}
		return "PLAINTEXT", nil
	}
	return "", fmt.Errorf("security.protocol is %q: use %s, without quotes", p.keyword("security.protocol"), known)
}

// keyword returns the value of the named property for use in an error message. It cuts the value at "=", because a
// missing line break may have joined the next property, possibly a password, to it.
func (p clientProperties) keyword(name string) string {
	if before, _, joined := strings.Cut(p[name], "="); joined {
		return before + "=…"
	}
	return p[name]
}

// tls builds the TLS configuration. It first maps librdkafka's three PEM properties to their Java names.
func (p clientProperties) tls() (*keystore.Store, error) {
	const identification = "ssl.endpoint.identification.algorithm"
	if p["ssl.crl.location"] != "" {
		return nil, errors.New("ssl.crl.location: firn does not check certificate revocation lists; remove the property to " +
			"connect without this check")
	}
	java := clientProperties{identification: "https"}
	maps.Copy(java, p)
	if strings.EqualFold(java[identification], "none") {
		java[identification] = ""
	}
	for _, piece := range []struct{ theirs, store, field string }{
		{"ssl.ca", "ssl.truststore", "certificates"},
		{"ssl.certificate", "ssl.keystore", "certificate.chain"},
		{"ssl.key", "ssl.keystore", "key"},
	} {
		var content []byte
		// Librdkafka's special value "probe" selects the system's CAs.
		if file := p[piece.theirs+".location"]; file != "" && file != "probe" {
			read := readFile
			if piece.theirs == "ssl.ca" {
				read = readCAs
			}
			var err error
			if content, err = read(file); err != nil {
				return nil, fmt.Errorf("%s.location: %w", piece.theirs, err)
			}
			if len(content) == 0 { // an empty file would count as unset, which for ssl.ca means trusting the system's CAs
				return nil, fmt.Errorf("%s.location: %s is empty", piece.theirs, file)
			}
		}
		if text := cmp.Or(p[piece.theirs+".pem"], string(content)); text != "" {
			java[piece.store+".type"], java[piece.store+"."+piece.field] = "PEM", text
		}
	}
	return keystore.Open(func(key string) (string, error) { return java[key], nil })
}
