//go:build integration

package main

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// hangAt accepts connections at the port of a broker that has stopped, and never responds.
func hangAt(t *testing.T, s shell, id int) {
	t.Helper()
	_, first, _ := net.SplitHostPort(s.broker)
	port, _ := strconv.Atoi(first)
	var config net.ListenConfig
	listener, err := config.Listen(t.Context(), "tcp", "127.0.0.1:"+strconv.Itoa(port+id-1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
}

// Without a quorum nobody is fenced, so the metadata goes on naming a broker that is down and one that hangs.
func TestCommandsReturnPartialResultsWithoutAQuorum(t *testing.T) {
	s, stops, _ := startThree(t, "offsets.topic.num.partitions=3", "broker.session.timeout.ms=5000")
	s.ok(t, "", "topic create t -p 3 -r 3")
	s.ok(t, "a\nb\nc\n", "produce t --partitioner round-robin")
	for _, group := range []string{"a", "b", "c"} { // one for each coordinator
		s.ok(t, "", "group seek "+group+" t --to start --execute")
	}
	for _, stop := range stops[1:] {
		if err := stop(); err != nil {
			t.Fatal(err)
		}
	}
	hangAt(t, s, 3)
	expect := func(got string, words ...string) {
		t.Helper()
		for _, want := range words {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in:\n%s", want, got)
			}
		}
	}

	listed := firn(t, "", s.args("group list -f json")...)
	if listed.status != cli.ExitPartial || strings.Count(listed.out, `"group"`) != 1 {
		t.Errorf("group list: %+v", listed)
	}
	expect(listed.out, "groups may be missing: broker")

	described := squeeze(s.ok(t, "", "topic describe t --all"))
	expect(described, "cleanup.policy delete",
		"note: broker 2 is not responding: the offsets and lag of 1 partition that it leads are missing",
		"note: broker 3 is not responding", "note: broker 1 has had no contact with the controller for", ":0,")
	if known := strings.Count(described, " 0 0 - 1 "); known != 1 {
		t.Errorf("%d partitions have offsets:\n%s", known, described)
	}
}
