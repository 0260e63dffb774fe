package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// withTableStatuses returns a shell whose topic t has the table shop.orders, and the flag for an HTTP API that reports
// the statuses in turn and then repeats the last.
func withTableStatuses(t *testing.T, statuses ...view.TopicTable) (s shell, flag string) {
	b := brokerWithTable()
	var asked atomic.Int64
	routes := http.NewServeMux()
	routes.HandleFunc("/api/v1/topics/t/table", func(w http.ResponseWriter, _ *http.Request) {
		status := statuses[min(int(asked.Add(1)), len(statuses))-1]
		status.Table = "shop.orders"
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(status)
	})
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return shell{broker: b.start(t)}, " --http " + server.URL
}

func TestTableWaitEndsWhenTheTableIsCompleteOrIncompleteOrAtItsTimeout(t *testing.T) {
	t.Parallel()
	const early, enough = "2027-01-09T00:14:59.999Z", "2027-01-09T00:15:00.000Z"
	type statuses = []view.TopicTable
	behind := view.TopicTable{State: "current", CompleteThrough: early}
	for name, c := range map[string]struct {
		statuses statuses
		timeout  string
		status   int
		words    string
	}{
		"after a failure":    {statuses{behind, {State: "failing"}, {State: "current", CompleteThrough: enough}}, "1m", 0, "complete through " + enough},
		"incomplete later":   {statuses{{State: "incomplete", CompleteThrough: enough}}, "0", 0, "complete through " + enough},
		"incomplete earlier": {statuses{behind, {State: "incomplete", Reason: "2 misfits", CompleteThrough: early}}, "1m", cli.ExitPartial, "2 misfits"},
		"held back":          {statuses{behind}, "300ms", cli.ExitFailed, "an open transaction"},
		"failing":            {statuses{{State: "failing", Reason: "no catalog"}}, "0", cli.ExitFailed, "it is failing: no catalog"},
		"without a time":     {statuses{{State: "current"}}, "0", cli.ExitFailed, "linked or attached"},
	} {
		t.Run(name, func(t *testing.T) {
			s, server := withTableStatuses(t, c.statuses...)
			s.expectWords(t, "table wait shop.orders --through 2027-01-09T00:15Z --timeout "+c.timeout+server, c.status, c.words)
		})
	}
}

func TestTablesAreFoundByTheirNames(t *testing.T) {
	t.Parallel()
	s, server := withTableStatuses(t, view.TopicTable{State: "current", LagMs: 1000, CompleteThrough: "2027-01-09T00:15:00.000Z"})
	for _, command := range []string{"table list", "table list shop.orders", "topic tables t"} {
		s.expectWords(t, command+server, 0, "shop.orders  current  1s   2027-01-09T00:15:00.000Z")
	}
	s.expectWords(t, "table list shop.orders t"+server, cli.ExitPartial, "no managed table t")
	s.expectWords(t, "table wait t"+server, cli.ExitFailed, "no managed table t")
	s.expectWords(t, "table wait shop.orders --through soon"+server, cli.ExitUsage, "not a time")
	s.expectWords(t, "table wait shop.orders --through 1799453700"+server, cli.ExitUsage, "milliseconds")
}

// brokerWithTable returns a broker whose topic t has the table shop.orders.
func brokerWithTable() *fakeBroker {
	return &fakeBroker{intercept: func(response kmsg.Response) bool {
		switch r := response.(type) {
		case *kmsg.ApiVersionsResponse:
			r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.DescribeConfigs.Int16(), MaxVersion: 4})
		case *kmsg.DescribeConfigsResponse:
			r.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "t", Configs: []kmsg.DescribeConfigsResponseResourceConfig{
				{Name: "firn.export.table", Value: new("shop.orders")},
			}}}
			return true
		}
		return false
	}}
}
