package diagnose

import (
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
)

const hidden = "[hidden]"

// redactSetting returns a setting's value without credentials. A node already hides passwords and the credentials that
// it recognizes. This also hides whatever could be one, because the archive is meant to be published.
func redactSetting(name string, value *string) *string {
	if value == nil || name == "controller.quorum.voters" { // its entries are ID@HOST:PORT
		return value
	}
	text := *value
	if base, query, found := strings.Cut(text, "?"); found && strings.Contains(base, "://") {
		parameters := strings.Split(query, "&")
		for i, parameter := range parameters {
			if key, _, _ := strings.Cut(parameter, "="); !slices.Contains([]string{"region", "path_style"}, key) {
				parameters[i] = hidden
			}
		}
		text = base + "?" + strings.Join(parameters, "&")
	}
	if strings.ContainsAny(*value, "@#") || strings.Contains(text, "=") &&
		regexp.MustCompile(`(?i)(token|secret|passw|credential|key|sig|auth)[\w.-]*\s*=`).MatchString(text) {
		text = hidden
	}
	return &text
}

// redactText removes the user information and the query from the addresses in a message.
func redactText(text string) string {
	text = regexp.MustCompile(`(\w+://)?[^\s"]*:[^\s"]*@`).ReplaceAllString(text, "${1}"+hidden+"@")
	return regexp.MustCompile(`(://[^\s"?]*\?)[^\s"]+`).ReplaceAllString(text, "${1}"+hidden)
}

// redactHealth keeps only the first clause of each text. The cause that follows it is an arbitrary error message, which
// can quote a record that failed to convert, or the response of a catalog or an object store.
func redactHealth(health *view.Health) {
	rest := regexp.MustCompile(`(?s)( \(|[:.] ).*`)
	for i := range health.Findings {
		finding := &health.Findings[i]
		finding.What, finding.Advice = redactText(rest.ReplaceAllString(finding.What, " …")), ""
	}
}

func redactSettings(settings []view.NodeSetting) []view.NodeSetting {
	for i := range settings {
		settings[i].Value = redactSetting(settings[i].Name, settings[i].Value)
	}
	return settings
}

// redactMetrics applies redactText to the lines whose labels contain a URL.
func redactMetrics(metrics []byte) (redacted []byte) {
	for line := range strings.Lines(string(metrics)) {
		if strings.Contains(line, "://") {
			line = redactText(line)
		}
		redacted = append(redacted, line...)
	}
	return redacted
}
