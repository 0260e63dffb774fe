//go:build integration

package main

import (
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestRemovalByTrim(t *testing.T) {
	t.Parallel()
	s := startWithAges(t)
	s.expectWords(t, "topic trim local", cli.ExitUsage, "missing --before")
	s.expectWords(t, "topic trim local --before 1:2", cli.ExitUsage, "is a range")
	s.expectWords(t, "topic trim local --before @20261229140000", cli.ExitUsage, "in the future")
	s.expectWords(t, "topic trim local --before 6", cli.ExitFailed, "ends at offset 5")
	s.expectWords(t, "topic trim local --before 1 -p 1", cli.ExitFailed, "no partition 1")
	s.expectWords(t, "topic trim missing --before 1", cli.ExitFailed, "UNKNOWN_TOPIC")
	s.expectWarning(t, "topic trim local --before end --dry-run", "would remove 5 records")
	s.expectWarning(t, "topic trim local --before @-1d", "removed 3 records", "cannot be brought back")
	s.expectWarning(t, "topic trim local --before 2")
	s.ok(t, "", "tier upload tiered")
	s.expectWarning(t, "topic trim tiered --before 4", "removed 4 records", "`firn undo records tiered`")
	left := s.ok(t, "", "consume local") + s.ok(t, "", "consume tiered")
	s.ok(t, "", "undo records tiered")
	if back := s.ok(t, "", "consume tiered"); left != "d\ne\ne\n" || back != "a\nb\nc\nd\ne\n" {
		t.Errorf("%q after trimming, %q after the undo", left, back)
	}
	s.ok(t, "", "topic alter tiered -c firn.hold=true")
	s.expectWords(t, "topic trim tiered --before end", cli.ExitFailed, "legal hold")

	s.ok(t, "", "topic create two -p 2")
	s.ok(t, "kept\n", "produce two -p 0")
	s.ok(t, "trimmed\n", "produce two -p 1")
	s.ok(t, "", "topic trim two -p 1 --before end")
	if got := s.ok(t, "", "consume two"); got != "kept\n" {
		t.Errorf("%q after trimming one partition", got)
	}
}
