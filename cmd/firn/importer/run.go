package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// namedSkips is the number of skipped files of one kind that get a note of their own.
const namedSkips = 3

// job holds the state of one run of `firn import`.
type job struct {
	*request
	brokers       *cli.BrokerFlag
	clientOptions []kgo.Opt
	configs       map[string]string
	mapping       mapping
	stored        storedMapping // what this run's pages say of mapping
	topic         target
	messages      io.Writer
	progress      *cli.Progress
	noted         map[string]bool
	began         time.Time
	recovery      *recovery

	finder    *archive.Finder
	arguments []string
	skipped   []string // the files and directories that the arguments match, but that are not read
	inputs    []*input
	runName   string             // the transactional id; empty until the topic exists
	resuming  bool               // inputs has only the unfinished ones, which the run claims again after an outage
	surveyed  bool               // the first rows have been checked
	singles   map[*input]*ledger // the version 1 positions
	counted   []marks            // the offset ranges of all positions that the run has read

	found      layout             // the layout in which the inputs are read; empty while that is open
	example    *input             // the input that has decided between plain and dump
	sinkSample rowfile.SinkSample // of the first file of a sink that is still to be sent
	sinkOrder  sinkOrder          // of the records that are committed or sent
	dumpTopic  atomic.Pointer[string]
	sizing     bool // the partitions that the rows name decide those of a new topic
	samples    rowfile.Samples

	sent        tally // of the records that this run has committed
	doubt       *doubtfulCommit
	stoppedAt   *input // where sending has failed
	stoppedUnit string // "line" or "row"; empty if that input was not open
}

func (j *job) run(ctx context.Context) (*imported, error) {
	defer func() {
		for _, in := range j.inputs {
			in.close()
		}
	}()
	j.sinkOrder = sinkOrder{}
	j.noted, j.recovery = map[string]bool{}, newRecovery(j.sending.Timeout)
	j.sent.ByPartition = map[int32]int64{}
	j.addDirectoryFields(j.inputs)
	p, err := j.start(ctx)
	if err != nil {
		return nil, err
	}
	j.noteSkipped()
	if !j.noProgress {
		j.progress = cli.NewProgress(j.messages, j.began)
	}
	if err = j.sendThroughOutages(ctx, p); err != nil {
		j.reportStop()
	}
	j.progress.End()
	j.compareOffsets()
	result := j.result(err == nil)
	if err != nil {
		return result, err
	}
	return result, result.rejectedError()
}

// start decides what to send, prepares the topic, and returns the run's producer. That is nil in a dry run.
func (j *job) start(ctx context.Context) (p *producer, err error) {
	reader, err := j.connect(ctx, "")
	if err != nil {
		return nil, err
	}
	defer reader.close()
	if err := j.loadSchemas(reader.client); err != nil {
		return nil, err
	}
	exists, err := j.findTopic(reader.client)
	if err != nil {
		return nil, err
	}
	h, found, err := j.examine(ctx, reader, exists)
	if err != nil {
		return nil, err
	}
	if err := j.prepareTopic(reader, found, exists); err != nil {
		return nil, err
	}
	switch {
	case j.dryRun:
		err = j.settleProgress(reader, h.pages, h.used)
	case slices.ContainsFunc(j.inputs, func(in *input) bool { return in.stream == nil }):
		err = j.retryOutages(ctx, j.note, func() (err error) {
			p, err = j.claim(ctx, reader)
			return err
		})
	default:
		p, err = j.connect(ctx, j.runName)
	}
	if err == nil && len(j.topic.restoredEpochs) > 0 && len(j.pending()) > 0 {
		if err = j.checkRestore(reader, j.counted); err != nil && p != nil {
			p.close()
		}
	}
	return p, err
}

// examine reads the positions and the first rows. It changes nothing, and another run may still move the positions.
func (j *job) examine(ctx context.Context, reader *producer, exists bool) (h history, found survey, err error) {
	if err := j.takeFingerprints(ctx, exists); err != nil {
		return h, found, err
	}
	if exists {
		reader.topicID, j.runName = j.topic.id, j.nameRun()
		if h, err = j.readHistory(reader); err == nil {
			err = j.settleMapping(h.pages)
		}
		if err != nil {
			return h, found, err
		}
	}
	if err := j.chooseLayout(ctx); err != nil {
		return h, found, err
	}
	j.findTwins()
	if h.used, err = j.match(ctx, h.pages); err != nil {
		return h, found, err
	}
	if err := j.recallLayout(); err != nil {
		return h, found, err
	}
	if err := j.checkSink(ctx); err != nil {
		return h, found, err
	}
	j.sizing = !exists && j.partitions == -1
	if found, err = j.survey(ctx); err != nil {
		return h, found, err
	}
	j.found = cmp.Or(j.found, plainLayout) // it is empty if no file has rows
	j.surveyed = true
	if h.used, err = j.match(ctx, h.pages); err != nil {
		return h, found, err
	}
	if err := j.checkReplaced(ctx); err != nil {
		return h, found, err
	}
	if err := j.checkOrder(ctx, h.pages); err != nil {
		return h, found, err
	}
	j.noteLayout()
	return h, found, nil
}

// prepareTopic creates the topic if necessary, and checks its settings against the first rows.
func (j *job) prepareTopic(reader *producer, found survey, exists bool) error {
	if !exists {
		if err := j.createTopic(reader.client, found); err != nil {
			return err
		}
		reader.topicID, j.runName = j.topic.id, j.nameRun()
	}
	var bytes int64
	for _, in := range j.pending() {
		bytes += in.size()
	}
	first := kgo.Record{Timestamp: found.oldest, Partition: found.partition}
	if err := j.topic.checkTopic(&first, time.Now()); err != nil {
		return err
	}
	if err := j.topic.rejectSize(bytes); err != nil {
		return err
	}
	if !found.oldest.IsZero() {
		for _, text := range j.topic.expiry.notes(!exists) {
			j.note(text)
		}
	}
	return nil
}

// sendAll first finishes the files that have a version 1 position, and then sends the others.
func (j *job) sendAll(ctx context.Context, p *producer) error {
	var others []*input
	for _, in := range j.pending() {
		if j.dryRun || in.page == nil || !in.page.single {
			others = append(others, in)
		} else if err := j.finishSingle(ctx, in); err != nil {
			return err
		}
	}
	return j.send(ctx, p, others)
}

// open opens an input for reading its records.
func (j *job) open(ctx context.Context, in *input) error {
	if err := in.open(ctx, j.reading); err != nil {
		return err
	}
	j.samples.Apply(in.reader)
	return nil
}

func (j *job) noteSkipped() {
	var done []*input
	twins := 0
	for _, in := range j.inputs {
		switch {
		case in.twin != nil:
			twins++
			if twins <= namedSkips {
				j.note(fmt.Sprintf("%s: skipped, because it is the same file as %s", in.name, in.twin.name))
			}
		case in.start.done:
			done = append(done, in)
		}
	}
	if twins > namedSkips {
		j.note(fmt.Sprintf("%d files in total are skipped, because symbolic links name them twice", twins))
	}
	if len(done) > namedSkips {
		j.note(fmt.Sprintf("%d files are already imported; --id NAME imports them again", len(done)))
		return
	}
	for _, in := range done {
		j.note(in.name + ": this content is already imported; --id NAME imports it again")
	}
}

// noteOnce prints a note, unless it is empty or was already printed.
func (j *job) noteOnce(text string) {
	if text != "" && !j.noted[text] {
		j.noted[text] = true
		j.note(text)
	}
}

func (j *job) note(text string) {
	j.progress.End()
	fmt.Fprintf(j.messages, "firn: %s\n", cli.PrintableLines(text))
}
