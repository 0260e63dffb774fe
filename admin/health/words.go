package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// sentence expands each {singular|plural} by count, and capitalizes the first letter.
func sentence(text string, count int) string {
	var done strings.Builder
	for {
		before, rest, found := strings.Cut(text, "{")
		done.WriteString(before)
		if !found {
			break
		}
		forms, after, _ := strings.Cut(rest, "}")
		form, several, _ := strings.Cut(forms, "|")
		if count != 1 {
			form = several
		}
		done.WriteString(form)
		text = after
	}
	return strings.ToUpper(done.String()[:1]) + done.String()[1:]
}

// maxQuoted is the maximum length in bytes of a name or reason quoted in a finding.
const maxQuoted = 300

// sanitized makes untrusted text safe to include in a finding. It truncates the text to maxQuoted, and replaces
// unprintable characters, braces and backticks.
func sanitized(text string) string {
	if len(text) > maxQuoted {
		text = strings.ToValidUTF8(text[:maxQuoted], "") + "…"
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == '{':
			return '('
		case r == '}':
			return ')'
		case r == '`':
			return '\''
		case !strconv.IsPrint(r):
			return ' '
		}
		return r
	}, text)
}

// isPlain reports whether a name can be used in a shell command without quoting.
func isPlain(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && len(name) <= maxQuoted && name[0] != '-' && strings.Trim(name, letters) == ""
}

// because returns " (reason)", or "" if reason is empty.
func because(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + sanitized(reason) + ")"
}

// listed joins items as "a", "a and b", "a, b and c", or "a, b, c and 7 more".
func listed(items []string, total int) string {
	items = slices.Clone(items[:min(len(items), maxSpoken)])
	if total > len(items) {
		items = append(items, fmt.Sprint(total-len(items), " more"))
	}
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " and " + items[len(items)-1]
}

// named formats a noun followed by a list, such as "topic a" or "topics a, b, c and 7 more".
func named(noun string, items []string, total int) string {
	return human.Plural(total, noun) + " " + listed(items, total)
}

func (n *names) text(noun string) string {
	if len(n.shown) == 0 {
		return human.Count(len(n.all), noun) + " that you are not authorized to describe"
	}
	texts := make([]string, len(n.shown))
	for i, name := range n.shown {
		texts[i] = name
		if !isPlain(name) {
			texts[i] = `"` + sanitized(name) + `"`
		}
	}
	return named(noun, texts, len(n.all))
}

// ids formats a noun followed by sorted node ids, such as "broker 1" or "brokers 1 and 2".
func ids(noun string, list []kafka.BrokerID) string {
	texts := make([]string, len(list))
	for i, id := range slices.Sorted(slices.Values(list)) {
		texts[i] = fmt.Sprint(id)
	}
	return named(noun, texts, len(list))
}

// of formats the subject's count and topics, such as "3 partitions of topics a and b".
func (s *subject) of(noun string) string {
	return human.Count(s.count, noun) + " of " + s.topics.text("topic")
}

// id returns the id of a subject's only broker, or the placeholder "ID".
func (s *subject) id() string {
	if len(s.brokers) != 1 {
		return "ID"
	}
	return fmt.Sprint(s.brokers[0])
}

const day = 24 * time.Hour

// span formats a duration in the largest unit in which its value is at least 2, such as "90 minutes" or "3 days". The
// smallest unit is seconds.
func span(d time.Duration) string { return human.Span(d) }
