//go:build integration

package link

import (
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/metastore/image"
)

func TestPromoteNowSaysWhenGroupsMaySkipInput(t *testing.T) {
	for name, c := range map[string]struct {
		topics []string
		chain  bool
		before func(*world)
		want   string
	}{
		"together":     {},
		"output first": {topics: []string{"output"}, want: "promoted separately: " + jobChangelog + "; orders"},
		"input first":  {before: func(w *world) { w.promote("orders") }, want: "promoted separately: orders"},
		"chain":        {chain: true, want: "--chain"},
		"repartition": {want: "Kafka Streams deletes: job-a-repartition", before: func(w *world) {
			w.source.Create("job-a-repartition", 1)
			w.awaitCopied("job-a-repartition")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.linkJob(func(l *image.Link) { l.Chain = c.chain })
				w.withholdTopic("output")
				w.processOrders("c d", 4)
				if c.before != nil {
					c.before(w)
				}
				result, err := w.target.links().Promote(w.Context(), link.Change{Link: "old", Topics: c.topics, Now: true})
				w.Must(err)
				warnings := strings.Join(result.Warnings, "\n")
				w.Equal(warnings, strings.Contains(warnings, "may skip input"), c.want != "")
				w.Equal(warnings, strings.Contains(warnings, c.want), true)
				w.Equal(warnings, strings.Contains(warnings, "not checked: groups cannot repeat input"), true)
			})
		})
	}
}

func TestPromoteNowNamesAGroupThatHasStartedHereAndWaitsForOtherOffsets(t *testing.T) {
	run(t, func(w *world) {
		w.MayEndWith("link_groups_on_both")
		w.linkJob()
		w.target.Commit("job", "orders", 1, 0)
		w.withholdTopic(jobChangelog)
		w.processOrders("c d", 4)
		time.Sleep(twoGroupPolls)
		w.Equal("it waits for", w.status().Groups[0].WaitsFor, "["+jobChangelog+"]")
		warnings := w.failOver()
		w.Equal(warnings, strings.HasSuffix(warnings, "not copied: job"), true)
	})
}
