package promql

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
)

var promQL = parser.NewParser(parser.Options{})

func read(t *testing.T, file ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(file...))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// TestPrometheusTakesTheAlerts: one rule that it cannot read, and Prometheus does not start.
func TestPrometheusTakesTheAlerts(t *testing.T) {
	groups, problems := rulefmt.Parse(read(t, "..", "..", "..", "packaging", "compose", "prometheus", "alerts.yml"),
		false, model.UTF8Validation, promQL, slog.New(slog.DiscardHandler))
	for _, problem := range problems {
		t.Error(problem)
	}
	if groups != nil && (len(groups.Groups) == 0 || len(groups.Groups[0].Rules) < 8) {
		t.Errorf("there are hardly any alerts: %+v", groups.Groups)
	}
}

// inGrafana are its variables with a value that each may have.
var inGrafana = strings.NewReplacer("$__rate_interval", "20s", "$instance", ".*")

func TestPrometheusTakesTheQueriesOfTheDashboard(t *testing.T) {
	var dashboard struct {
		Templating struct {
			List []struct{ Name, Query string }
		}
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(read(t, "..", "..", "..", "packaging", "compose", "grafana", "dashboards", "firn.json"), &dashboard); err != nil {
		t.Fatal(err)
	}
	ofLabels := regexp.MustCompile(`^label_values\((.+), \w+\)$`)
	for _, variable := range dashboard.Templating.List {
		match := ofLabels.FindStringSubmatch(variable.Query)
		if match == nil {
			t.Errorf("variable %s: %s does not list the values of a label", variable.Name, variable.Query)
		} else if _, err := promQL.ParseMetricSelector(match[1]); err != nil {
			t.Errorf("variable %s: %s: %v", variable.Name, variable.Query, err)
		}
	}
	queries := 0
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries++
			query := inGrafana.Replace(target.Expr)
			if _, err := promQL.ParseExpr(query); err != nil || strings.Contains(query, "$") {
				t.Errorf("%s: %s: %v", panel.Title, query, err)
			}
		}
	}
	if queries < 20 {
		t.Errorf("%d queries", queries)
	}
}

// TestTheParserIsThatOfTheImage: version 3.17.0 is 0.317.0 as a module.
func TestTheParserIsThatOfTheImage(t *testing.T) {
	image := regexp.MustCompile(`/prom/prometheus:v3\.(\d+)\.(\d+)\n`).
		FindStringSubmatch(string(read(t, "..", "..", "..", "docker-compose.yml")))
	if image == nil {
		t.Fatal("docker-compose.yml has no Prometheus 3")
	}
	module := fmt.Sprintf("github.com/prometheus/prometheus v0.3%02s.%s\n", image[1], image[2])
	if !strings.Contains(string(read(t, "go.mod")), module) {
		t.Errorf("go.mod does not have %s, which is the version of the image", module)
	}
}
