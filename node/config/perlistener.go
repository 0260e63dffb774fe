package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// Protocol is Kafka's name of the listener's security protocol.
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

// speaking returns the listener with a security protocol.
func (l Listener) speaking(protocol string) Listener {
	l.TLS, l.SASL = strings.HasSuffix(protocol, "SSL"), strings.HasPrefix(protocol, "SASL")
	return l
}

// OfListener is Lookup for one listener and, unless it is "", one SASL mechanism.
func (s *Settings) OfListener(listener, mechanism, key string) (value string, explicit bool) {
	return s.Lookup(s.NameAt(listener, mechanism, key))
}

// NameAt is the name of the setting that gives a listener its value of key: the mechanism's if that is set, else the
// listener's, else key itself.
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

// noteStrays warns of security settings for a listener that there is not: a slip in its name leaves a door open.
func (s *Settings) noteStrays(listeners []string) {
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if setting, _ := settings.LookupBroker(name); setting.Effect != settings.Acts ||
			!strings.HasPrefix(name, settings.ListenerPrefix) {
			continue
		}
		if !slices.ContainsFunc(listeners, func(l string) bool { return strings.HasPrefix(name, listenerPrefix(l)) }) {
			s.warn("%s (%s) is ignored: it names no listener of this node (%s)", name, s.values[name].origin,
				strings.ToLower(strings.Join(listeners, ", ")))
		}
	}
}
