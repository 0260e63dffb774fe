package node

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/verdict"
)

func TestARestoreIsReported(t *testing.T) {
	report := &firn.RestoreReport{
		From: "aa", Cluster: "bb", CheckpointAt: "2026-01-02T03:04:05Z", Checkpoint: 77, Damaged: []string{"x is damaged"},
		State: "damaged", Reasons: []firn.RestoreReason{{Text: "An object is missing.", Topics: []string{"events"}}},
		LostOffsets: 40, CheckpointAgeMs: 300_000, ObjectsChecked: true,
		Topics: []firn.RestoredTopic{
			{Name: "events", Tiered: true, Partitions: []firn.RestoredPartition{
				{Start: 10, End: 50, NextOffset: 1000080, Lost: []firn.RestoreRange{{Start: 50, End: 80}},
					ReportedAt: "2026-01-02T03:04:00Z", Segments: 3, Bytes: 2048, Found: 2, Damaged: []string{"y is damaged"},
					CompleteUntil: "2026-01-02T03:00:00Z", Unreadable: []firn.RestoreRange{{Start: 20, End: 30}}},
				{Partition: 1, Start: 7, End: 7, NextOffset: 1000007},
			}},
			{Name: "local", Partitions: []firn.RestoredPartition{{}}},
		},
		DeletedTopics: []firn.RestoredTopic{{Name: "old", ID: "cc", Partitions: []firn.RestoredPartition{{Bytes: 3}, {Bytes: 4}}}},
		Groups:        1, Offsets: 2, NotCommitted: []string{"g: has members"}, Seconds: 1.25,
		Clamps: []firn.RestoreClamp{{Group: "g", Topic: "events", Committed: 60, Restored: 50}},
	}
	var out bytes.Buffer
	if err := (*restoreResult)(report).WriteText(&out); err != nil {
		t.Fatal(err)
	}
	want := `Restored 2 topics of cluster aa, from the checkpoint of 2026-01-02T03:04:05Z (index 77, 5 minutes old) and the segments uploaded since.
Skipped a newer checkpoint: x is damaged.

TOPIC   PARTITION  OFFSETS               NEXT OFFSET  SEGMENTS  BYTES    NEWER THAN CHECKPOINT  COMPLETE UNTIL
events  0          10–50, 10 unreadable  1000080      3         2.0 KiB  2                      2026-01-02T03:00:00Z
events  1          none, starts at 7     1000007      0         0 B      0                      -
local   0          not in the bucket     0            0         0 B      0                      -
Topic old with id cc (7 B) stays deleted; ` + "`firn undo topic`" + ` brings it back.
events-0: y is damaged.

Restore state: damaged.
- An object is missing. Affected: events.
The names and sizes of all objects were checked, but not their contents.
Partitions end at different times, so a transaction may be restored partially.

2 committed offsets of 1 group.
1 offset beyond the end of the restored records:
GROUP  TOPIC   PARTITION  COMMITTED  MOVED BACK TO
g      events  0          60         50
Not committed: g: has members.

TOPIC   PARTITION  LOST OFFSETS  COUNT  NEXT OFFSET
events  0          20–30         10     1000080
events  0          50–80         30     1000080
Known to be lost: 40 offsets in 1 partition.
Records written after a partition's last report may be lost too. The oldest report is from 2026-01-02T03:04:00Z.
The loss is unknown in 1 partition: the checkpoint does not say how far those logs had come. It has
no report of their leaders.

A restore, even of one topic, takes over the whole old cluster: if that still runs, it stops uploading.

Created cluster bb in 1.2 s: start it with ` + "`firn serve`" + ` and the same settings.
WARNING: records are lost, and groups were not rewound: they skip input whose results are lost. To rewind them, empty the directories before the first start, and restore again with --cluster aa --take-over bb --rewind-groups complete.
`
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", &out, want)
	}
	var back map[string]any
	data, err := json.Marshal((*restoreResult)(report))
	if err != nil || json.Unmarshal(data, &back) != nil || back["clamps"].([]any)[0].(map[string]any)["restored_offset"] != 50.0 {
		t.Errorf("as JSON: %s, %v", data, err)
	}
}

func TestARestoreReportSaysWhatToDo(t *testing.T) {
	wide := firn.RestoredTopic{Name: "wide", Tiered: true}
	for i := range int64(600) {
		wide.Partitions = append(wide.Partitions, firn.RestoredPartition{
			Partition: int32(i), End: 10, NextOffset: 1000010 + i, ReportedAt: "2026-01-02T03:04:00Z",
		})
	}
	wide.Partitions[599].Lost = []firn.RestoreRange{{Start: 10, End: 609}}
	limit := func(change func(*firn.RestoreLimit)) restoreResult {
		l := firn.RestoreLimit{Name: "log.retention.ms", TopicSetting: "retention.ms", Value: "5", Safe: "-1", Known: true}
		change(&l)
		return restoreResult{Limits: []firn.RestoreLimit{l}}
	}
	for want, report := range map[string]restoreResult{
		"wide   all 600    6000 in all  1000010 to 1000609": {Topics: []firn.RestoredTopic{wide}},
		"wide   599        10–609        599    1000609":    {Topics: []firn.RestoredTopic{wide}},
		"add --rewind-groups complete.":                     {Topics: []firn.RestoredTopic{wide}, Offsets: 1, DryRun: true, LostOffsets: 599},
		"There is no time up to which every partition":      {State: "whole"},
		"a-0: 90 more":                                         {Topics: []firn.RestoredTopic{{Name: "a", Partitions: []firn.RestoredPartition{{Damaged: make([]string, 100)}}}}},
		"WARNING: groups may be ahead":                         {Offsets: 1},
		"stop the old producers of: a.":                        {Topics: []firn.RestoredTopic{{Name: "a", MayForgetProducers: true}, {Name: "b"}}},
		"Added 0 topics to cluster bb":                         {AddedToNode: true, Cluster: "bb"},
		"do not run the restore on them":                       {OtherNodes: true},
		"that node's directories must be emptied":              {RestoredBefore: true},
		"keeps log.retention.ms=-1 until `firn broker config`": limit(func(l *firn.RestoreLimit) { l.Kept = true }),
		"sets retention.ms=-1 on: a, b.":                       limit(func(l *firn.RestoreLimit) { l.Kept, l.KeptOn = true, []string{"a", "b"} }),
	} {
		var out bytes.Buffer
		if err := report.WriteText(&out); err != nil || !strings.Contains(out.String(), want) || strings.Count(out.String(), "\n") > 30 {
			t.Errorf("%v: %q is missing, or it is too long:\n%s", err, want, &out)
		}
	}
}

func TestRewoundGroupsAreReported(t *testing.T) {
	report := &restoreResult{
		State: "whole", CompleteUntil: "2026-01-02T03:00:00Z", GroupsRewound: true, RewoundTo: "2026-01-02T02:59:00Z", Offsets: 1,
		Rewinds: []firn.RestoreClamp{{Group: "g", Topic: "events", Committed: 60, Restored: 20}},
	}
	var out bytes.Buffer
	if err := report.WriteText(&out); err != nil || strings.Contains(out.String(), "WARNING") {
		t.Fatalf("%v:\n%s", err, &out)
	}
	for _, want := range []string{
		"complete until 2026-01-02T03:00:00Z", "1 offset rewound to the checkpoint of 2026-01-02T02:59:00Z", "60         20",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}

func TestOnlyAWholeRestoreSucceedsAndIsCalledExact(t *testing.T) {
	for _, state := range verdict.States() {
		report := restoreResult{
			State: state, CompleteUntil: "then", Backup: &firn.RestoredBackup{PointAt: "then", PointAgeMs: 70_000, Exact: true},
			Topics: []firn.RestoredTopic{{Tiered: true, Partitions: []firn.RestoredPartition{{ReportedAt: "then"}}}},
		}
		var out strings.Builder
		if err := report.WriteText(&out); err != nil {
			t.Fatal(err)
		}
		whole := state == verdict.Whole
		for words, want := range map[string]bool{
			"Restore state: " + state: true, "The restore point is 70 seconds old.": true, "Exact": whole,
			"is complete until": whole || state == verdict.Behind, "No offset had been": whole || state == verdict.Behind,
		} {
			if strings.Contains(out.String(), words) != want {
				t.Errorf("%q should be printed: %v\n%s", words, want, &out)
			}
		}
		if err := report.status(); (err == nil) != whole {
			t.Errorf("%s gives the error %v", state, err)
		}
	}
}

func TestDryRunDoesNotCreateAMistypedBucket(t *testing.T) {
	dir := t.TempDir()
	cmd := RestoreCommand()
	cmd.SetArgs([]string{"--dry-run", "--store", "file://" + dir + "/mistyped", "--data-dir", dir + "/data"})
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	err := cmd.ExecuteContext(t.Context())
	if created, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "mistyped") || len(created) > 0 {
		t.Errorf("created %v, error: %v", created, err)
	}
}
