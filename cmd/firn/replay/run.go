package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/scan"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// job holds the state of one run of `firn replay`.
type job struct {
	*request
	brokers   *cli.BrokerFlag   // the target cluster's brokers
	registry  *cli.RegistryFlag // the target cluster's schema registry
	configs   map[string]string
	criteria  selector.Criteria // as the flags give them; a plan may have another window
	windowErr error             // why the time window is invalid for a new replay

	ctx      context.Context // ends with the command, or when the source cluster stays unreachable
	routes   []*route        // sorted by source topic
	copier   *schema.Copier  // nil without --copy-schemas
	progress *cli.Progress
	outcome  replayed
	began    time.Time
	follower *follower // nil without --pace-group
	sender   *sender   // nil until the first run or resume is ready to send

	decode    func(topic string, frame schema.Frame) (schema.Decoded, error)
	tester    *selector.Selector // looks up indexes, and tests --where on all topics
	unmatched where.Tally
	doubts    selector.Notes
}

func (j *job) run(topics ...string) (_ *replayed, err error) {
	j.outcome = replayed{DryRun: j.dryRun, Notes: []string{}}
	defer j.closeSources()
	if err = j.openSources(topics); err != nil {
		return nil, err
	}
	if err = j.prepareSelection(); err == nil && j.paceGroup != "" {
		if j.follower, err = j.follow(); err == nil {
			defer j.follower.client.Close()
		}
	}
	if err == nil {
		err = j.openCopier()
	}
	if err == nil {
		err = each(j.routes, (*route).findTarget)
	}
	if err != nil {
		return nil, err
	}
	j.restartProgress()
	defer func() {
		j.progress.End()
		j.outcome.Seconds = time.Since(j.began).Seconds()
	}()
	if !j.dryRun {
		return j.replay()
	}
	if err = each(j.routes, (*route).begin); err == nil {
		err = j.testWhere()
	}
	if err == nil {
		_, err = j.findScratch()
	}
	if err == nil {
		j.noteRisks()
		err = j.preview(j.routes)
	}
	if err != nil {
		return nil, err
	}
	j.notePendingSchemas()
	return j.summarize(), nil
}

// replay starts a new replay, or resumes the one whose progress is stored in the target cluster.
func (j *job) replay() (*replayed, error) {
	var sources []string
	for _, r := range j.routes {
		sources = append(sources, r.source.Topic)
	}
	var streams []importer.Stream
	for _, r := range j.routes {
		name := nameOf(j.cmd.Flags(), sources, r.source.Topic, r.source.TopicID, r.target.ID)
		streams = append(streams, importer.Stream{Target: r.target, Name: name, Source: r.source.TopicID.String()})
	}
	err := importer.Write(j.cmd.Context(), streams, j.say, j.attempt)
	if j.sender == nil && err != nil {
		return nil, err
	}
	lacks := ""
	for _, r := range j.routes {
		for _, text := range r.committed.disorder.notes(j.lead) {
			r.note(text)
		}
		lacks = joinGaps(lacks, r.lacks())
	}
	if err != nil {
		j.note("the replay is not finished: the same command continues it")
	} else if lacks != "" {
		err = cli.Partial(errors.New(lacks))
	}
	return j.summarize(), err
}

// attempt finishes the stored plans, and then those of this run's window.
func (j *job) attempt(writer *importer.Writer) (err error) {
	for i, r := range j.routes {
		r.position = writer.Positions[i]
	}
	if j.sender == nil {
		err = j.start()
	} else {
		err = each(j.routes, (*route).recover)
	}
	if err == nil && !j.summarize().Done {
		err = j.sender.send(writer)
	}
	owing := j.routesWith((*route).owesWindow)
	if err != nil || len(owing) == 0 {
		return err
	}
	if err = each(owing, (*route).advance); err == nil {
		err = j.startSender(owing)
	}
	if err != nil {
		return err
	}
	return j.sender.send(writer)
}

// start makes or loads the plans, and sets j.sender unless the replay is done.
func (j *job) start() error {
	planned := j.routesWith(func(r *route) bool { return r.position.State == "" })
	err := each(j.routes, (*route).start)
	if err == nil && len(planned) == len(j.routes) {
		err = j.testWhere()
	}
	if err != nil || j.summarize().Done {
		return err
	}
	return j.startSender(planned)
}

// startSender sets j.sender. planned are the routes whose plans are new.
func (j *job) startSender(planned []*route) error {
	scratch, err := j.findScratch()
	doubtful := j.routesWith(func(r *route) bool { return slices.Contains(planned, r) && r.needsPreview() })
	if err == nil && len(doubtful) > 0 {
		err = j.preview(doubtful)
		j.unmatched.Take() // these records are read again
	}
	if err != nil {
		return err
	}
	for _, r := range j.routesWith(func(r *route) bool { return !r.result.Done }) {
		ordered := r.plan.InOrder || slices.Contains(planned, r) || r.result.Earlier == 0 || r.position.Lost
		r.plan.InOrder = scratch != nil && ordered
		if scratch != nil && !ordered {
			r.note("an earlier run did not order its records by time, so a job with windows may drop many of the rest as " +
				"late: to rebuild its results, replay into a new topic")
		}
	}
	j.noteRisks()
	j.restartProgress()
	j.sender = j.newSender(scratch)
	return nil
}

const needsScratch = "ordering records by time needs scratch space: %w"

// findScratch returns the space for a merge, or nil if the replay does not merge.
func (j *job) findScratch() (*scan.Scratch, error) {
	required, partitions := j.inOrder || j.paced(), 0
	for _, r := range j.routes {
		partitions += len(r.plan.pending())
	}
	if !j.merges() || partitions == 0 || partitions == 1 && !required {
		return nil, nil
	}
	found, warning, err := scan.FindScratch(j.scratchDir, partitions)
	switch {
	case err != nil && required:
		return nil, fmt.Errorf(needsScratch, err)
	case err != nil:
		j.note("the records are not ordered by time, so a job with windows may drop many as late: " + err.Error())
	case warning != "":
		j.note(warning)
	}
	return found, nil
}

// checkScratchDir fails if the replay requires scratch space, and cannot have any. Unlike findScratch, it needs no
// plan.
func (j *job) checkScratchDir() error {
	if !j.inOrder && !j.paced() {
		return nil
	}
	if _, _, err := scan.FindScratch(j.scratchDir, 1); err != nil {
		return fmt.Errorf(needsScratch, err)
	}
	return nil
}

// note prints a warning, and adds it to the result.
func (j *job) note(text string) {
	j.outcome.Notes = append(j.outcome.Notes, text)
	j.say(text)
}

// say prints a message about the progress.
func (j *job) say(text string) {
	j.progress.End()
	fmt.Fprintf(j.cmd.ErrOrStderr(), "firn: %s\n", cli.PrintableLines(text))
}

// noteRisks warns, before the first record is sent, of what may surprise the user.
func (j *job) noteRisks() {
	for _, r := range j.routes {
		for _, text := range r.expiryNotes {
			r.note(text)
		}
		if warning := r.source.CompactionWarning(r.plan.Window); warning != "" {
			j.note(warning)
		}
	}
	if j.follower == nil {
		return
	}
	if state, active := j.follower.state(); !active {
		j.say(fmt.Sprintf("group %s %s: the replay waits until it reads topic %s from the beginning", j.paceGroup, state,
			strings.Join(j.targets(), " and topic ")))
	}
}

func (j *job) restartProgress() {
	j.progress.End()
	if !j.noProgress {
		j.progress = cli.NewProgress(j.cmd.ErrOrStderr(), time.Now())
	}
}

func (j *job) showProgress(verb string, count, bytes int64, left func() time.Duration) {
	const width = 20
	j.progress.Tick(time.Now(), func(elapsed time.Duration) string {
		done := j.fraction()
		line := fmt.Sprintf("[%-*s] %3.0f%%  %s %s, %s", width, strings.Repeat("=", int(done*width)), 100*done,
			human.Count(int(count), "record"), verb, cli.PerSecond(bytes, elapsed))
		if left := left(); left >= time.Second {
			line += ", " + roughly(left) + " left"
		}
		return line
	})
}
