//go:build integration

package main

import (
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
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

func TestShareGroupPrintsNoAbortedRecordUnlessAskedTo(t *testing.T) {
	t.Parallel()
	r := newWindowRig(t, "", "offsets.topic.num.partitions=1")
	r.batch(r.plain, windowEpoch)
	r.transaction(kgo.TryAbort, windowEpoch+1)
	r.transaction(kgo.TryCommit, windowEpoch+2)
	r.ok(t, "", "group seek workers t --share --to start --execute")
	got := firn(t, "", r.args("consume t --share workers -f %o")...)
	if got.status == 0 || got.out != "0" || !strings.Contains(got.err, "share.isolation.level=read_committed") {
		t.Errorf("without a setting: %+v", got)
	}
	r.ok(t, "", "group config workers -c share.isolation.level=read_committed")
	if got := r.ok(t, "", "consume t --share workers -f %o -n 1"); got != "3" {
		t.Errorf("with the setting: %q", got)
	}
	r.ok(t, "", "group seek others t --share --to start --execute")
	if got := r.ok(t, "", "consume t --share others -f %o -n 3 --isolation read_uncommitted"); got != "013" {
		t.Errorf("with the flag: %q", got)
	}
}
