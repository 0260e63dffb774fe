package replay

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/importer"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/where"
)

// job holds the state of one run of `firn replay`.
type job struct {
	*request
	brokers   *cli.BrokerFlag   // the target cluster's brokers
	registry  *cli.RegistryFlag // the target cluster's schema registry
	configs   map[string]string
	filter    selector.Criteria
	window    records.Window  // as the flags give it; a plan may have another
	windowErr error           // why the time window is invalid for a new replay
	round     int             // of the plan that this run has made, or -1
	logStarts map[int32]int64 // of the source, when this run made that plan

	source   *reader.Source
	target   *importer.Target
	byKey    kgo.TopicPartitioner
	schemas  schema.Comparison
	copier   *schema.Copier // nil without --copy-schemas
	plan     plan
	progress *cli.Progress
	result   replayed
	began    time.Time
	follower *follower // nil without --pace-group
	sender   *sender   // nil until the first run or resume is ready to send

	decode    func(topic string, frame schema.Frame) (schema.Decoded, error)
	unmatched where.Tally
	doubts    selector.Notes
	lookedUp  *selector.Selector // knows which fields the index has found

	expiryNotes []string // what delays the expiry of the records in the target
}

// replayed is the result of `firn replay`.
type replayed struct {
	Topic   string `json:"topic"`
	To      string `json:"to"`
	Group   string `json:"group"`   // consumer group that stores the progress; empty in a dry run
	Records int64  `json:"records"` // committed by this run, or counted by a dry run
	Bytes   int64  `json:"bytes"`   // size of the keys, values and headers counted in Records
	Earlier int64  `json:"earlier"` // records that earlier runs have committed
	Missing int64  `json:"missing_offsets"`
	// Records of this run that a merge sent more than --lead before or after their time.
	OutOfOrder int64    `json:"out_of_order"`
	Done       bool     `json:"done"`
	DryRun     bool     `json:"dry_run"`
	Seconds    float64  `json:"seconds"`
	Notes      []string `json:"notes"`
}

func (r *replayed) WriteText(w io.Writer) error {
	what := fmt.Sprintf("%s (%s) from %s to %s", human.Count(int(r.Records), "record"), human.Bytes(r.Bytes), r.Topic,
		r.To)
	text := fmt.Sprintf("replayed %s in %.2f s", what, r.Seconds)
	if r.DryRun {
		text = "would replay " + what
	} else if r.Earlier > 0 {
		text += fmt.Sprintf(", %d in earlier runs", r.Earlier)
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

func (j *job) run(topic string) (_ *replayed, err error) {
	j.window, j.round = j.filter.Window, -1
	j.result, j.schemas = replayed{Topic: topic, To: j.to, DryRun: j.dryRun, Notes: []string{}}, j.compareSchemas()
	if err = j.openSource(topic); err != nil {
		return nil, err
	}
	defer j.closeSource()
	if err = j.prepareDecoding(); err == nil && j.paceGroup != "" {
		if j.follower, err = j.follow(); err == nil {
			defer j.follower.client.Close()
		}
	}
	if err == nil {
		err = j.openCopier()
	}
	if err == nil {
		err = j.findTarget()
	}
	if err != nil {
		return nil, err
	}
	j.restartProgress()
	defer func() {
		j.progress.End()
		j.result.Seconds = time.Since(j.began).Seconds()
	}()
	if !j.dryRun {
		return j.replay()
	}
	if err = j.begin(); err == nil {
		_, err = j.findScratch()
	}
	if err == nil {
		j.noteRisks()
		j.result.Records, j.result.Bytes, err = j.preview()
	}
	if err != nil {
		return nil, err
	}
	j.notePendingSchemas()
	return &j.result, nil
}

// replay starts a new replay, or resumes the one whose progress is stored in the target cluster.
func (j *job) replay() (*replayed, error) {
	name := nameOf(j.cmd.Flags(), j.source.Topic, j.source.TopicID, j.target.ID)
	err := j.target.Write(j.cmd.Context(), name, j.say, func(writer *importer.Writer) (err error) {
		if j.sender == nil {
			err = j.start(writer)
		} else {
			err = j.sender.recover(writer)
		}
		if err == nil && !j.result.Done {
			err = j.sender.send(writer)
		}
		if err != nil || !j.owesWindow() {
			return err
		}
		if err = j.advance(); err == nil {
			err = j.startSender(true, j.needsPreview())
		}
		if err != nil {
			return err
		}
		return j.sender.send(writer)
	})
	switch {
	case j.sender == nil && err != nil:
		return nil, err
	case j.sender != nil:
		for _, text := range j.sender.committed.disorder.notes(j.lead) {
			j.note(text)
		}
	}
	if err != nil {
		j.note("the replay is not finished: the same command continues it")
		return &j.result, err
	}
	lacks := j.plan.Gap
	if j.result.Missing > 0 {
		lacks = joinGaps(lacks, fmt.Sprintf("the replay lacks %s that the source no longer had",
			human.Count(int(j.result.Missing), "offset")))
	}
	if lacks != "" {
		return &j.result, cli.Partial(errors.New(lacks))
	}
	return &j.result, nil
}

// start makes or loads the plan, and sets j.sender unless the replay is done.
func (j *job) start(writer *importer.Writer) (err error) {
	j.result.Group = writer.Group
	if j.result.Earlier, j.result.Done = writer.Committed(); writer.MayRepeat {
		j.note(fmt.Sprintf("topic %s was restored: if this replay ran before, and the restore was not exact, records "+
			"may be duplicated", j.to))
	}
	if writer.State != "" {
		err = j.resume(writer)
	} else {
		err = j.begin()
	}
	if err != nil || j.result.Done {
		return err
	}
	return j.startSender(j.result.Earlier == 0 || writer.Lost, writer.State == "" && j.needsPreview())
}

// startSender sets j.sender. first is true if no record of the plan has been sent.
func (j *job) startSender(first, preview bool) error {
	scratch, err := j.findScratch()
	if err == nil && preview {
		_, _, err = j.preview()
		j.unmatched.Take() // these records are read again
	}
	if err != nil {
		return err
	}
	if scratch != nil && !first && !j.plan.InOrder {
		j.note("an earlier run did not order its records by time, so a job with windows may drop many of the rest as " +
			"late: to rebuild its results, replay into a new topic")
	}
	j.plan.InOrder = scratch != nil && (first || j.plan.InOrder)
	j.noteRisks()
	j.restartProgress()
	j.sender = j.newSender(scratch)
	return nil
}

func (j *job) begin() error {
	j.round = 0
	if err := j.newPlan(); err != nil {
		return err
	}
	if err := j.checkPartitions(); err != nil {
		return err
	}
	if err := j.prepareSource(); err != nil {
		return err
	}
	return j.testWhere()
}

func (j *job) resume(writer *importer.Writer) (err error) {
	if j.plan, err = parsePlan(writer.State); err != nil {
		return fmt.Errorf("group %s: %w", writer.Group, err)
	}
	changed := j.changedFlag()
	j.filter.Window, j.result.Missing = j.plan.Window, j.plan.Missing
	which := "this replay"
	if !j.plan.Window.IsZero() {
		which += fmt.Sprintf(" (%s)", j.plan.Window)
	}
	switch {
	case changed != "":
		return fmt.Errorf("%s began with %s: keep that, or start another with --id NAME", which, changed)
	case j.result.Done && j.owesWindow():
		return nil
	case j.result.Done:
		j.note(which + " is already done; --id NAME starts another")
		return nil
	case writer.Lost:
		j.note("the target has lost all records of " + which + ", so they are sent again")
		j.plan.restart()
	default:
		j.note(fmt.Sprintf("continuing %s after %s", which, human.Count(int(j.result.Earlier), "record")))
	}
	return j.prepare()
}

// prepare checks and pins the records that an earlier run or attempt has left.
func (j *job) prepare() error {
	if err := j.checkSource(j.plan.pending()); err != nil {
		return err
	}
	return j.prepareSource()
}

// changedFlag returns "" if this run's flags are compatible with the stored plan. Otherwise it describes the flag of
// the first run that the user must repeat.
func (j *job) changedFlag() string {
	switch first, now := j.plan.Window, j.filter.Window; {
	case j.plan.Repartition > 0 != j.repartition:
		return fmt.Sprint("--repartition=", !j.repartition)
	case j.plan.CopySchemas != j.copySchemas:
		return j.plan.CopySchemas.given()
	case j.plan.NoBroker && j.source.Client != nil:
		return "--no-broker"
	case first.LatenessLimited && (!now.LatenessLimited || now.MaxLatenessMs > first.MaxLatenessMs):
		return "that --max-lateness"
	}
	return ""
}

// note prints a warning, and adds it to the result.
func (j *job) note(text string) {
	j.result.Notes = append(j.result.Notes, text)
	j.say(text)
}

// say prints a message about the progress.
func (j *job) say(text string) {
	j.progress.End()
	fmt.Fprintf(j.cmd.ErrOrStderr(), "firn: %s\n", cli.PrintableLines(text))
}

// noteRisks warns, before the first record is sent, of what may surprise the user.
func (j *job) noteRisks() {
	for _, text := range j.expiryNotes {
		j.note(text)
	}
	if warning := j.source.CompactionWarning(j.plan.Window); warning != "" {
		j.note(warning)
	}
	if j.follower == nil {
		return
	}
	if state, active := j.follower.state(); !active {
		j.say(fmt.Sprintf("group %s %s: the replay waits until it reads topic %s from the beginning", j.paceGroup, state,
			j.to))
	}
}

func (j *job) restartProgress() {
	if j.progress.End(); !j.noProgress {
		j.progress = cli.NewProgress(j.cmd.ErrOrStderr(), time.Now())
	}
}

func (j *job) showProgress(verb string, count, bytes int64, left func() time.Duration) {
	const width = 20
	j.progress.Tick(time.Now(), func(elapsed time.Duration) string {
		done := j.plan.fraction()
		line := fmt.Sprintf("[%-*s] %3.0f%%  %s %s, %s", width, strings.Repeat("=", int(done*width)), 100*done,
			human.Count(int(count), "record"), verb, cli.PerSecond(bytes, elapsed))
		if left := left(); left >= time.Second {
			line += ", " + roughly(left) + " left"
		}
		return line
	})
}
