package settings

import (
	"slices"
	"strings"
)

const (
	// ListenerPrefix is the name prefix of per-listener settings: listener.name.NAME.KEY, or
	// listener.name.NAME.MECHANISM.KEY.
	ListenerPrefix = "listener.name."
	// FileSuffix is appended to the name of a password setting to read its value from a file.
	FileSuffix = ".file"
)

// PerListener reports whether name is a security setting that can be overridden per listener. For connection limits,
// see ListenerLimit.
func PerListener(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") ||
		name == "connections.max.reauth.ms" || name == "principal.builder.class"
}

// listenerSetting returns the definition of a per-listener security setting: a read-only copy of the setting that it
// overrides, renamed to name.
func listenerSetting(name string) (Setting, bool) {
	rest, more := strings.CutPrefix(name, ListenerPrefix)
	for more {
		_, rest, more = strings.Cut(rest, ".")
		if s, ok := brokerIndex.lookup(rest); ok && PerListener(rest) {
			s.Name, s.Synonyms, s.ReadOnly = name, []string{name}, true
			return s, true
		}
	}
	return Setting{}, false
}

// PasswordInFile reports whether name is a password setting followed by FileSuffix, and returns the name of that
// password setting.
func PasswordInFile(name string) (password string, ok bool) {
	password, ok = strings.CutSuffix(name, FileSuffix)
	if _, own := brokerIndex.lookup(name); own || !ok {
		return "", false
	}
	s, ok := brokerIndex.lookup(password)
	if !ok {
		s, ok = listenerSetting(password)
	}
	return password, ok && s.Type == Password
}

// securedSetting returns the definition of a per-listener security setting, a setting that names a password file, or a
// config provider's setting. It returns false for any other name.
func securedSetting(name string) (Setting, bool) {
	s := Setting{Name: name, Type: String, ReadOnly: true, Effect: Acts, Synonyms: []string{name}}
	if password, ok := PasswordInFile(name); ok {
		s.Doc = "The file that holds " + password + "."
		return s, true
	}
	if strings.HasPrefix(name, "config.providers.") {
		s.Doc, s.Sensitive = "The class or a parameter of a config provider.", soundsSecret(name)
		return s, true
	}
	return listenerSetting(name)
}

// soundsSecret guesses from its name whether a setting holds a secret. It is for Java plug-ins, whose setting types
// firn does not know.
func soundsSecret(name string) bool {
	return slices.ContainsFunc([]string{"password", "secret", "token", "credential", "jaas"},
		func(word string) bool { return strings.Contains(name, word) }) || strings.HasSuffix(name, ".key")
}
