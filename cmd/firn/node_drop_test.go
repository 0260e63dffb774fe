//go:build integration

package main

import (
	"strings"
	"testing"
	"time"
)

func TestTierDropListsAndDeletesTheRecordsThatAreOnlyInTheBucket(t *testing.T) {
	t.Parallel()
	const disable = "topic alter flights -c remote.storage.enable=false -c remote.log.delete.on.disable=true " +
		"-c local.retention.ms=-2"
	s := newPackingNode(t, t.TempDir()).started(t)
	s.ok(t, "", "topic create flights -c remote.storage.enable=true -c retention.ms=-1 -c local.retention.ms=1")
	lines := s.uploadFlights(t, 1)
	for deadline := time.Now().Add(30 * time.Second); !strings.Contains(s.api(t, "tier status", 0, ""), "500–500"); {
		if time.Now().After(deadline) {
			t.Fatal("the local segment is not deleted")
		}
	}
	s.api(t, "tier drop flights", 1, "tiered storage is enabled")
	s.expectWarning(t, disable+" --dry-run", "in 1 partition, the leader's disk lacks", "`firn tier drop flights`")
	s.ok(t, "", "topic trim flights --before 1") // the download waits while records are hidden
	_, lines, _ = strings.Cut(lines, "\n")
	s.expectWarning(t, disable, "every replica will copy")
	s.api(t, "tier drop flights --dry-run", 0, "flights 0 1–500 would be deleted")
	if got := s.ok(t, "", "consume flights"); got != lines {
		t.Errorf("after a dry run, a consumer gets %d of %d bytes", len(got), len(lines))
	}
	s.api(t, "tier drop flights", 0, "flights 0 1–500 deleted")
	s.api(t, "tier drop flights", 0, "no records to give up")
	s.api(t, "undo list", 0, "flights")
}
