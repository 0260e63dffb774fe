package promql

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// object is a mapping in promtool's test file.
type object = map[string]any

// scenario is a cluster of three nodes, which is healthy unless a test replaces or adds series. There is a sample and
// an evaluation every minute.
type scenario struct {
	minutes int
	series  map[string]func(minute int) any
	checks  []object
}

// stale is the sample that ends a series.
const stale = "stale"

func newScenario(minutes int) *scenario {
	s := &scenario{minutes: minutes, series: map[string]func(int) any{}}
	s.onAllNodes("up", "", func(int) any { return 1 })
	s.onAllNodes("firn_health_complete", "", func(int) any { return 1 })
	return s
}

func (s *scenario) onNode(node int, name, labels string, value func(minute int) any) {
	s.series[fmt.Sprintf(`%s{job="firn",instance="firn-%d",%s}`, name, node, labels)] = value
}

func (s *scenario) onAllNodes(name, labels string, value func(minute int) any) {
	for node := range 3 {
		s.onNode(node, name, labels, value)
	}
}

// find has all nodes report a finding from the start until a minute.
func (s *scenario) find(check, severity string, until int) {
	s.onAllNodes("firn_health_findings", fmt.Sprintf("check=%q,severity=%q", check, severity), func(minute int) any {
		if minute >= until {
			return stale
		}
		return 2
	})
}

// expect requires that a query has a number of series at a minute.
func (s *scenario) expect(minute int, query string, count int) {
	s.checks = append(s.checks, object{
		"expr": "count(" + query + ") or vector(0)", "eval_time": fmt.Sprint(minute, "m"),
		"exp_samples": []object{{"labels": "{}", "value": count}},
	})
}

const firing = `ALERTS{alertstate="firing"}`

// expectOnly requires that one alert fires at a minute, and that it has these labels.
func (s *scenario) expectOnly(minute int, labels string) {
	s.expect(minute, firing, 1)
	s.expect(minute, `ALERTS{alertstate="firing",`+labels+"}", 1)
}

// expectQuiet requires that no alert fires at any time.
func (s *scenario) expectQuiet() { s.expect(s.minutes, "count_over_time("+firing+"[1d])", 0) }

// run evaluates the supplied rules on a scenario with `promtool test rules`.
func (s *scenario) run(t *testing.T) {
	t.Helper()
	promtool, err := exec.LookPath("promtool")
	if err != nil && os.Getenv("FIRN_CI") == "1" {
		t.Fatal(err)
	} else if err != nil {
		t.Skipf("install Prometheus' promtool: %v", err)
	}
	var input []object
	for name, value := range s.series {
		var values []string
		for minute := range s.minutes + 1 {
			values = append(values, fmt.Sprint(value(minute)))
		}
		input = append(input, object{"series": name, "values": strings.Join(values, " ")})
	}
	rules, err := filepath.Abs(filepath.Join("..", "..", "..", "packaging", "compose", "prometheus", "alerts.yml"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(object{
		"rule_files": []string{rules}, "evaluation_interval": "1m",
		"tests": []object{{"interval": "1m", "input_series": input, "promql_expr_test": s.checks}},
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "test.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}

// documentedChecks returns the checks that the reference lists with a severity.
func documentedChecks(t *testing.T, severity string) (checks []string) {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| `(\\w+)`[ *]*\\| [\\w, ]*" + severity)
	for _, match := range row.FindAllSubmatch(read(t, "..", "..", "..", "docs", "reference", "health-checks.md"), -1) {
		checks = append(checks, string(match[1]))
	}
	if len(checks) < 10 {
		t.Fatalf("the reference lists only %q as %s", checks, severity)
	}
	return checks
}

func TestAlertsFireOnceForEachCriticalFindingAndEndWithIt(t *testing.T) {
	s, checks := newScenario(10), append(documentedChecks(t, "critical"), "added_later")
	for _, check := range checks {
		s.find(check, "critical", 10)
		s.expect(2, `ALERTS{alertstate="firing",severity="critical",check="`+check+`"}`, 1)
	}
	// The counters of reads stay above 0 after a repair.
	s.onNode(0, "firn_tier_missing_objects_total", "", func(minute int) any { return min(minute, 5) })
	s.onNode(0, "firn_tier_corrupt_objects_total", "", func(int) any { return 0 })
	s.expect(9, firing, len(checks))
	s.expect(10, "ALERTS", 0)
	s.run(t)
}

func TestAlertsFireForLastingWarningsAndNotForNotices(t *testing.T) {
	s := newScenario(10)
	s.find("added_later", "warning", 10)
	s.find("brokers_fenced", "warning", 3) // a restart
	s.find("backup_off", "notice", 10)
	s.expect(2, firing, 0)
	s.expectOnly(6, `severity="warning",check="added_later"`)
	s.expect(10, "ALERTS", 0)
	s.run(t)
}

func TestAlertsFireWhileARestoreIsNotWhole(t *testing.T) {
	s := newScenario(20)
	// The state is unknown during a restart, and later changes from one bad state to another.
	states := strings.Fields("whole unknown unknown whole whole" + strings.Repeat(" behind damaged", 5) +
		strings.Repeat(" whole", 6))
	for _, state := range []string{"whole", "behind", "unknown", "damaged"} {
		s.onAllNodes("firn_restore_state", fmt.Sprintf("state=%q", state), func(minute int) any {
			if states[minute] == state {
				return 1
			}
			return 0
		})
	}
	s.find("restore_at_risk", "warning", 15)
	s.expect(9, "count_over_time("+firing+"[1d])", 0)
	s.expectOnly(10, `alertname="FirnRestoreNotWhole"`)
	s.expect(15, "ALERTS", 0)
	s.run(t)
}

func TestAlertsFireWhileDeletionsFail(t *testing.T) {
	s := newScenario(10)
	s.find("deletions_failing", "warning", 10)
	s.expectOnly(6, `alertname="FirnHealthWarning",check="deletions_failing"`)
	s.run(t)
}

func TestAlertsTellThatHealthIsUnchecked(t *testing.T) {
	for name, complete := range map[string]any{"incomplete": 0, "not exported": stale} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(10)
			s.onAllNodes("firn_health_complete", "", func(int) any { return complete })
			s.onNode(0, "firn_health_complete", "", func(minute int) any {
				if minute < 10 {
					return complete
				}
				return 1
			})
			s.expectOnly(6, `alertname="FirnHealthUnchecked"`)
			s.expect(10, "ALERTS", 0)
			s.run(t)
		})
	}
	t.Run("no quorum", func(t *testing.T) {
		s := newScenario(10)
		s.onAllNodes("firn_health_complete", "", func(int) any { return 0 })
		s.find("quorum_without_leader", "critical", 10)
		s.expectOnly(9, `alertname="FirnNoController"`)
		s.run(t)
	})
}

// lags are the metrics whose growth raises an alert.
var lags = []struct{ alert, name, labels string }{
	{"FirnConsumerLagGrows", "kafka_consumergroup_lag_sum", `consumergroup="g",topic="t"`},
	{"FirnFollowerFallsBehind", "kafka_server_replicafetchermanager_maxlag", ""},
	{"FirnUploadsFallBehind", "kafka_server_brokertopicmetrics_remotecopylagbytes", `topic=""`},
}

func TestAlertsIgnoreASteadyLag(t *testing.T) {
	s, random := newScenario(180), rand.New(rand.NewPCG(1, 2))
	for _, lag := range lags {
		s.onNode(0, lag.name, lag.labels, func(int) any { return 50 + random.IntN(200) })
		// The traffic becomes ten times as high, and stays so.
		s.onNode(1, lag.name, lag.labels, func(minute int) any { return 100 + 900*min(minute/60, 1) })
	}
	// Scrapes and automatic commits have almost the same period, so the samples drift from 50 to 250.
	s.onNode(2, lags[0].name, lags[0].labels, func(minute int) any { return 50 + 2*(minute%100) })
	s.onNode(2, "kafka_consumergroup_current_offset_sum", lags[0].labels, func(minute int) any { return 2400 * minute })
	s.expectQuiet()
	s.run(t)
}

func TestAlertsFireWhileALagGrows(t *testing.T) {
	s, random := newScenario(90), rand.New(rand.NewPCG(1, 2))
	for _, lag := range lags {
		s.onNode(0, lag.name, lag.labels, func(minute int) any {
			if minute < 30 || minute > 80 {
				return 50 + random.IntN(200)
			}
			return 300*(minute-30) + random.IntN(200)
		})
		s.expect(60, `ALERTS{alertstate="firing",alertname="`+lag.alert+`"}`, 1)
	}
	s.onNode(0, "kafka_consumergroup_current_offset_sum", lags[0].labels, func(minute int) any { return 2400 * minute })
	s.find("uploads_behind", "warning", 50) // it pauses whenever the uploads that were due have finished
	s.expect(82, "ALERTS", 0)
	s.run(t)
}

func TestAlertsIgnoreUploadsThatASettingDelays(t *testing.T) {
	s, backlog := newScenario(90), lags[2]
	s.onNode(0, backlog.name, backlog.labels, func(minute int) any { return minute << 20 }) // remote.copy.lag.ms=1d
	s.expectQuiet()
	s.run(t)
}

func TestAlertsFireWhenFewUploadsAllFail(t *testing.T) {
	const prefix = "kafka_server_brokertopicmetrics_remotecopy"
	s := newScenario(10)
	s.onAllNodes(prefix+"errors_total", `topic=""`, func(minute int) any { return minute / 2 })
	s.onAllNodes(prefix+"bytes_total", `topic=""`, func(minute int) any { return minute << 20 })
	s.onNode(0, prefix+"bytes_total", `topic=""`, func(int) any { return 1 << 20 })
	s.expectOnly(10, `alertname="FirnUploadErrors",instance="firn-0"`)
	s.run(t)
}

func TestAlertsFireForAWhileAfterReadsFindDamageThatHealthDoesNotReport(t *testing.T) {
	s := newScenario(25)
	s.onAllNodes("firn_tier_missing_objects_total", "", func(minute int) any { return min(minute, 5) })
	s.onAllNodes("firn_tier_corrupt_objects_total", "", func(int) any { return 0 })
	s.expectOnly(10, `alertname="FirnReadsFoundDamage"`)
	s.expect(25, "ALERTS", 0)
	s.run(t)
}
