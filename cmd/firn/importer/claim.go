package importer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/table/archive"
)

const (
	// claimAttempts limits how often a run starts again because other runs start at the same time. The longest pause
	// doubles up to maxClaimSpread times the duration of an attempt, which lets dozens of runs start together.
	claimAttempts  = 30
	maxClaimSpread = 64
	// separatePages is the number of its last pages that a run never joins with others. A restore loses the newest
	// records, and only a page that is lost as a whole can be sent again without duplicates.
	separatePages = 4
)

// nameRun returns the run's transactional id. The same command gets the same id, unless it reads a stream.
func (j *job) nameRun() string {
	var lines []string
	for _, arg := range j.arguments {
		if path, err := filepath.Abs(arg); err == nil && !archive.IsURL(arg) {
			arg = path
		}
		lines = append(lines, arg)
	}
	if slices.ContainsFunc(j.inputs, func(in *input) bool { return in.stream != nil }) {
		lines = append(lines, rand.Text())
	}
	return fmt.Sprintf("%s-run-%x", j.scope(), hashOf(lines...)[:8])
}

// claim connects the run's producer, and makes the run the only one that may import its files. It enters them in pages
// that name the run as their owner, after fencing the owners of all pages that it uses. It does that in a transaction
// whose id all runs with this topic and --id share, so that of two runs that start at once, one has to start again and
// sees the other's pages. reader is a client without a transactional id.
func (j *job) claim(ctx context.Context, reader *producer) (*producer, error) {
	random := mathrand.New(mathrand.NewPCG(uint64(time.Now().UnixNano()), 0))
	for attempt, spread := 1, 2; ; attempt, spread = attempt+1, min(2*spread, maxClaimSpread) {
		began := time.Now()
		p, err := j.claimOnce(ctx, reader)
		overtaken := errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) ||
			errors.Is(err, kerr.InvalidTxnState)
		if !overtaken || attempt == claimAttempts {
			return p, err
		}
		took := min(max(time.Since(began), firstPause), transactionInterval)
		if err := retry.Sleep(ctx, time.Duration(random.Int64N(int64(spread)*int64(took)))); err != nil {
			return nil, err
		}
	}
}

func (j *job) claimOnce(ctx context.Context, reader *producer) (_ *producer, err error) {
	lock, err := reader.fence(j.scope())
	if err != nil {
		return nil, err
	}
	p, err := j.connect(ctx, j.runName)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	pages, used, err := j.fenceOwners(ctx, p)
	if err == nil && !j.resuming {
		err = j.settleMapping(pages)
	}
	if err != nil {
		return nil, err
	}
	if err := j.settleProgress(p, pages, used); err != nil {
		return nil, err
	}
	written := j.arrange(pages, used)
	joined, err := j.joinIdle(p, pages, written)
	if err != nil {
		return nil, err
	}
	var ledgers []*ledger
	for _, g := range slices.Concat(written, joined) {
		// An unfinished position of one file is renewed when that file is continued.
		if !g.single || g.entries[0].done {
			g.mapping = j.stored
			g.nextMarks, ledgers = g.marks, append(ledgers, g.prepare(j.runName))
		}
	}
	if len(ledgers) == 0 {
		return p, nil
	}
	if err := p.writePositions(lock, ledgers); err != nil {
		return nil, err
	}
	// The second request waits until the pages can be read. It fails if another run has started since, which is harmless.
	commit := func() error { return p.end(p.client.Ctx, lock, kgo.TryCommit) }
	if err := p.ask("commit", commit); err != nil {
		return nil, err
	}
	_ = p.ask("commit", commit)
	return p, nil
}

// fenceOwners reads all pages, and fences the other runs that own one that this run uses.
func (j *job) fenceOwners(ctx context.Context, p *producer) (pages, used []*page, err error) {
	listed, err := p.listGroups()
	if err != nil {
		return nil, nil, err
	}
	for fenced := map[string]bool{"": true, j.runName: true}; ; {
		if pages, err = p.readPages(j.scope(), listed); err != nil {
			return nil, nil, err
		}
		if used, err = j.match(ctx, pages); err != nil {
			return nil, nil, err
		}
		before := len(fenced)
		for _, g := range used {
			if owner := g.committed.Owner; !fenced[owner] && strings.HasPrefix(owner, namePrefix) {
				if j.resuming {
					return nil, nil, takenOver(j.runName)
				}
				if _, err := p.fence(owner); err != nil {
					return nil, nil, err
				}
				fenced[owner] = true
			}
		}
		if len(fenced) == before {
			return pages, used, nil
		}
	}
}

// settleProgress decides where each input starts. It only reads.
func (j *job) settleProgress(p *producer, pages, used []*page) error {
	j.counted = nil
	for _, g := range slices.Concat(pages, used) {
		j.counted = append(j.counted, g.marks)
	}
	if err := j.checkLosses(p, withUsers(used)); err != nil {
		return err
	}
	j.sinkOrder = storedOrder(pages)
	if !j.resuming {
		j.noteUnmatched(pages)
	}
	return j.settleChanged()
}

// arrange gives the new inputs their entries, and returns the pages to write: those that have changed, and the other
// used ones, because Apache Kafka lets offsets expire unless they are committed again.
func (j *job) arrange(pages, used []*page) []*page {
	for _, g := range used {
		g.entries = slices.DeleteFunc(g.entries, func(e *entry) bool {
			return e.user == nil && (e.replaced || !e.done && e.records == 0)
		})
		for _, in := range g.users() {
			in.entry.path = in.path // the file may have moved
		}
		if j.found != plainLayout {
			g.layout = j.found
		}
	}
	joinPages(j.joinable(withUsers(used)))
	written, next := slices.Clone(used), 0
	var last *page
	var bytes int64
	for _, in := range j.inputs {
		if in.entry != nil || in.twin != nil || in.stream != nil {
			continue
		}
		if last == nil || len(last.entries) == pageFiles || bytes >= pageBytes {
			for next < len(pages) && len(pages[next].entries) > 0 {
				next++
			}
			last = (&page{ledger: &ledger{group: pageGroup(j.scope(), next)}})
			if next < len(pages) {
				last = pages[next]
			}
			if !slices.Contains(used, last) {
				written = append(written, last)
			}
			last.layout, last.marks, next, bytes = j.found, nil, next+1, 0
		}
		e := &entry{fingerprint: in.fingerprint}
		in.page, in.entry, e.user = last, e, in
		last.entries, bytes = append(last.entries, e), bytes+in.size()
	}
	return written
}

// joinable returns the pages that may be joined. After an outage there are none, because the finished inputs would
// have to follow their entries.
func (j *job) joinable(used []*page) []*page {
	if j.resuming {
		return nil
	}
	return used[:max(len(used)-separatePages, 0)]
}

// joinPages moves the entries of finished pages into the page before them as far as they fit, so that a job that adds
// one file in each run does not keep one group for each.
func joinPages(pages []*page) {
	var into *page
	for _, g := range pages {
		switch {
		case g.single || slices.ContainsFunc(g.entries, func(e *entry) bool { return !e.done }):
		case into == nil || len(into.entries)+len(g.entries) > pageFiles || into.layout != g.layout:
			into = g
		default:
			for _, in := range g.users() {
				in.page = into
			}
			into.entries, into.marks = append(into.entries, g.entries...), marks{}.join(into.marks).join(g.marks)
			g.entries, g.marks = nil, nil
		}
	}
}
