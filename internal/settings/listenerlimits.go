package settings

import "strings"

// ListenerLimit parses the name of a per-listener connection limit. For listener.name.internal.max.connections, it
// returns "INTERNAL" and "max.connections". If name is not such a limit, it returns "" and name.
func ListenerLimit(name string) (listener, setting string) {
	rest, prefixed := strings.CutPrefix(name, ListenerPrefix)
	for _, limit := range []string{"max.connections", "max.connection.creation.rate"} {
		if own, found := strings.CutSuffix(rest, "."+limit); prefixed && found && own != "" {
			return strings.ToUpper(own), limit
		}
	}
	return "", name
}

// listenerLimitSetting returns the Setting for a per-listener connection limit, or false if name is not one.
func listenerLimitSetting(name string) (Setting, bool) {
	listener, limit := ListenerLimit(name)
	if listener == "" {
		return Setting{}, false
	}
	s, ok := brokerIndex.lookup(limit)
	s.Name, s.Synonyms, s.Doc = name, []string{name}, "Like "+limit+", for one listener. Both limits apply."
	return s, ok
}
