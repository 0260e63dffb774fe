package importer

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// probedFiles is the number of inputs up to which all their possible positions are read, and not only those that the
// listing of groups has. See probedPages.
const probedFiles = 1000

// findSingles returns the version 1 positions of the inputs, one for each file.
// The name of such a position covers the content and any fields taken from the path, such as day=1. If an earlier run
// imported the content without those fields, the first file with that content has that run's position.
func (j *job) findSingles(p *producer, listed []string) (map[*input]*ledger, error) {
	// A run that was killed in its first transaction has no position, but it blocks consumers until it is fenced.
	// Brokers before Kafka 3.0 cannot list transactions, and then abort it after its timeout.
	var open kadm.ListedTransactions
	_ = p.wait("list transactions", func() (err error) {
		open, err = p.client.Admin.ListTransactions(p.client.Ctx, nil, []string{"Ongoing", "PrepareCommit"})
		return err
	})
	var groups []string
	for _, in := range j.inputs {
		for _, name := range in.oldGroups() {
			_, begun := open[name]
			if _, exists := slices.BinarySearch(listed, name); exists || begun || len(j.inputs) <= probedFiles {
				groups = append(groups, name)
			}
		}
	}
	slices.Sort(groups)
	ledgers, err := p.readLedgers(p.client.Ctx, slices.Compact(groups), singleVersion)
	free := map[string]*ledger{}
	for _, l := range ledgers {
		if _, begun := open[l.group]; l.found || begun {
			free[l.group] = l
		}
	}
	singles := map[*input]*ledger{}
	for _, in := range j.inputs {
		names := in.oldGroups()
		if at := slices.IndexFunc(names, func(name string) bool { return free[name] != nil }); at >= 0 {
			singles[in] = free[names[at]]
			if at > 0 {
				j.noteWithoutFields(in)
			}
			delete(free, names[at])
		}
	}
	return singles, err
}

// oldGroups returns the groups that may have the input's version 1 position, in the order of preference.
func (in *input) oldGroups() []string {
	switch {
	case in.oldName == "":
		return nil
	case len(in.constants) == 0:
		return []string{namePrefix + in.oldName}
	}
	return []string{namePrefix + hex.EncodeToString(withConstants(in.oldName, in.constants)), namePrefix + in.oldName}
}

func (j *job) noteWithoutFields(in *input) {
	j.noteOnce(in.name + ": an earlier run has sent rows of this content without the fields of its directories")
}

// placeSingle gives the input a page that stands for its position in a ledger of its own.
func (in *input) placeSingle(l ledger) {
	at := l.committed
	in.entry = &entry{fingerprint: in.fingerprint, user: in, progress: progress{
		row: at.row, records: at.Records, rejected: at.Rejected, rejectedBytes: at.RejectedBytes, done: at.Done,
	}}
	in.page = &page{ledger: &l, entries: []*entry{in.entry}, single: true}
}

// finishSingle imports the rest of a file under its version 1 position and that position's transactional id, which
// fences the run that began it.
func (j *job) finishSingle(ctx context.Context, in *input) error {
	p, err := j.connect(ctx, in.page.group)
	if err != nil {
		return err
	}
	defer p.close()
	l, err := p.readStable(in.page.group)
	if err != nil {
		return err
	}
	in.placeSingle(*l)
	if err := j.checkLosses(p, []*page{in.page}); err != nil {
		return err
	}
	in.begin()
	if in.start.done {
		return nil
	}
	return j.send(ctx, p, []*input{in})
}
