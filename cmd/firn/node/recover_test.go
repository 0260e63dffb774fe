package node

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/node/restore"
)

func TestRecoverSaysWhatToDoNext(t *testing.T) {
	standing := firn.RecoverReport{
		Node: 3, Cluster: "abc", Position: "7:1042",
		Voters: []firn.VoterState{
			{Node: 1, Address: "n1:9093", Reason: "connection refused"}, {Node: 2, Reason: "the address of node 2 is unknown"},
			{Node: 3, Address: "n3:9093", Reason: "it is this node, which is stopped"},
		},
	}
	const voters = `Node 3 of cluster abc: its metadata log ends at 7:1042.

VOTER  ADDRESS  STATE
1      n1:9093  connection refused
2      -        the address of node 2 is unknown
3      n3:9093  it is this node, which is stopped
`
	const unknown = `
Anything that the lost nodes did after 7:1042 may be lost: changes to topics, settings and ACLs, and
records that they acknowledged without the surviving nodes, unless these are in the object store.
After the start, check ` + "`firn undo list`" + ` and legal holds: an undo or a hold may have to be repeated.
`
	rejected, executed, unsure := standing, standing, standing
	unsure.Longest, unsure.Logs = 3, []firn.MetadataLog{
		{Node: 4, Source: "/mnt/four", Position: "7:1040"}, {Node: 5, Reason: "it is not responding"},
	}
	rejected.Refused = "another node's log ends at 8:1"
	executed.Executed, executed.Found = true, []firn.FoundHistory{{Topic: "events", Partition: 4, Before: 900, End: 990}}
	executed.Moved = []firn.MovedPartition{
		{Topic: "events", Partition: 1, Broker: 3, Tiered: true}, {Topic: "local", Partition: 12, Broker: 4},
	}
	executed.Behind = []firn.BehindPartition{{Topic: "events", Partition: 2, Brokers: []int32{3, 4}, Tiered: true}}
	outdated := standing
	outdated.Executed, outdated.CheckpointAt, outdated.Groups = true, "2026-01-31T10:00:00Z", []string{"a", "b"}
	outdated.Unproven = make([]restore.BehindPartition, 3)
	outdated.Gaps, outdated.Damaged = make([]restore.OffsetGap, 2), []string{"x is corrupt"}
	for _, test := range []struct {
		report firn.RecoverReport
		want   string
	}{
		{standing, voters + unknown + `
Nothing was changed. If most of these voters can still be started, start them: no recovery is needed.
If they are permanently lost, run the command again with --lost, listing the lost nodes, and
--execute: no surviving node has a longer log.
`},
		{unsure, voters + `
Of the known metadata logs, node 3 has the longest:
NODE  SOURCE     POSITION
3     this node  7:1042
4     /mnt/four  7:1040
5     -          unknown: it is not responding
` + unknown + `
Nothing was changed. If most of these voters can still be started, start them: no recovery is needed.
If they are permanently lost, list them with --lost. A node whose log is unknown may have a longer one:
stop it and add its directory to --dirs, or run the command there and add its position to --others.
Then run the command again with --execute.
`},
		{outdated, voters + `
This node is outdated. Topics, settings, ACLs and all other metadata come from the checkpoint of 2026-01-31T10:00:00Z.
The committed offsets of these groups come from the last checkpoint, so they may process records again: a, b.
If the lost nodes ran longer than the surviving ones, 3 partitions may lack acknowledged records; see ` +
			"`unproven` in `-f json`" + `.
New records in 2 tiered partitions skip the offsets that lost records may have had; ` + "`-f json`" + ` lists the partitions.
Unreadable, and skipped: x is corrupt
` + strings.Replace(unknown, "7:1042", outdated.CheckpointAt, 1) + `
Node 3 is the only voter. Start it, then the other surviving nodes, then new ones.
`},
		{rejected, voters + `
Do not recover this node: another node's log ends at 8:1.
`},
		{executed, voters + `
The remote segments in the object store differ from the metadata log:
TOPIC   PARTITION  END IN THE LOG  END IN THE STORE
events  4          900             990

These partitions had replicas only on lost nodes:
TOPIC   PARTITION  BROKER  RECOVERED FROM
events  1          3       remote segments
local   12         4       nothing

These partitions may have lost acknowledged records, because no surviving replica is known
to have been in sync:
TOPIC   PARTITION  BROKERS  RECOVERED FROM
events  2          3,4      local log or remote segments
` + unknown + `
Node 3 is the only voter. Start it, then the other surviving nodes, then new ones.
`},
	} {
		var out bytes.Buffer
		if err := (&recoverResult{RecoverReport: test.report}).WriteText(&out); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(test.want, out.String()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

func TestRecoverDoesNotAskForLostNodesThatAreNamed(t *testing.T) {
	for want, logs := range map[string][]firn.MetadataLog{
		"run the same command with --execute": nil, "add its directory to --dirs": {{Node: 5}},
	} {
		result := recoverResult{RecoverReport: firn.RecoverReport{Logs: logs}, namesLost: true}
		if got := result.advice(); !strings.Contains(got, want) || strings.Contains(got, "--lost") {
			t.Errorf("the advice is %q, want %q and no --lost", got, want)
		}
	}
}
