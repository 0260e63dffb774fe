package main

import (
	"fmt"
	"strings"
	"testing"
)

// compactedNode runs a node with a topic of a thousand records of ten keys that was compacted.
func compactedNode(t *testing.T) (s shell) {
	t.Helper()
	s.broker, s.http = startNode(t)
	s.ok(t, "", "topic create compacted -c cleanup.policy=compact")
	var lines strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&lines, "key %d:value %d\n", i%10, i)
	}
	s.ok(t, lines.String(), "produce compacted -K :")
	if got := firn(t, "", "topic", "compact", "compacted", "--http", s.http); got.status != 0 {
		t.Fatal(got.err)
	}
	return s
}

// TestOffsetsAreNotShownAsNumbersOfRecords: of a thousand records ten are left, and nothing calls them a thousand.
func TestOffsetsAreNotShownAsNumbersOfRecords(t *testing.T) {
	s := compactedNode(t)
	for _, line := range []string{"topic describe compacted", "topic list", "topic list -f json"} {
		got := strings.ToLower(s.ok(t, "", line))
		for _, word := range []string{"records", "messages", "count"} {
			if strings.Contains(got, word) {
				t.Errorf("firn %s speaks of %s:\n%s", line, word, got)
			}
		}
		if strings.Contains(line, "describe c") && !strings.Contains(got, "1000") {
			t.Errorf("firn %s does not tell the end offset:\n%s", line, got)
		}
	}
	if got := s.ok(t, "", "consume compacted -o start"); strings.Count(got, "\n") != 10 {
		t.Errorf("there are %d records", strings.Count(got, "\n"))
	}
}
