//go:build integration

package main

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestUndoCommands(t *testing.T) {
	t.Parallel()
	s := startUndoNode(t)
	const create, records = "topic create orders -c remote.storage.enable=true", "one\ntwo\nthree\n"
	s.expectWords(t, "undo list", 0, "no deleted topics")
	s.ok(t, "", "topic create local -c remote.storage.enable=false")
	s.expectWords(t, "topic delete local", 0, "cannot be undone")
	s.expectWords(t, "undo topic local", cli.ExitFailed, "firn undo list")
	s.ok(t, "", create)
	s.ok(t, records, "produce orders")
	s.expectWords(t, "topic delete orders", 0, "until at least")
	s.expectWords(t, "undo records orders", cli.ExitFailed, "`firn undo topic orders`")
	s.expectWords(t, "undo list other", 0, "no deleted topics")
	s.ok(t, "", create+" -c firn.hold=true -c firn.undo.ms=0")
	s.expectWords(t, "topic delete orders --keep-objects", cli.ExitFailed, "legal hold", "keep the setting")
	s.ok(t, "", "topic alter orders -c firn.hold=false")
	s.expectWords(t, "topic delete orders --keep-objects", 0, "at any time")
	s.expectWords(t, "undo list other orders", 0, "orders", "no limit")
	s.expectWords(t, "undo drop orders", cli.ExitFailed, "--id")
	s.expectWords(t, "undo drop orders --id="+s.undoList(t).Topics[0].TopicID, 0, "Dropped the deleted topic orders")
	s.expectWords(t, "undo topic orders --as earlier", 0, "Brought back topic orders as earlier: 1 partition")

	s.expectWords(t, "undo topic earlier", cli.ExitFailed, "exists", "`firn undo records`")
	s.expectWords(t, "undo records earlier", cli.ExitFailed, "no hidden records")
	s.ok(t, "", "topic alter earlier -c retention.ms=1")
	for len(s.undoList(t).Records) == 0 && t.Context().Err() == nil {
		s.ok(t, "", "topic describe earlier") // until retention has run
	}
	s.expectWords(t, "undo list", 0, "offsets 0 to 2 in partition 0")
	s.expectWords(t, "undo list other", 0, "no deleted topics")
	s.expectWords(t, "undo records earlier", cli.ExitFailed, "hidden again")
	s.expectWords(t, "undo records earlier -c retention", cli.ExitUsage, "KEY=VALUE")
	s.expectWords(t, "undo records earlier -c retention.ms=-1", 0, "Brought back offsets 0 to 2 in partition 0 of earlier")
	if got := s.ok(t, "", "consume earlier -o start:end"); got != records {
		t.Errorf("the topic has %q", got)
	}
}

func TestAnExportWaitsAtHiddenRecordsUntilAnUndoOrADrop(t *testing.T) {
	t.Parallel()
	s := startUndoNode(t)
	export := "export orders --iceberg --from-brokers --to " + t.TempDir()
	s.ok(t, "", "topic create orders -c remote.storage.enable=true")
	s.ok(t, "one\n", "produce orders")
	s.ok(t, "", export)
	hide := func(end int64) {
		s.ok(t, "two\nthree\n", "produce orders")
		s.ok(t, "", "topic alter orders -c retention.ms=1")
		for !slices.ContainsFunc(s.undoList(t).Records, func(r view.HiddenRecords) bool { return r.To == end }) &&
			t.Context().Err() == nil {
			s.ok(t, "", "topic describe orders") // until retention has run
		}
		s.expectWords(t, export, cli.ExitPartial, "the table waits")
	}
	hide(3)
	s.ok(t, "", "undo records orders -c retention.ms=-1")
	s.expectWords(t, export+" -f json", 0, `"rows": 2`)
	hide(5)
	s.ok(t, "", "undo drop orders")
	s.expectWords(t, export, cli.ExitPartial, "offsets 3 to 4")
	s.expectWords(t, export, cli.ExitPartial, "2 misfits")
	s.expectWords(t, export+" --max-misfits 2", 0, "no new rows")
}

func startUndoNode(t *testing.T) (s shell) {
	t.Helper()
	s.broker, s.http = startNode(t)
	return s
}
