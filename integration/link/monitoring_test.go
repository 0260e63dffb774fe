//go:build integration

package link

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
)

func TestHealthAndMetricsReportOnlyALinksRealProblems(t *testing.T) {
	run(t, func(w *world) {
		warnings := func() any {
			var health view.Health
			_, body := w.target.HTTP("GET", view.PathHealth, "")
			w.Must(json.Unmarshal([]byte(body), &health))
			var checks []string
			for _, finding := range health.Findings {
				if finding.Severity != view.Notice {
					checks = append(checks, finding.Check)
				}
			}
			return strings.Join(checks, " ")
		}
		w.source.Create("orders", 1, "retention.ms=60000")
		w.link()
		time.Sleep(40 * time.Second) // other leaders that reject writes for so long are a critical finding
		w.Eventually("health", warnings, "")

		heal := w.cut()
		time.Sleep(time.Minute)
		w.Eventually("health without the source", warnings, "link_waiting link_behind")
		if _, metrics := w.target.HTTP("GET", "/metrics", ""); !strings.Contains(metrics, `firn_link_state{link="old",state="waiting"} 1`) {
			w.Error("the metrics do not show the waiting topic")
		}
		heal()
		w.Eventually("health with the source", warnings, "")
	})
}

func TestATopicIsFollowingOnlyOnceItsHistoryIsReadable(t *testing.T) {
	runWith(t, layout{targetNodes: 3}, func(w *world) {
		w.source.Create("orders", 1, "min.insync.replicas=3")
		w.source.Write("orders", 0, "a b")
		w.target.nodes[2].Stop()
		w.link()
		time.Sleep(20 * time.Second)
		w.awaitStates("orders=copying")
		time.Sleep(40 * time.Second)
		w.expectReason("waiting", "not committed in this cluster")
		w.target.nodes[2].Start()
		w.awaitStates("orders=following")
		w.Equal("the high watermark", w.target.leader("orders", 0).Fetch("orders", 0, 0).HighWatermark, int64(2))
	})
}
