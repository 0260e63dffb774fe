package clientconfig

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// redactedError is an error whose text has had property values removed.
type redactedError struct {
	text  string
	cause error
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.cause }

// redact replaces property values in err's text with <NAME>. It skips credentials, keywords such as SASL_SSL, and very
// short values, because the error's own advice may contain the same words.
func (p clientProperties) redact(err error) error {
	const shortest = 6
	var pairs []string
	for _, name := range slices.SortedFunc(maps.Keys(p), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(p[b]), len(p[a])), cmp.Compare(a, b))
	}) {
		value := p[name]
		keyword := (name == "security.protocol" || name == "sasl.mechanism") && value == strings.ToUpper(value)
		// Skip credentials. No error quotes them, and if a password were a word that happens to occur in the message,
		// replacing that word would reveal the password.
		credential := strings.HasSuffix(name, "password") || strings.HasSuffix(name, "secret") || name == "sasl.username"
		if len(value) >= shortest && !keyword && !credential {
			pairs = append(pairs, value, "<"+name+">")
		}
	}
	return redactedError{strings.NewReplacer(pairs...).Replace(err.Error()), err}
}
