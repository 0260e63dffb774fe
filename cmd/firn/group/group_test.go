package group

import (
	"bytes"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// committedAt are committed offsets in topic t, by partition.
func committedAt(offsets map[int32]int64) kadm.OffsetResponses {
	var committed kadm.OffsetResponses
	for partition, offset := range offsets {
		committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: partition, At: offset, LeaderEpoch: -1}})
	}
	return committed
}

// listedAt are answers to ListOffsets in topic t, by partition.
func listedAt(offsets ...int64) kadm.ListedOffsets {
	listed := kadm.ListedOffsets{"t": {}}
	for partition, offset := range offsets {
		listed["t"][int32(partition)] = kadm.ListedOffset{Topic: "t", Partition: int32(partition), Offset: offset}
	}
	return listed
}

// TestTheLagOfAGroup: the end is the next offset, so who has committed it lags by nothing; without a commit there is
// no lag; what retention took does not count, and no lag is below zero.
func TestTheLagOfAGroup(t *testing.T) {
	committed := committedAt(map[int32]int64{0: 10, 1: 4, 3: 100, 4: 12, 5: 1})
	owners := map[string]map[int32]string{"t": {0: "m", 2: "m"}}
	offsets := cli.TopicOffsets{Start: cli.ListedOffsets(listedAt(0, 0, 0, 1000, 0)), End: cli.ListedOffsets(listedAt(10, 10, 10, 1000, 10))}
	var got groupDescription
	got.Partitions = groupPartitions(committed, owners, offsets)
	var text bytes.Buffer
	if err := got.writePartitions(&text); err != nil {
		t.Fatal(err)
	}
	want := "TOPIC  PARTITION  COMMITTED  START  END   LAG  MEMBER  NOTE\n" +
		"t      0          10         0      10    0    m       \n" +
		"t      1          4          0      10    6    -       \n" +
		"t      2          -          0      10    -    m       \n" +
		"t      3          100        1000   1000  0    -       \n" +
		"t      4          12         0      10    0    -       " +
		"beyond the end: consumers will start according to auto.offset.reset\n" +
		"t      5          1          -      -     -    -       \n"
	if diff := cmp.Diff(want, text.String()); diff != "" {
		t.Error(diff)
	}
	for i, p := range got.Partitions {
		if p.BeyondEnd != (i == 4) {
			t.Errorf("partition %d is beyond its end: %v", i, p.BeyondEnd)
		}
	}
}

func TestATotalLagThatLeavesOutRecordsIsALowerBound(t *testing.T) {
	for end, want := range map[int64]string{3: "lag 6\n", 4: "lag 6 or more\n"} {
		g := groupDescription{Lag: 6, Partitions: []groupPartition{{Lag: new(int64(6))}, {Start: new(int64(3)), End: &end}}}
		var text bytes.Buffer
		if err := g.WriteText(&text); err != nil || !bytes.Contains(text.Bytes(), []byte(want)) {
			t.Errorf("%s, %v: want %s", &text, err, want)
		}
	}
}

func seekOf(t *testing.T, flag, value string, args ...string) *seekRequest {
	t.Helper()
	s := &seekRequest{}
	switch flag {
	case "to":
		s.to = value
	case "to-group":
		s.toGroup = value
	case "shift":
		s.shift = map[string]int64{"3": 3, "-3": -3, "far": 1 << 62, "back": -1 << 62}[value]
	}
	if err := s.check(append([]string{"g"}, args...), func(name string) bool { return name == flag }); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestGroupSeek: beyond the newest record's time there is the end, not −1, and the lag from there is 0.
//
// Seeking to a future time goes to the log end.
func TestGroupSeek(t *testing.T) {
	committed := committedAt(map[int32]int64{0: 4, 1: 4})
	bounds := records.ListedBounds{LogStart: listedAt(0, 3), End: listedAt(10, 8), FromTime: listedAt(10, 8)}
	for _, test := range []struct{ flag, value, want string }{
		{"to", "start", "0 lag 10, 3 lag 5"}, {"to", "end", "10 lag 0, 8 lag 0"}, {"to", "5", "5 lag 5, 5 lag 3"},
		{"to", "+1", "1 lag 9, 4 lag 4"}, {"to", "-2", "8 lag 2, 6 lag 2"}, {"to", "@2300-01-01", "10 lag 0, 8 lag 0"},
		{"to", "9", "9 lag 1, 8 lag 0: offset 9 does not exist yet: the log ends at 8"},
		{"shift", "3", "7 lag 3, 7 lag 1"}, {"shift", "-3", "1 lag 9, 3 lag 5: offset 1 has been deleted: reading from " +
			"the log start offset 3"},
		{"shift", "back", "0 lag 10, 3 lag 5: offset 0 has been deleted: reading from the log start offset 3"},
		{"shift", "far", "10 lag 0: offset 4611686018427387908 does not exist yet: the log ends at 10, " +
			"8 lag 0: offset 4611686018427387908 does not exist yet: the log ends at 8"},
		{"to-group", "other", "4 lag 6, 4 lag 4"},
	} {
		s := seekOf(t, test.flag, test.value)
		plan, err := s.plan(t.Context(), map[string][]int32{"t": {1, 0}}, nil, committed, bounds)
		if err != nil {
			t.Fatal(err)
		}
		var parts []string
		for _, move := range plan.Partitions {
			part := cli.Decimal(move.Offset) + " lag " + cli.Decimal(move.Lag)
			if move.Note != "" {
				part += ": " + move.Note
			}
			parts = append(parts, part)
		}
		if got := strings.Join(parts, ", "); got != test.want {
			t.Errorf("--%s %s: %s, want %s", test.flag, test.value, got, test.want)
		}
	}
	_, err := seekOf(t, "shift", "3").plan(t.Context(), map[string][]int32{"t": {2}}, nil, committed,
		records.ListedBounds{LogStart: listedAt(0, 0, 0), End: listedAt(1, 1, 1)})
	if err == nil || !strings.Contains(err.Error(), "no committed offset in t partition 2") {
		t.Errorf("a shift from nowhere: error %v", err)
	}
}

// TestGroupSeekThatPartlyFails: each partition says what became of it, a line each, and the status is not 0.
//
// Resetting an active group is rejected, and a partial reset names the affected partitions.
func TestGroupSeekThatPartlyFails(t *testing.T) {
	bounds := records.ListedBounds{LogStart: listedAt(0, 0, 0), End: listedAt(9, 9, 9)}
	targets := map[string][]int32{"t": {0, 1, 2}}
	plan, err := seekOf(t, "to", "start").plan(t.Context(), targets, committedAt(map[int32]int64{1: 5}), nil, bounds)
	if err != nil {
		t.Fatal(err)
	}
	plan.Executed = true
	answers := committedAt(map[int32]int64{0: 0})
	answers.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: "t", Partition: 1}, Err: kerr.UnknownMemberID})
	err = plan.settle(answers)
	if cli.ExitStatus(err) != cli.ExitPartial || !strings.Contains(err.Error(), "2 of 3 partitions failed") {
		t.Errorf("error %v", err)
	}
	var text bytes.Buffer
	if err := plan.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(text.String()), "\n")
	for i, want := range []string{"TOPIC PARTITION COMMITTED TO LAG STATUS", "t 0 - 0 9 moved",
		"t 1 5 0 9 failed: members have joined the group, stop them first: UNKNOWN_MEMBER_ID", "t 2 - 0 9 failed: the broker's response"} {
		if got := strings.Join(strings.Fields(lines[i]), " "); !strings.HasPrefix(got, want) {
			t.Errorf("line %d is %q, want %q", i, got, want)
		}
	}
}

func TestAPlanSaysThatNothingWasChanged(t *testing.T) {
	plan := &seekPlan{Group: "g", Partitions: []seekPartition{}}
	var text bytes.Buffer
	if err := plan.WriteText(&text); err != nil || !strings.Contains(text.String(), "use --execute to commit these offsets") {
		t.Errorf("error %v, printed %q", err, text.String())
	}
}
