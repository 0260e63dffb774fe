package config

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/properties"
	"github.com/firnlog/firn/internal/settings"
)

// hidden replaces a redacted value.
const hidden = "[hidden]"

// String returns a placeholder, so that printing a Config reveals no passwords.
func (s *Settings) String() string { return hidden }

// Provided reports whether any part of a setting's value came from a config provider. Such a value is hidden like a
// password.
func (s *Settings) Provided(name string) bool { return len(s.values[name].pieces) > 0 }

// Hides reports whether a setting's value must be redacted even if it is not a password, because it comes from a config
// provider or contains URL credentials.
func (s *Settings) Hides(name string) bool {
	return s.Provided(name) || hasURLCredentials(s.values[name].text)
}

// hasURLCredentials reports whether text contains a URL with user information or a secret parameter, or an Azure
// connection string. It does not parse the URL, because a password with a slash makes the URL invalid but is still a
// secret.
func hasURLCredentials(text string) bool {
	if lower := strings.ToLower(text); strings.Contains(lower, "accountkey=") ||
		strings.Contains(lower, "sharedaccesssignature=") { // parts of an Azure connection string
		return true
	}
	if !strings.Contains(text, "://") {
		return false
	}
	const (
		userInfo  = `://([^/?@]*|[^/@]*:[^@]*)@`
		parameter = `[?&][^=&]*(secret|passw|token|signature|credential|(api|access|account|storage).?key)[^=&]*=|` +
			`[?&](sig|sas|key|connection.?string)=`
	)
	if unescaped, err := url.PathUnescape(text); err == nil { // a parameter may be a URL itself
		text = unescaped
	}
	return regexp.MustCompile(`(?i)` + userInfo + `|` + parameter).MatchString(text)
}

// LiesElsewhere reports whether a setting is a secret that is stored in a regular file or a config provider, from which
// Reread can reload it.
func (s *Settings) LiesElsewhere(name string) bool { return s.values[name].reread != nil }

// Reread returns a setting's current value. A secret that is stored in a regular file or a config provider is read
// again.
func (s *Settings) Reread(name string) (string, error) {
	if reread := s.values[name].reread; reread != nil {
		return reread()
	}
	value, _ := s.Lookup(name)
	return value, nil
}

// resolve reads values from files and config providers, and converts those with units to plain numbers. It handles only
// startup settings, never values from a request.
func (s *Settings) resolve(environ []string) error {
	texts := map[string]string{}
	for name, value := range s.values {
		texts[name] = value.text
	}
	providers := properties.NewProviders(texts, environ)
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if strings.HasPrefix(name, properties.ProvidersSetting) {
			continue
		}
		value, err := s.values[name].plain(name, providers)
		s.values[name] = value
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w", value.origin, name, err))
			delete(s.values, name)
		}
	}
	s.overridden = map[string]string{}
	for _, a := range s.replaced {
		value, err := settingValue{text: a.value}.plain(a.name, providers)
		if err != nil {
			continue // without its override, the node would not start
		}
		key := settings.Overridden(a.name)
		s.overridden[key] = strings.TrimSpace(s.overridden[key] + " " + strings.ReplaceAll(value.text, " ", ""))
	}
	return errors.Join(errs...)
}

// plain returns a setting's value without references and units.
func (v settingValue) plain(name string, providers *properties.Providers) (settingValue, error) {
	setting, _ := settings.LookupBroker(name)
	v, err := v.resolved(setting.Type, providers)
	if err == nil && setting.Type.IsNumber() {
		v.text, err = settings.PlainNumber(name, v.text)
	}
	return v, err
}

func (v settingValue) resolved(kind settings.Type, providers *properties.Providers) (_ settingValue, err error) {
	written := v.text
	if kind == settings.Password {
		if err := providers.CheckDeclared(written); err != nil {
			return v, err
		}
	}
	if v.text, v.pieces, err = providers.Resolve(written); err != nil {
		return v, err
	}
	switch {
	case v.inFile && v.text != "":
		file := v.text
		v.text, err = properties.ReadSecret(file)
		if info, _ := os.Stat(file); info != nil && info.Mode().IsRegular() { // a pipe cannot be read again
			v.reread = func() (string, error) { return properties.ReadSecret(file) }
		}
	case kind != settings.Password:
		v.text = settings.Canonical(kind, v.text)
	case len(v.pieces) > 0:
		v.reread = func() (string, error) {
			text, _, err := providers.Resolve(written)
			return text, err
		}
	}
	return v, err
}

// scrub redacts config provider values in a message. It skips passwords: messages never quote them, and redacting one
// that happens to match a word would reveal it.
func (s *Settings) scrub(message string) string {
	const shortest = 4 // shorter values cannot be real secrets, and would match many words
	for name, value := range s.values {
		for _, piece := range value.pieces {
			piece = strings.ToValidUTF8(strings.TrimSpace(piece), "")
			if setting, _ := settings.LookupBroker(name); setting.Type != settings.Password && len(piece) >= shortest {
				message = regexp.MustCompile("(?i)"+regexp.QuoteMeta(piece)).ReplaceAllLiteralString(message, hidden)
			}
		}
	}
	return message
}

// Scrubbed returns err with config provider values redacted.
func (s *Settings) Scrubbed(err error) error {
	if err != nil {
		if clean := s.scrub(err.Error()); clean != err.Error() {
			return errors.New(clean)
		}
	}
	return err
}
