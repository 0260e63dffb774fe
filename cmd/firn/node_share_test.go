//go:build integration

package main

import (
	"io"
	"strings"
	"testing"
)

func TestShareGroupCommands(t *testing.T) {
	var s shell
	s.broker, s.http = startNode(t, "offsets.topic.num.partitions=1")
	prints := func(line, want string) {
		t.Helper()
		if got := s.ok(t, "", line); got != want {
			t.Fatalf("%s printed %q, want %q", line, got, want)
		}
	}
	s.ok(t, "", "topic create jobs -p 1")
	s.ok(t, "0\n1\n2\n3\n4\n5\n", "produce jobs")
	s.ok(t, "", "group seek billing jobs --to 2 --execute")
	s.ok(t, "", "group seek workers --share --to-group billing --execute")
	if got := s.groupOf(t, "workers"); got.Type != "share" || got.Lag != 4 {
		t.Fatalf("%+v", got)
	}
	prints("consume jobs --share workers -n 1", "2\n")
	if run(t.Context(), s.args("consume jobs --share workers"), streams{out: fullDisk{}, err: io.Discard}) == 0 {
		t.Error("a full output was not reported")
	}
	prints("consume jobs --share workers", "3\n4\n5\n")
	s.ok(t, "", "group seek workers --shift -1 --execute")
	prints("consume jobs --share workers -n 1", "5\n")

	for line, want := range map[string]string{
		"consume jobs --share billing":                         "not a share group",
		"consume jobs --share workers -o start":                "firn group seek",
		"consume jobs --share workers --filter-key x":          "would lose",
		"group seek billing --share --to start --execute":      "another type",
		"group offset-delete workers jobs:0":                   "omit the partitions",
		"group config workers -c share.auto.offset.reset=soon": "soon",
	} {
		if got := firn(t, "", s.args(line)...); got.status == 0 || !strings.Contains(got.err, want) {
			t.Errorf("%s: %+v, want %q", line, got, want)
		}
	}

	s.ok(t, "", "group offset-delete workers jobs")
	s.ok(t, "", "group config workers -c share.auto.offset.reset=earliest")
	if got := s.ok(t, "", "group config workers"); strings.Count(got, "\n") != 2 || !strings.Contains(got, "earliest") {
		t.Errorf("the settings are %q", got)
	}
	prints("consume jobs --share workers -n 2", "0\n1\n")
	if got := s.ok(t, "", "group list --type share"); !strings.Contains(got, "workers") || strings.Contains(got, "billing") {
		t.Errorf("the share groups are %q", got)
	}
	s.ok(t, "", "group delete workers")
	prints("consume jobs --share late", "")
}
