package node

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/firnlog/firn"
)

func TestARestoreIsReported(t *testing.T) {
	report := &firn.RestoreReport{
		From: "aa", Cluster: "bb", CheckpointAt: "2026-01-02T03:04:05Z", Checkpoint: 77, Damaged: []string{"x is damaged"},
		Topics: []firn.RestoredTopic{
			{Name: "events", Tiered: true, Partitions: []firn.RestoredPartition{
				{Start: 10, End: 50, Segments: 3, Bytes: 2048, Found: 2, Damaged: []string{"y is damaged"},
					CompleteUntil: "2026-01-02T03:00:00Z"},
				{Partition: 1, Start: 7, End: 7},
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
	want := `Restored 2 topics of cluster aa, from the checkpoint of 2026-01-02T03:04:05Z (index 77) and the segments uploaded since.
Skipped a newer checkpoint: x is damaged.

TOPIC   PARTITION  OFFSETS            SEGMENTS  BYTES    NEWER THAN CHECKPOINT  COMPLETE UNTIL
events  0          10–50              3         2.0 KiB  2                      2026-01-02T03:00:00Z
events  1          none, starts at 7  0         0 B      0                      -
local   0          not in the bucket  0         0 B      0                      -
Topic old with id cc (7 B) stays deleted; ` + "`firn undo topic`" + ` brings it back.
events-0: y is damaged.

There is no time up to which every partition is known to be complete: some have no records in the bucket.
Partitions end at different times, so a transaction may be restored partially.

2 committed offsets of 1 group.
1 offset beyond the end of the restored records:
GROUP  TOPIC   PARTITION  COMMITTED  MOVED BACK TO
g      events  0          60         50
WARNING: groups may be ahead of the results that they wrote, and will not process those records
again. To rewind them, restore with --rewind-groups complete, or with a later time if the partitions
that end earlier were idle.
Not committed: g: has members.

A restore, even of one topic, takes over the whole old cluster: if that still runs, it stops uploading.

Created cluster bb in 1.2 s: start it with ` + "`firn serve`" + ` and the same settings.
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

func TestRewoundGroupsAreReported(t *testing.T) {
	report := &restoreResult{
		CompleteUntil: "2026-01-02T03:00:00Z", GroupsRewound: true, RewoundTo: "2026-01-02T02:59:00Z", Offsets: 1,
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

func TestARestoreThatSkipsUnreadableObjectsIsPartial(t *testing.T) {
	damaged := []firn.RestoredTopic{{Partitions: []firn.RestoredPartition{{Damaged: []string{"y is corrupt"}}}}}
	for _, result := range []restoreResult{{Damaged: []string{"x"}}, {Topics: damaged}, {DeletedTopics: damaged}} {
		if err := result.damage(); err == nil || !strings.Contains(err.Error(), "1 unreadable object") {
			t.Errorf("%+v: %v", result, err)
		}
	}
	if err := new(restoreResult).damage(); err != nil {
		t.Errorf("nothing is damaged: %v", err)
	}
}
