//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A topic pattern also matches topics created later.
//
// Output has one row per line.
func TestCommandsAgainstANode(t *testing.T) {
	var s shell
	s.broker, s.http = startNode(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, shell)
	}{
		{"failures are told and exit non-zero", testFailures},
		{"altering one setting leaves the others", testAlter},
		{"topics by regular expression", testRegex},
		{"ranges are exact", testRanges},
		{"times before 1970", testOldTimes},
		{"reading to the end ends while producers go on", testBusyEnd},
		{"an empty partition among others", testEmptyPartition},
		{"JSON lines copy a topic", testCopy},
		{"topic compact keeps the last record of each key", testCompact},
		{"topic describe says where a topic is capped", testCappedNote},
		{"a new topic says how long it keeps records", testRetentionNote},
		{"what compaction removes is said before", testCompactionWarning},
		{"the tier is shown and its objects verify", testTier},
		{"following prints what comes and ends at an interrupt", testFollow},
		{"topic names complete", testCompletion},
		{"a record that is too large says which limit to raise", testTooLarge},
		{"a topic that is made later is followed", testRegexFollow},
		{"a table has a row a line", testRows},
		{"every way of sending", testWaysOfSending},
		{"acknowledged records are printed", testReports},
		{"records that name their topic", testNamedTopics},
		{"tombstones and null keys", testNulls},
		{"an interrupt sends what was read", testInterruptedProduce},
		{"an input that breaks off", testBrokenInput},
		{"only some records are printed", testFilters},
		{"what a record is without its content", testMetaOnly},
		{"the topic's codec, level and largest record", testCodecSettings},
		{"the metadata quorum of a single node", testQuorum},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, s) })
	}
}

func TestTheDemoShowsWhatItPromises(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "demo")
	got := firn(t, "", "demo", "--dir", dir, "-f", "json")
	var summary struct {
		Events        int
		Keys          int
		Objects       int64
		Same          bool
		Remote        int64 `json:"remote_end_offset"`
		DayStart      int64 `json:"day_start_offset"`
		LocalBytes    int64 `json:"local_bytes"`
		RemoteBytes   int64 `json:"remote_bytes"`
		PlainBytes    int64 `json:"plain_bytes"`
		EventBytes    int64 `json:"event_bytes"`
		LocalStartsAt int64 `json:"local_start_offset"`
		DayEndsAt     int64 `json:"day_end_offset"`
		RestoredEnd   int64 `json:"restored_end_offset"`
	}
	if err := json.Unmarshal([]byte(got.out), &summary); err != nil || got.status != 0 {
		t.Fatalf("status %d, error %q, printed %q", got.status, got.err, got.out)
	}
	if summary.Events != 27004 || summary.Keys != 3148 || !summary.Same || summary.Objects < 25 || summary.Objects > 35 ||
		summary.Remote < 25000 || summary.LocalStartsAt != summary.Remote || summary.DayEndsAt-summary.DayStart != 767 ||
		summary.LocalBytes >= summary.PlainBytes || summary.PlainBytes < summary.EventBytes ||
		summary.RemoteBytes > summary.PlainBytes/5 || summary.Remote >= 27004 || summary.RestoredEnd != 27004 {
		t.Errorf("%+v", summary)
	}
	verify := firn(t, "", "log", "verify", filepath.Join(dir, "log"), filepath.Join(dir, "bucket"))
	if verify.status != 0 || !strings.Contains(verify.out, fmt.Sprintf("%d records", summary.Events)) {
		t.Errorf("verify what it left: status %d, error %q, printed\n%s", verify.status, verify.err, verify.out)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) == 0 {
		t.Errorf("--dir holds %v, error %v", entries, err)
	}
}
