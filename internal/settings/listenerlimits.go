package settings

import "strings"

// ListenerLimit splits the name of a connection limit of one listener into the listener's name in upper case and the
// setting for all listeners. For any other name it returns "" and the name itself.
func ListenerLimit(name string) (listener, setting string) {
	rest, prefixed := strings.CutPrefix(name, ListenerPrefix)
	for _, limit := range []string{"max.connections", "max.connection.creation.rate"} {
		if own, found := strings.CutSuffix(rest, "."+limit); prefixed && found && own != "" {
			return strings.ToUpper(own), limit
		}
	}
	return "", name
}

// listenerLimitSetting describes a connection limit of one listener.
func listenerLimitSetting(name string) (Setting, bool) {
	listener, limit := ListenerLimit(name)
	if listener == "" {
		return Setting{}, false
	}
	s, ok := brokerIndex.lookup(limit)
	s.Name, s.Synonyms, s.Doc = name, []string{name}, "Like "+limit+", for one listener. Both limits apply."
	return s, ok
}
