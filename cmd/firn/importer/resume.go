package importer

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// doubtfulCommit is a commit that has failed, but may have taken effect.
type doubtfulCommit struct {
	last     *input   // the last input in the transaction
	at       progress // of that input
	bytes    int64
	lastTime time.Time
}

// sendThroughOutages sends the inputs with p, which it closes. After an outage it claims the unfinished ones again, and
// continues from their stored progress. A stream has none, so a run with one is not retried.
func (j *job) sendThroughOutages(ctx context.Context, p *producer) error {
	if j.dryRun {
		return j.sendAll(ctx, nil)
	}
	attempt := func() (err error) {
		if j.recovery.retrying {
			if p, err = j.reclaim(ctx); err != nil {
				return err
			}
		}
		defer p.close()
		return j.sendAll(ctx, p)
	}
	if slices.ContainsFunc(j.inputs, func(in *input) bool { return in.stream != nil }) {
		j.recovery.retrying = false
		return attempt()
	}
	return j.retryOutages(ctx, j.note, attempt)
}

// reclaim claims the unfinished inputs again. It leaves the others out, because another run may use their pages by now.
func (j *job) reclaim(ctx context.Context) (p *producer, err error) {
	reader, err := j.connect(ctx, "")
	if err != nil {
		return nil, err
	}
	defer reader.close()
	all := j.inputs
	defer func() { j.inputs, j.resuming = all, false }()
	j.inputs, j.resuming = nil, true
	var known []progress
	for _, in := range all {
		in.close()
		if in.firstStart == nil {
			in.firstStart = new(in.start.records)
		}
		in.start = in.committed
		if in.twin == nil && !in.committed.done {
			j.inputs, known = append(j.inputs, in), append(known, in.committed)
		}
	}
	if p, err = j.claim(ctx, reader); err == nil {
		err = j.checkKept(known, p)
	}
	if err != nil {
		for i, in := range j.inputs { // the claim may have seen the progress of a run that has taken over
			in.committed = known[i]
		}
	}
	return p, err
}

// checkKept fails, and closes p, if the stored progress of an input is less than this run has committed.
func (j *job) checkKept(known []progress, p *producer) error {
	for i, in := range j.inputs {
		if in.start.records < known[i].records && !in.page.single {
			p.close()
			return fmt.Errorf("%s: the cluster has lost records or the position that this run has committed, as in a "+
				"restore or an unclean election; the same command sends those rows again", in.name)
		}
	}
	return nil
}

// settleDoubt counts a failed commit if the stored progress shows that it has taken effect.
func (j *job) settleDoubt() {
	if d := j.doubt; d != nil {
		if at := d.last.committed; at.row == d.at.row && at.records == d.at.records && at.done == d.at.done {
			j.sent.bytes, j.sent.lastTime = j.sent.bytes+d.bytes, d.lastTime
		}
	}
	j.doubt = nil
}
