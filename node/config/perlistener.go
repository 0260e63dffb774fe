package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// Protocol returns the Kafka name of the listener's security protocol, such as SASL_SSL.
func (l Listener) Protocol() string {
	switch {
	case l.SASL && l.TLS:
		return "SASL_SSL"
	case l.SASL:
		return "SASL_PLAINTEXT"
	case l.TLS:
		return "SSL"
	}
	return Plaintext
}

// speaking returns a copy of l with TLS and SASL set according to the named security protocol.
func (l Listener) speaking(protocol string) Listener {
	l.TLS, l.SASL = strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL")
	return l
}

// OfListener is like Lookup, but prefers an override of key for the given listener and SASL mechanism. mechanism may be
// empty.
func (s *Settings) OfListener(listener, mechanism, key string) (value string, explicit bool) {
	return s.Lookup(s.NameAt(listener, mechanism, key))
}

// NameAt returns the setting that supplies key for a listener: the per-mechanism one if it is set, else the
// per-listener one, else key itself.
func (s *Settings) NameAt(listener, mechanism, key string) string {
	prefix := listenerPrefix(listener)
	for _, name := range []string{prefix + strings.ToLower(mechanism) + "." + key, prefix + key} {
		if _, set := s.values[name]; set {
			return name
		}
	}
	return key
}

func listenerPrefix(listener string) string {
	return settings.ListenerPrefix + strings.ToLower(listener) + "."
}

// noteStrays warns about per-listener settings that name an unknown listener or mechanism, because such a typo can
// leave a listener unprotected.
func (s *Settings) noteStrays(listeners []string) {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if setting, _ := settings.LookupBroker(name); setting.Effect != settings.Acts ||
			!strings.HasPrefix(name, settings.ListenerPrefix) {
			continue
		}
		if !slices.ContainsFunc(listeners, func(l string) bool { return reaches(name, l) }) {
			s.warn("%s (%s) is ignored: it does not name a listener of this node (%s), or a mechanism that has this setting",
				name, s.values[name].origin, strings.ToLower(strings.Join(listeners, ", ")))
		}
	}
}

// reaches reports whether a per-listener setting name applies to a listener.
func reaches(name, listener string) bool {
	key, found := strings.CutPrefix(name, listenerPrefix(listener))
	mechanism, rest, _ := strings.Cut(key, ".")
	if slices.Contains(knownMechanisms(), strings.ToUpper(mechanism)) && mechanism == strings.ToLower(mechanism) &&
		(rest == jaasSetting || rest == "connections.max.reauth.ms" || strings.HasSuffix(rest, ".class") ||
			strings.HasPrefix(rest, "sasl."+mechanism+".")) {
		key = rest
	}
	_, known := settings.LookupBroker(key)
	return found && known
}

// UsesTLS reports whether the node uses TLS on any of its listeners, or to connect to controllers.
func (c Config) UsesTLS() bool {
	own, _ := c.ControllerListener()
	return own != nil && own.TLS || !c.Alone() && c.Quorum.ToControllers.TLS ||
		slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.TLS })
}

// authenticates reports whether a listener requires client authentication.
func (s *Settings) authenticates(l Listener) bool {
	clientAuth, _ := s.OfListener(l.Name, "", "ssl.client.auth")
	return l.SASL || l.TLS && strings.EqualFold(clientAuth, "required")
}

// checkKey returns an error for a TLS listener without a key.
func (s *Settings) checkKey(l Listener) error {
	location, _ := s.OfListener(l.Name, "", "ssl.keystore.location")
	if key, _ := s.OfListener(l.Name, "", "ssl.keystore.key"); !l.TLS || location != "" || key != "" {
		return nil
	}
	return fmt.Errorf("%s is a %s listener but has no key: set ssl.keystore.location", l.Name, l.Protocol())
}

// noteUnusedKeys warns if a key store is configured but no listener uses TLS.
func (s *Settings) noteUnusedKeys(cfg *Config) {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		isKey := strings.HasSuffix(name, "ssl.keystore.location") || strings.HasSuffix(name, "ssl.keystore.key")
		if isKey && s.values[name].text != "" && !cfg.UsesTLS() {
			s.warn("%s is set, but no listener uses TLS: give one the protocol SSL or SASL_SSL", name)
			return
		}
	}
}
