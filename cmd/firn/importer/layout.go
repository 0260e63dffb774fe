package importer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/rowfile"
)

// layout is the way in which files stand for records.
type layout string

const (
	autoLayout    layout = "auto"
	plainLayout   layout = "plain"
	connectLayout layout = "connect"
	dumpLayout    layout = "dump"
	// keptPlainLayout is plain for files that have or may have another layout. Pages store it, so that later runs
	// read alike.
	keptPlainLayout layout = "kept-plain"
)

func layoutNames() []string {
	return []string{string(autoLayout), string(plainLayout), string(connectLayout), string(dumpLayout)}
}

// history is what the topic shows of earlier imports.
type history struct {
	listed     []string // the groups of all imports
	pages      []*page  // those with this --id
	used       []*page  // those in which this run has entries, once they are matched
	plainSoFar bool     // the topic has records, and none of its positions shows that a layout was detected for them
}

// readHistory reads the positions of an existing topic without fencing any run.
func (j *job) readHistory(p *producer) (h history, err error) {
	if h.listed, err = p.listGroups(); err != nil {
		return h, err
	}
	if h.pages, err = p.readPages(j.scope(), h.listed); err != nil {
		return h, err
	}
	if j.singles, err = j.findSingles(p, h.listed); err != nil || j.layout != autoLayout {
		return h, err
	}
	filled := func(g *page) bool { return len(g.entries) > 0 }
	pages := h.pages
	if !slices.ContainsFunc(pages, filled) { // a nightly job may pass a new --id each time
		prefix, others := j.topicPrefix(), slices.Clone(h.listed)
		others = slices.DeleteFunc(others, func(name string) bool { return !strings.HasPrefix(name, prefix) })
		if pages, err = p.readPagesOf(others[:min(len(others), groupsPerFetch)]); err != nil {
			return h, err
		}
	}
	if slices.ContainsFunc(pages, filled) &&
		!slices.ContainsFunc(pages, func(g *page) bool { return filled(g) && g.layout == keptPlainLayout }) {
		return h, nil
	}
	err = p.ask("list the offsets of topic "+j.topic.name, func() (err error) {
		h.plainSoFar, err = p.hasRecords(j.topic.partitions)
		return err
	})
	return h, err
}

func (p *producer) hasRecords(partitions int32) (bool, error) {
	starts, err := p.logStarts(allPartitions(partitions))
	if err != nil {
		return false, err
	}
	ends, err := p.logEnds(allPartitions(partitions))
	for partition, end := range ends {
		if end.EndOffset > starts[partition].EndOffset {
			return true, nil
		}
	}
	return false, err
}

// chooseLayout decides what it can from the flags, the history and the names of the files, and sorts the inputs. If
// j.found is still empty afterwards, the survey decides between plain and dump.
func (j *job) chooseLayout(ctx context.Context, h history) (err error) {
	switch {
	case len(j.singles) > 0:
		if j.found = keptPlainLayout; j.layout != plainLayout {
			j.note("an earlier release has begun this import, so the files are read as it did: with --layout plain")
		}
	case j.layout != autoLayout:
		j.found = j.layout
	case j.value != "" || j.partition != "":
		j.found = plainLayout
	case h.plainSoFar:
		j.found, j.warnOfPlain = keptPlainLayout, true
	}
	j.reading.RejectCutRow = j.layout == plainLayout || len(j.singles) > 0
	sortNaturally(j.inputs)
	names := newSinkNames()
	isSink := slices.ContainsFunc(j.inputs, names.detect)
	switch {
	case j.found == connectLayout, j.found == "" && isSink:
		j.found = connectLayout
		if j.inputs, err = names.group(j.inputs); err == nil && !j.force {
			err = j.checkOmitted(ctx)
		}
	case j.found == "":
		j.reading.Dumps = rowfile.DetectDumps
	case j.found == dumpLayout:
		j.reading.Dumps = rowfile.RequireDumps
	case isSink:
		j.keepPlain(connectLayout)
	}
	return err
}

// keepPlain records that files of another layout are read as plain ones.
func (j *job) keepPlain(detected layout) {
	if j.found = keptPlainLayout; j.warnOfPlain {
		j.noteOnce(fmt.Sprintf("warning: the files have the layout %s, but they are read as plain rows, because topic %s "+
			"has records that may have been imported in that way. Pass --layout %[1]s or --layout plain to choose",
			detected, j.topic.name))
	}
}

// recallLayout lets a file that an earlier run has read decide between plain and dump, since it may not be read again.
func (j *job) recallLayout() {
	at := slices.IndexFunc(j.inputs, func(in *input) bool { return in.start.records > 0 })
	if at < 0 || j.found != "" {
		return
	}
	if in := j.inputs[at]; in.page.layout == plainLayout || in.page.layout == dumpLayout {
		j.example, j.found = in, in.page.layout
	}
}

// checkLayout compares an opened input with the layout of the run. The first one with rows decides an open layout.
func (j *job) checkLayout(in *input) error {
	isDump := in.reader.LooksLikeDump
	switch {
	case j.reading.Dumps != rowfile.DetectDumps:
		if isDump && j.layoutName() == plainLayout {
			j.keepPlain(dumpLayout)
		}
	case j.example == nil:
		if j.example, j.found = in, plainLayout; isDump {
			j.found = dumpLayout
		}
	case isDump != (j.found == dumpLayout):
		dump, other := in, j.example
		if !isDump {
			dump, other = other, dump
		}
		return fmt.Errorf("%s is a dump of a topic, but %s is not: import them with separate commands, or pass "+
			"--layout plain to take all rows as values", dump.name, other.name)
	}
	return nil
}

// layoutName returns the layout as the result shows it.
func (j *job) layoutName() layout {
	if j.found == keptPlainLayout {
		return plainLayout
	}
	return j.found
}

// order describes the order in which the inputs are read.
func (j *job) order() string {
	if j.found == connectLayout {
		return "partition and offset"
	}
	return "natural"
}

// noteLayout says how the files are read, unless that is obvious.
func (j *job) noteLayout() {
	files := fmt.Sprintf("%s in %s order", human.Count(len(j.inputs), "file"), j.order())
	switch j.layoutName() {
	case connectLayout:
		j.note(fmt.Sprintf("layout connect: %s, from the S3 sink of topic %s", files, j.inputs[0].sink.topic))
		if j.time == "" && len(j.pending()) > 0 {
			j.note("warning: the sink's files have no timestamps, so the records get the time of the import; " +
				"--time FIELD takes it from the values")
		}
		if slices.ContainsFunc(j.pending(), (*input).hasTombstones) {
			j.note("warning: the sink stores tombstones apart from other records and without their offsets, so a " +
				"tombstone may arrive before or after a value that it did not precede or follow")
		}
	case dumpLayout:
		j.note("layout dump: " + files + ", with the records of a topic")
	default:
		if len(j.inputs) > 1 || j.dryRun {
			j.note("layout plain: " + files)
		}
	}
}
