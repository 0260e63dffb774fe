package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

func TestTheLogKnowsWhatItsEntriesWeigh(t *testing.T) {
	fs := vfs.NewMem()
	db := openDB(t, fs)
	log := openLog(t, db)
	const size = 10_000
	write := func(from, to uint64) {
		for index := from; index <= to; index++ {
			if err := log.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, size)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	near := func(what string, got, want, tolerance uint64) {
		t.Helper()
		if got+tolerance < want || got > want+tolerance {
			t.Errorf("%s: %d instead of about %d", what, got, want)
		}
	}
	write(1, 1000)
	near("all", log.Weight(0), 1000*(size+EntryWeight), 2*(size+EntryWeight))
	near("the second half", log.Weight(500), 500*(size+EntryWeight), 2*(size+EntryWeight))
	near("nothing", log.Weight(1000), 0, 0)
	near("entries of a megabyte", log.Newest(1<<20), 100, 15)
	if err := log.DeleteRange(1, 900); err != nil {
		t.Fatal(err)
	}
	if marks := len(log.weights.marks); marks > 102 {
		t.Errorf("%d marks are left for 100 entries", marks)
	}
	near("after the beginning was cut", log.Weight(900), 100*(size+EntryWeight), 2*(size+EntryWeight))
	closeDB(t, db)

	db = openDB(t, fs)
	defer closeDB(t, db)
	log = openLog(t, db)
	near("entries that nobody has weighed", log.Weight(900), 100*guessedWeight, 0)
	near("entries of so much", log.Newest(50*guessedWeight), 50, 0)
	write(1001, 1100)
	near("old and new ones", log.Weight(900), 100*guessedWeight+100*(size+EntryWeight), 2*(size+EntryWeight))
	near("entries of half a megabyte", log.Newest(1<<19), 50, 15)
}

func TestALongLogIsWeighedWithFewMarks(t *testing.T) {
	var w weights
	for index := uint64(1); index <= 1_000_000; index++ {
		w.add(index, 100)
	}
	log := &Log{first: 1, last: 1_000_000, weights: w}
	if len(w.marks) > maxMarks {
		t.Errorf("%d marks", len(w.marks))
	}
	const each = 100 + EntryWeight
	if got := log.Weight(500_000); got < 499_000*each || got > 501_000*each {
		t.Errorf("half of the entries weigh %d", got)
	}
	if got := log.Newest(100_000 * each); got < 100_000 || got > 101_000 {
		t.Errorf("%d entries weigh as much as 100,000", got)
	}
}
