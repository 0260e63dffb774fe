package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/node/config"
)

func TestTheSettingsReferenceIsCurrent(t *testing.T) {
	t.Chdir(root)
	const (
		name   = "docs/reference/settings.md"
		marker = "<!-- The rest of this page is generated from internal/settings by `make references`. -->\n"
	)
	golden.CheckPart(t, name, marker, "", settingsReference())
}

func settingsReference() string {
	broker := slices.Concat(settings.Broker(), settings.Authorizer())
	slices.SortFunc(broker, func(a, b settings.Setting) int { return strings.Compare(a.Name, b.Name) })
	var own, kafka, ignored []settings.Setting
	for _, setting := range broker {
		switch {
		case setting.Effect != settings.Acts:
			ignored = append(ignored, setting)
		case setting.Own():
			own = append(own, setting)
		default:
			kafka = append(kafka, setting)
		}
	}
	var out strings.Builder
	writeSettings(&out, "firn's own settings", "dynamic", own, dynamicScope)
	writeSettings(&out, "Kafka's broker settings", "dynamic", kafka, dynamicScope)
	for _, table := range []struct {
		title string
		rows  []settings.Setting
	}{{"Topic settings", settings.Topic()}, {"Group settings", settings.Group()}} {
		var acting []settings.Setting
		for _, setting := range table.rows {
			if setting.Effect == settings.Acts {
				acting = append(acting, setting)
			} else {
				ignored = append(ignored, setting)
			}
		}
		writeSettings(&out, table.title, "broker default", acting, func(s settings.Setting) string {
			return codeList(s.Synonyms[:min(1, len(s.Synonyms))])
		})
	}
	writeIgnoredSettings(&out, ignored)
	return out.String()
}

func writeSettings(out *strings.Builder, title, heading string, rows []settings.Setting, cell func(settings.Setting) string) {
	fmt.Fprintf(out, "\n## %s\n\n| setting | default | %s | description |\n|---|---|---|---|\n", title, heading)
	for _, s := range rows {
		description := s.Doc
		if s.Reason != "" {
			kafka := "Kafka has no default"
			if s.KafkaDefault != nil && *s.KafkaDefault != "" {
				kafka = "Kafka's default is `" + *s.KafkaDefault + "`"
			}
			description += fmt.Sprintf(" %s; in firn, %s.", kafka, s.Reason)
		}
		fmt.Fprintf(out, "| `%s` | %s | %s | %s |\n", s.Name, codeList(strings.Fields(s.Default)), cell(s), plainText(description))
	}
}

// writeIgnoredSettings has one row for all settings with the same effect and description.
func writeIgnoredSettings(out *strings.Builder, rows []settings.Setting) {
	out.WriteString("\n## Settings without effect\n\n| settings | effect | note |\n|---|---|---|\n")
	var notes []string
	names := map[string][]string{}
	for _, s := range rows {
		note := fmt.Sprintf("%s | %s", s.Effect, plainText(s.Doc))
		if names[note] == nil {
			notes = append(notes, note)
		}
		names[note] = append(names[note], s.Name)
	}
	for _, note := range notes {
		fmt.Fprintf(out, "| %s | %s |\n", codeList(names[note]), note)
	}
}

func dynamicScope(s settings.Setting) string {
	switch {
	case !config.ActsWhenAltered(s):
		return ""
	case settings.OfTheCluster(s.Name):
		return "cluster-wide only"
	case s.Update == settings.PerBroker:
		return "per broker only"
	}
	return "yes"
}

func codeList(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "`" + strings.Join(names, "`, `") + "`"
}

// plainText escapes the characters that Markdown would interpret inside a table cell.
func plainText(text string) string {
	return strings.NewReplacer("|", `\|`, "*", `\*`, "__", `\_\_`, "$", `\$`).Replace(text)
}
