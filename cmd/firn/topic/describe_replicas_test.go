package topic

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/tagged"
)

func TestFollowersAreShownWithTheirLagAndMoves(t *testing.T) {
	topic := topicDescription{Topic: "t", Replicas: 4, Partitions: []partitionDescription{
		{Partition: 0, Leader: 1, Replicas: []int32{1, 2, 4, 3}, ISR: []int32{1, 2, 3}, End: new(int64(100))},
		{Partition: 1, Leader: 2, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, End: new(int64(7))},
	}}
	replicaFacts{
		ends: map[replicaKey]int64{{"t", 0, 2}: 103, {"t", 0, 3}: 100, {"t", 0, 4}: 40, {"t", 1, 1}: 7},
		moves: kadm.ListPartitionReassignmentsResponses{
			"t": {0: {AddingReplicas: []int32{4}, RemovingReplicas: []int32{3}}},
		},
	}.complete(&topic)
	topic.Notes = append(topic.Notes, topic.syncNotes()...)
	var out strings.Builder
	if err := topic.WriteText(&out, false); err != nil {
		t.Fatal(err)
	}
	got := singleSpaced(out.String())
	for _, want := range []string{
		"of 3 replicas each\nnote: 1 partition being reassigned: `firn reassign status` shows the progress\n\n",
		" END LAG REASSIGNMENT\n", " 100 2:0,4:60,3:0 +4,-3\n", " 7 1:0,3:? -\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

// The high watermark stands still when followers do, so it says nothing about their lag.
func TestLagIsMeasuredAgainstTheLeadersLog(t *testing.T) {
	topic := topicDescription{Topic: "t", Replicas: 3, Partitions: []partitionDescription{
		{Partition: 0, Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, End: new(int64(100))},
		{Partition: 1, Leader: 2, Replicas: []int32{2, 1}, ISR: []int32{2, 1}, End: new(int64(7))}, // its leader does not report its followers
	}}
	replicaFacts{
		ends: map[replicaKey]int64{{"t", 0, 2}: 100, {"t", 1, 1}: 7},
		leaders: leaderFacts{
			logEnds: cli.ListedOffsets{"t": {0: {Offset: 150}, 1: {Offset: 9}}},
			followers: map[replicaKey]tagged.Follower{
				{"t", 0, 2}: {EndOffset: 100, Records: 50, Millis: 15_200},
				{"t", 0, 3}: {EndOffset: 149, Records: 1, Millis: 2},
			},
		},
	}.complete(&topic)
	var out strings.Builder
	if err := topic.WriteText(&out, false); err != nil {
		t.Fatal(err)
	}
	got := singleSpaced(out.String())
	for _, want := range []string{"note: 1 partition with in-sync replicas that lag", " 100 2:50/15s,3:1\n", " 7 1:2\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}
