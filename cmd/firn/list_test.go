//go:build integration

package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/cmd/firn/httpapi"
)

func TestListsShowDetailsAndLagOnlyOnRequest(t *testing.T) {
	broker, listener := startNode(t, "offsets.topic.num.partitions=1")
	s, b := shell{broker, listener}, " -b "+broker
	s.ok(t, "", "topic create tiered -p 2 -c remote.storage.enable=true -c retention.ms=-1")
	s.ok(t, "", "topic create plain -c remote.storage.enable=false")
	s.ok(t, "a\nb\nc\n", "produce tiered -p 0 --timestamp 2020-01-01T00:00:00Z")
	s.ok(t, "d\n", "produce tiered -p 1 --timestamp 2021-01-01T00:00:00Z")
	s.ok(t, "", "tier upload tiered")
	details := regexp.MustCompile(`^TOPIC PARTITIONS REPLICAS TIERING LOCAL REMOTE OLDEST NEWEST plain 1 1 off 0 B 0 B - - ` +
		`tiered 2 1 on [1-9]\d+ B [1-9][\d.]+ \w+ 2020-01-01T00:00:00Z 2021-01-01T00:00:00Z$`)
	if got := expect(t, 0, "topic list --details"+b); !details.MatchString(got) {
		t.Errorf("the details are %q", got)
	}
	expect(t, 0, "topic list tiered --details -f json"+b, `"tiering": "on"`, `"oldest": 1577836800000`)
	expect(t, 3, "topic list --details --http "+closedPort(t)+b, "REPLICAS plain 1 1 tiered 2 1", "connection refused")

	s.ok(t, "", "group seek behind tiered --to start --execute")
	s.ok(t, "", "group seek current tiered --to end --execute")
	s.ok(t, "", "group seek sharing tiered:0 --to start --share --execute")
	expect(t, 0, "group list --lag"+b, "COORDINATOR LAG behind", "1 4 current", "1 0 sharing", "Empty 1 3")
	expect(t, 0, "group list --lag -f json"+b, `"lag": 4`, `"lag": 0`)
	extra := regexp.MustCompile(`(?i)(lag|details|tiering)(\s|\w*":)`) // a column or a field, not a part of a random id
	for _, line := range []string{"topic list", "topic list -f json", "group list", "group list -f json"} {
		if got := s.ok(t, "", line); extra.MatchString(got) {
			t.Errorf("firn %s prints %s", line, got)
		}
	}
}

func TestListsSendNoMoreRequestsForMoreTopicsAndGroups(t *testing.T) {
	broker, listener := startNode(t, "offsets.topic.num.partitions=1")
	s := shell{broker, listener}
	var httpRequests atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: listener})
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		httpRequests.Add(1)
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	counter := regexp.MustCompile(`(?m)^kafka_network_requestmetrics_requests_total\S+ (\d+)$`)
	requests := func() int {
		metrics, err := httpapi.Client{Address: listener}.Fetch(t.Context(), "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		total := int(httpRequests.Load())
		for _, match := range counter.FindAllStringSubmatch(string(metrics), -1) {
			count, _ := strconv.Atoi(match[1])
			total += count
		}
		return total
	}
	created := 0
	requestsAt := func(count int) int {
		for ; created < count; created++ {
			s.ok(t, "", fmt.Sprint("topic create t", created))
			s.ok(t, "", fmt.Sprintf("group seek g%[1]d t%[1]d --to start --execute", created))
		}
		before := requests()
		for _, line := range []string{"topic list --details --http " + proxy.URL, "group list --lag"} {
			if got := s.ok(t, "", line); strings.Count(got, "\n") != count+1 {
				t.Fatalf("firn %s prints %s", line, got)
			}
		}
		return requests() - before
	}
	// The client refreshes its metadata in the background, which can add a few requests.
	if few, many := requestsAt(1), requestsAt(30); few < 5 || many > few+5 {
		t.Errorf("%d requests for one topic and group, %d for 30", few, many)
	}
}
