package txn

import (
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

func TestWhichTransactionsAreOrphans(t *testing.T) {
	here, elsewhere := partitions(t, []string{"t-0"}), partitions(t, []string{"t-1"})
	open, next, later := Producer{ID: 7, Epoch: 3}, Producer{ID: 7, Epoch: 4}, Producer{ID: 7, Epoch: 5}
	for _, tc := range []struct {
		name  string
		known Transaction
		want  string
	}{
		{"nobody knows the producer", Transaction{}, "abort"},
		{"it goes on", Transaction{Producer: open, State: Ongoing, Partitions: here}, "wait"},
		{"it goes on without the partition", Transaction{Producer: open, State: Ongoing, Partitions: elsewhere}, "abort"},
		{"markers are being written", Transaction{Producer: next, State: PrepareCommit, Partitions: elsewhere}, "wait"},
		{"it was committed", Transaction{Producer: next, State: CompleteCommit, Version: 2}, "commit"},
		{"it was aborted", Transaction{Producer: next, State: CompleteAbort, Version: 2}, "abort"},
		{"the one before was committed", Transaction{Producer: open, State: CompleteCommit, Version: 2}, "abort"},
		{"a later one was committed", Transaction{Producer: later, State: CompleteCommit, Version: 2}, "abort"},
		{"one of the next producer was committed", Transaction{Producer: next, State: CompleteCommit}, "abort"},
	} {
		got := "wait"
		if end, orphan := (Findings{tc.known.ID: tc.known}).Orphan(open, here[0]); orphan {
			got = map[record.ControlType]string{record.Abort: "abort", record.Commit: "commit"}[end]
		}
		if got != tc.want {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestOnlyThePresentCoordinatorAnswersAnInquiry(t *testing.T) {
	inBubble(t, func(t *testing.T, b *broker) {
		producer := b.begin("a")
		b.begin("another")
		wantError(t, b.join("a", producer), kafka.None)
		for _, journals := range []Journals{{0: 0}, {0: 2}, {0: 1, 1: 1}} {
			_, err := b.Inquire(t.Context(), journals, []int64{producer.ID}, kafka.TopicPartition{})
			wantError(t, err, kafka.NotCoordinator)
		}
		records, err := b.Inquire(t.Context(), Journals{0: 1}, []int64{producer.ID}, kafka.TopicPartition{})
		wantError(t, err, kafka.None)
		findings := Findings{}
		wantError(t, findings.Add(records), kafka.None)
		if len(findings) != 1 || findings[producer.ID].State != Ongoing {
			t.Errorf("found are %+v", findings)
		}
	})
}

func TestWhichTransactionsOfADeletedPartitionAreCommitted(t *testing.T) {
	here, elsewhere := partitions(t, []string{"t-0"}), partitions(t, []string{"t-1"})
	open, next, later := Producer{ID: 7, Epoch: 3}, Producer{ID: 7, Epoch: 4}, Producer{ID: 7, Epoch: 5}
	for i, tc := range []struct {
		known        Transaction
		byName, want bool
	}{
		{Transaction{}, true, false},
		{Transaction{Producer: open, State: Ongoing, Partitions: here}, true, false},
		{Transaction{Producer: next, State: PrepareCommit, Version: 2}, false, true},
		{Transaction{Producer: next, State: CompleteCommit, Version: 2}, false, true},
		{Transaction{Producer: next, State: PrepareAbort, Version: 2, Partitions: here}, true, false},
		{Transaction{Producer: later, State: PrepareCommit, Version: 2, Partitions: here}, true, false},
		{Transaction{Producer: open, State: PrepareCommit, Partitions: here}, true, true},
		{Transaction{Producer: open, State: PrepareCommit, Partitions: here}, false, false},
		{Transaction{Producer: open, State: PrepareCommit, Partitions: elsewhere}, true, false},
		{Transaction{Producer: next, State: PrepareCommit, Partitions: here}, true, false},
		{Transaction{Producer: open, State: CompleteCommit}, true, false},
	} {
		if got := (Findings{tc.known.ID: tc.known}).Committed(open, here[0], tc.byName); got != tc.want {
			t.Errorf("case %d: %v, want %v", i, got, tc.want)
		}
	}
}
