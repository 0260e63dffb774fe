package diagnose

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestRedactionHidesWhatANodeDoesNotRecognize(t *testing.T) {
	for value, want := range map[string]string{
		"s3://b/p?region=eu&x=hunter2&hunter2":       "s3://b/p?region=eu&[hidden]&[hidden]",
		"https://u:hun?ter/2@catalog":                hidden,
		"u:hunter2@registry:8081":                    hidden,
		"https://catalog/#hunter2":                   hidden,
		"uri=https://catalog,oauth2.token = hunter2": hidden,
		"PLAINTEXT://a:9092,SSL://b:9093":            "PLAINTEXT://a:9092,SSL://b:9093",
	} {
		if got := *redactSetting("firn.export.catalog", &value); got != want {
			t.Errorf("%s becomes %s, want %s", value, got, want)
		}
	}
	for _, text := range []string{
		`Get "https://u:hunter2@host/x": refused`, "at u:hun@ter/hunter2@host:1", `m{url="https://host/?sig=hunter2"} 1`,
	} {
		if got := redactText(text); strings.Contains(got, "hunter2") || !strings.Contains(got, "host") {
			t.Errorf("%s becomes %s", text, got)
		}
	}
}

func TestRedactionRemovesTheCausesOfFindings(t *testing.T) {
	for _, what := range []string{
		"It fails (the value \"alice\"\nis no number).", "It fails. Cause: alice", "It fails. Record alice", "It fails: alice",
	} {
		health := view.Health{Findings: []view.HealthFinding{{What: what, Advice: "Ask alice."}}}
		redactHealth(&health)
		if health.Findings[0].What != "It fails …" || health.Findings[0].Advice != "" {
			t.Errorf("%q becomes %+v", what, health.Findings[0])
		}
	}
}
