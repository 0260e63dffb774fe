//go:build integration

package quorum

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// expectHealthMetrics checks that a node exports what its health reports, and returns the findings above notices.
func expectHealthMetrics(c *testbed.Cluster, id int, complete string) (problems []string) {
	c.Helper()
	c.Get(id, "/metrics") // a check that waits for a silent node ends after this scrape
	c.Sleep(5 * time.Second)
	_, page := c.Get(id, "/metrics")
	var got []string
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "firn_health_") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	want := []string{"firn_health_complete " + complete}
	for _, f := range testbed.GetJSON[view.Health](c, id, view.PathHealth).Findings {
		want = append(want, fmt.Sprintf("firn_health_findings{check=%q,severity=%q} %d", f.Check, f.Severity, f.Count))
		if f.Severity != view.Notice {
			problems = append(problems, f.Check)
		}
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		c.Errorf("node %d exports %q, want %q", id, got, want)
	}
	return problems
}

func TestHealthMetricsFollowTheLossAndReturnOfTheQuorum(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Start(1, 2, 3)
		c.CreateReplicated("t", 3)
		c.Cut(1)
		c.Sleep(time.Minute)
		if problems := expectHealthMetrics(c, 1, "0"); !slices.Contains(problems, "quorum_without_leader") {
			t.Errorf("the node that is cut off finds %q", problems)
		}
		if problems := expectHealthMetrics(c, 2, "1"); !slices.Contains(problems, "brokers_fenced") {
			t.Errorf("the majority finds %q", problems)
		}
		c.Heal()
		c.Sleep(2 * time.Minute)
		for _, id := range c.Running() {
			if problems := expectHealthMetrics(c, id, "1"); len(problems) > 0 {
				t.Errorf("node %d still finds %q", id, problems)
			}
		}
	})
}

func TestHealthMetricsComeFromBrokersWhenControllersAreDedicated(t *testing.T) {
	testbed.InCluster(t, 2, 3, nil, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1, 2, 3}, 4)
		c.Start(1, 2, 3, 4)
		c.Sleep(time.Minute)
		if problems := expectHealthMetrics(c, 4, "1"); len(problems) > 0 {
			t.Errorf("the broker finds %q", problems)
		}
		c.ExpectTotals("with one broker", map[string]float64{"health_complete": 1})
		c.Stop(1, 2, 3)
		c.Sleep(time.Minute)
		if problems := expectHealthMetrics(c, 4, "0"); !slices.Contains(problems, "quorum_without_leader") {
			t.Errorf("without controllers, the broker finds %q", problems)
		}
	})
}
