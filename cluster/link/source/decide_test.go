package source

import (
	"testing"
	"time"
)

func TestACoordinatorsCommitCountsOnlyForTheSameTransaction(t *testing.T) {
	caughtUp := time.UnixMilli(1_000_000)
	before, after := caughtUp.Add(-time.Minute), caughtUp.Add(time.Minute)
	open := OpenTransaction{TopicPartition: partition{Topic: "orders"}, ProducerEpoch: 5, CaughtUp: caughtUp}
	for name, c := range map[string]struct {
		latest           Transaction
		readable, commit bool
	}{
		"started before the copy fell behind": {Transaction{ProducerEpoch: 5, Start: before}, false, true},
		"its end raised the epoch":            {Transaction{ProducerEpoch: 6, Start: before}, false, true},
		"started later":                       {Transaction{ProducerEpoch: 5, Start: after}, false, false},
		"unknown start":                       {Transaction{ProducerEpoch: 5}, false, false},
		"a later epoch":                       {Transaction{ProducerEpoch: 7, Start: before}, false, false},
		"the log has no marker":               {Transaction{ProducerEpoch: 5, Start: after, Partitions: []partition{open.TopicPartition}}, true, true},
		"hanging at the source":               {Transaction{ProducerEpoch: 5, Start: before}, true, false},
	} {
		c.latest.State = "PrepareCommit"
		if got := decide(open, &tail{complete: c.readable}, c.latest, nil); got.Commit != c.commit || got.Known != c.commit {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
