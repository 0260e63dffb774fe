//go:build integration

package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestOneAddressIsEnough(t *testing.T) {
	s, stops, _ := startThree(t)
	b := " -b " + s.broker
	s.ok(t, "", "topic create keys -p 3 -r 3 -c cleanup.policy=compact")
	s.ok(t, "k:1\nk:2\n", "produce keys -K : -p 1")
	s.ok(t, "", "consume keys --group readers -n 2")
	for _, line := range []string{"tier status", "tier pins", "tier gc", "tier verify --status"} {
		s.ok(t, "", line)
	}
	var compacted view.TopicCompaction
	if err := json.Unmarshal([]byte(s.ok(t, "", "topic compact keys -f json")), &compacted); err != nil ||
		len(compacted.Partitions) != 3 || compacted.Partitions[1].RecordsKept != 1 {
		t.Errorf("%+v, %v", compacted, err)
	}
	text := s.ok(t, "", "topic describe keys")
	if _, rows, _ := strings.Cut(text, "LAG\n"); strings.Count(rows, "3:0") != 2 { // a time such as 13:05 precedes them
		t.Errorf("broker 3 follows two partitions without lag:\n%s", text)
	}

	if err := stops[2](); err != nil {
		t.Fatal(err)
	}
	expect(t, 0, "group list"+b, "readers") // it waits until others coordinate
	expect(t, 0, "topic describe keys"+b, "3:?")
	t.Setenv("FIRN_BROKERS", s.broker)
	expect(t, cli.ExitPartial, "cluster health", "The cluster is available", "WARNING Broker 3 is down", "`firn broker drain 3`")
}

func TestGroupsWithoutACoordinatorAreNotLeftOutSilently(t *testing.T) {
	s, stops, _ := startThree(t, "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=3")
	s.ok(t, "", "topic create t")
	for _, group := range []string{"a", "b", "c"} { // whose hashes follow each other
		s.ok(t, "", "group seek "+group+" t --to start --execute")
	}
	if err := stops[2](); err != nil {
		t.Fatal(err)
	}
	got := firn(t, "", s.args("group list")...)
	if got.status != cli.ExitPartial || strings.Count(got.out, "Empty") != 2 || !strings.Contains(got.err, "groups may be missing") {
		t.Errorf("%+v", got)
	}
	expect(t, cli.ExitFailed, "cluster health -b "+s.broker, "CRITICAL 1 partition of topic __consumer_offsets has no leader")
}
