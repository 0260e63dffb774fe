package node

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn"
)

func TestRecoverSaysWhatToDoNext(t *testing.T) {
	standing := firn.RecoverReport{
		Node: 3, Cluster: "abc", Position: "7:1042",
		Voters: []firn.VoterState{
			{Node: 1, Address: "n1:9093", Reason: "connection refused"}, {Node: 2, Reason: "the address of node 2 is unknown"},
			{Node: 3, Address: "n3:9093", Reason: "it is this node, which is stopped"},
		},
	}
	const voters = `Node 3 of cluster abc: its metadata log goes up to 7:1042.

VOTER  ADDRESS  STATE
1      n1:9093  connection refused
2      -        the address of node 2 is unknown
3      n3:9093  it is this node, which is stopped
`
	const unknown = `
What the lost nodes have done after 7:1042 is not known: changes of topics, settings and rights,
and records that they have acknowledged without the nodes that are left, unless the object store has them.
`
	refused, executed, unsure := standing, standing, standing
	unsure.Longest, unsure.Logs = 3, []firn.MetadataLog{
		{Node: 4, Source: "/mnt/four", Position: "7:1040"}, {Node: 5, Reason: "it is not responding"},
	}
	refused.Refused = "another node's log ends at 8:1"
	executed.Executed, executed.Found = true, []firn.FoundHistory{{Topic: "events", Partition: 4, Before: 900, End: 990}}
	executed.Moved = []firn.MovedPartition{
		{Topic: "events", Partition: 1, Broker: 3, Tiered: true}, {Topic: "local", Partition: 12, Broker: 4},
	}
	executed.Behind = []firn.BehindPartition{{Topic: "events", Partition: 2, Brokers: []int32{3, 4}, Tiered: true}}
	for _, test := range []struct {
		report firn.RecoverReport
		want   string
	}{
		{standing, voters + unknown + `
Nothing was changed. If most of these voters can still be started, start them: the cluster goes on.
If they are lost for good, run the command again with --lost, which names the lost nodes, and
--execute: no node that is left has a longer log.
`},
		{unsure, voters + `
Of the metadata logs that are known, node 3 has the longest:
NODE  SOURCE     POSITION
3     this node  7:1042
4     /mnt/four  7:1040
5     -          not known: it is not responding
` + unknown + `
Nothing was changed. If most of these voters can still be started, start them: the cluster goes on.
If they are lost for good, name them with --lost. A node whose log is not known may have a longer one:
stop it and add its directory to --dirs, or run the command there and add its position to --others.
Then run the command again with --execute.
`},
		{refused, voters + `
Do not recover this node: another node's log ends at 8:1.
`},
		{executed, voters + `
The object store has another history than the log says:
TOPIC   PARTITION  END IN THE LOG  END IN THE STORE
events  4          900             990

These partitions were on lost nodes only:
TOPIC   PARTITION  GOES ON AT  WITH
events  1          3           what is in the object store
local   12         4           nothing

These partitions may lack acknowledged records, as no replica that is left was in sync:
TOPIC   PARTITION  GOES ON AT  WITH
events  2          3,4         what is there or in the object store
` + unknown + `
Node 3 is the only voter. Start it, then the other nodes that are left, then new ones.
`},
	} {
		var out bytes.Buffer
		if err := (*recoverResult)(&test.report).WriteText(&out); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(test.want, out.String()); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}
