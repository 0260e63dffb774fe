package main

import (
	"encoding/json"
	"strings"
	"testing"
)

func testQuorum(t *testing.T, s shell) {
	text := squeeze(s.ok(t, "", "cluster status"))
	for _, want := range []string{": leader is node 1, epoch", "1 leader 0 0s ago 0s ago " + s.broker} {
		if !strings.Contains(text, want) {
			t.Errorf("status has no %q:\n%s", want, text)
		}
	}
	var status struct {
		Leader int
		Nodes  []struct{ Role string }
	}
	if err := json.Unmarshal([]byte(s.ok(t, "", "cluster status -f json")), &status); err != nil || status.Leader != 1 ||
		len(status.Nodes) != 1 || status.Nodes[0].Role != "leader" {
		t.Errorf("as JSON: %+v, %v", status, err)
	}
	for _, test := range []struct{ line, want string }{
		{"cluster add-voter 4@n4:9093", "set controller.quorum.voters on it"},
		{"cluster remove-voter 1", "set controller.quorum.voters on it"},
		{"cluster remove-voter 9", "no such node: see firn cluster status"},
	} {
		if got := s.fails(t, "", test.line); !strings.Contains(got, test.want) {
			t.Errorf("firn %s: %s", test.line, got)
		}
	}
}
