package subjectname

import (
	"cmp"
	"strings"
)

// defaultContext is the optional prefix of the default context.
const defaultContext = ":.:"

// Split returns the prefix of a subject's context, such as ":.eu:", and the rest. The prefix of the default context is
// "".
func Split(subject string) (context, name string) {
	if name, found := strings.CutPrefix(subject, defaultContext); found || !strings.HasPrefix(subject, ":.") {
		return "", name
	}
	_, name, closed := strings.Cut(subject[1:], ":")
	if !closed {
		return Split(subject + ":")
	}
	return subject[:len(subject)-len(name)], name
}

// Qualify prepends context, a prefix such as ":.eu:", to subject, unless subject already has a context prefix.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		return subject
	}
	return context + subject
}

// Resolve is like Qualify, but returns the subject as the registry stores it, without a prefix for the default context.
func Resolve(context, subject string) string {
	context, name := Split(Qualify(context, subject))
	return context + name
}

// ContextName converts a context prefix, such as ":.eu:" or "", to the context's name, such as ".eu" or ".".
func ContextName(prefix string) string { return cmp.Or(strings.Trim(prefix, ":"), ".") }

// ContextPrefix converts a context name, such as ".eu" or "eu", to the prefix ":.eu:". For the default context it
// returns ":.:".
func ContextPrefix(name string) string {
	return ":." + strings.TrimPrefix(strings.Trim(name, ":"), ".") + ":"
}

// Topic returns the topic of a subject named TOPIC-key, TOPIC-value or TOPIC-RECORD, or "" if the name has no hyphen.
// It splits at the last hyphen, because a record name cannot contain one.
func Topic(subject string) string {
	_, name := Split(subject)
	return name[:max(strings.LastIndexByte(name, '-'), 0)]
}
