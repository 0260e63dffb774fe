package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/rowfile"
)

// layout is the way in which files stand for records.
type layout string

const (
	autoLayout    layout = "auto"
	plainLayout   layout = "plain"
	connectLayout layout = "connect"
	dumpLayout    layout = "dump"
	// keptPlainLayout is a name for plain in pages that 0.7 has stored.
	keptPlainLayout layout = "kept-plain"
)

func layoutNames() []string {
	names := []string{string(autoLayout), string(plainLayout), string(dumpLayout)}
	for _, sink := range rowfile.SinkLayouts() {
		names = append(names, sink.Name)
	}
	return names
}

// settleLayout validates and parses the flags about layouts.
func (r *request) settleLayout() (err error) {
	if names := layoutNames(); !slices.Contains(names, string(r.layout)) {
		return fmt.Errorf("unknown --layout %q: use one of %s", r.layout, strings.Join(names, ", "))
	}
	for _, part := range r.reading.Base64 {
		if !slices.Contains([]string{"key", "value", "headers", "none"}, part) {
			return fmt.Errorf("unknown --base64 %q: use key, value, headers or none", part)
		}
	}
	if rows := r.reading.SinkRows; rows != "" && rows != rowfile.Envelopes && rows != rowfile.BareValues {
		return fmt.Errorf("unknown --sink-rows %q: use envelopes or values", rows)
	}
	if empty := r.reading.EmptyValues; empty != "" && empty != rowfile.Tombstones && empty != rowfile.KeepEmpty {
		return fmt.Errorf("unknown --empty-values %q: use tombstones or keep", empty)
	}
	if r.separator == "" {
		return nil
	}
	if r.reading.Separator, err = records.Unescape(r.separator); err != nil {
		return fmt.Errorf("--separator: %w", err)
	}
	return nil
}

// history is what the topic shows of earlier imports.
type history struct {
	listed []string // the groups of all imports
	pages  []*page  // those with this --id
	used   []*page  // those in which this run has entries, once they are matched
}

// readHistory reads the positions of an existing topic without fencing any run.
func (j *job) readHistory(p *producer) (h history, err error) {
	if h.listed, err = p.listGroups(); err != nil {
		return h, err
	}
	if h.pages, err = p.readPages(j.scope(), h.listed); err != nil {
		return h, err
	}
	j.singles, err = j.findSingles(p, h.listed)
	return h, err
}

// chooseLayout decides what it can from the flags and the names of the files, and sorts the inputs. If j.found is still
// empty afterwards, the survey decides between plain and dump.
func (j *job) chooseLayout(ctx context.Context) (err error) {
	j.reading.RejectCutRow = j.layout == plainLayout || len(j.singles) > 0
	sortNaturally(j.inputs)
	var sink *rowfile.SinkLayout
	layouts := j.sinkLayouts()
	if at := slices.IndexFunc(layouts, func(l *rowfile.SinkLayout) bool { return layout(l.Name) == j.layout }); at >= 0 {
		sink = layouts[at]
	} else if j.layout == autoLayout {
		sink, err = j.detectSink(ctx)
	}
	switch {
	case err != nil:
	case sink != nil:
		return j.useSink(ctx, sink)
	case j.reading.Base64 != nil || j.reading.Separator != nil || j.reading.SinkRows != "" || j.reading.EmptyValues != "":
		return errors.New("--base64, --separator, --sink-rows and --empty-values apply only to the files of an S3 sink: " +
			"name it with --layout")
	case j.layout == autoLayout:
		j.reading.Dumps = rowfile.DetectDumps
	case j.layout == dumpLayout:
		j.found, j.reading.Dumps = dumpLayout, rowfile.RequireDumps
	default:
		j.found = plainLayout
	}
	return err
}

// recallLayout compares the layout with that of a file which an earlier run has read. That file also decides between
// plain and dump, since it may not be read again.
func (j *job) recallLayout() error {
	at := slices.IndexFunc(j.inputs, func(in *input) bool { return in.start.records > 0 })
	if at < 0 || j.layout != autoLayout {
		return nil
	}
	in := j.inputs[at]
	earlier := in.page.layout
	if earlier == keptPlainLayout || in.page.single {
		earlier = plainLayout
	}
	switch {
	case j.found == "" && (earlier == plainLayout || earlier == dumpLayout):
		j.example, j.found = in, earlier
	case j.found != "" && earlier == plainLayout:
		return begunAsPlain(in, j.found)
	}
	return nil
}

func begunAsPlain(begun *input, found layout) error {
	return fmt.Errorf("the files have the layout %s, but an earlier run has imported %s as plain rows: pass --layout "+
		"plain to continue in that way, or --layout %[1]s to restore the records of the remaining rows", found, begun.name)
}

// checkLayout compares an opened input with the layout of the run. The first one with rows decides an open layout.
func (j *job) checkLayout(in *input) error {
	switch isDump := in.reader.Dump; {
	case j.reading.Dumps != rowfile.DetectDumps:
	case isDump && (j.value != "" || j.partition != ""):
		return fmt.Errorf("%s is a dump of a topic: pass --layout dump if --value and --partition name fields of the "+
			"records' values, or --layout plain if they name those of the rows", in.name)
	case j.example == nil:
		j.example, j.found = in, plainLayout
		if isDump {
			j.found = dumpLayout
		}
	case isDump == (j.found == dumpLayout):
	case isDump && j.example.start.records > 0:
		return begunAsPlain(j.example, dumpLayout)
	default:
		dump, other := in, j.example
		if !isDump {
			dump, other = other, dump
		}
		return fmt.Errorf("%s is a dump of a topic, but %s is not: import them with separate commands, or pass "+
			"--layout plain to take all rows as values", dump.name, other.name)
	}
	return nil
}

// checkedRows is the number of a file's first rows that checkPlain examines.
const checkedRows = 20

// checkPlain fails if a row that looks like a record of a topic would become a value without --layout plain.
func (j *job) checkPlain(in *input, row *rowfile.Row) error {
	if j.layout != autoLayout || row.Record != nil || row.Err != nil || !records.LooksLikeRecord(row.Value) {
		return nil
	}
	advice := "--layout dump, aiven or lenses restores the records of `firn consume -f json` or of that S3 sink"
	if in.format != rowfile.JSONLines && in.format != rowfile.JSON {
		advice = "with it, --key, --value, --time, --partition and --header name the columns of the records"
	}
	return fmt.Errorf("%s %d looks like a record of a topic, but the file has no layout that firn knows: %.200s. "+
		"--layout plain takes each row as a value; %s", in.reader.Unit(), row.Number, row.Value, advice)
}

// order describes the order in which the inputs are read.
func (j *job) order() string {
	if j.reading.Sink != nil && j.inputs[0].sink.topic != "" {
		return "partition and offset"
	}
	return "natural"
}

// noteLayout says how the files are read, unless that is obvious.
func (j *job) noteLayout() {
	files := fmt.Sprintf("%s in %s order", human.Count(len(j.inputs), "file"), j.order())
	switch sink := j.reading.Sink; {
	case sink != nil:
		if topic := j.inputs[0].sink.topic; topic != "" {
			files += ", from the S3 sink of topic " + topic
		}
		j.note(fmt.Sprintf("layout %s: %s", sink.Name, files))
		if j.time == "" && len(j.pending()) > 0 && !j.sinkSample.Timed {
			j.note("warning: the sink's files have no timestamps, so the records get the time of the import; " +
				"--time FIELD takes it from the values")
		}
		if j.sinkSample.Strings && !slices.Contains(j.reading.Base64, "value") {
			j.note("a line that is a JSON string, as StringConverter causes, gives its content as the value")
		}
		if slices.ContainsFunc(j.pending(), func(in *input) bool { return in.sink.tombstones }) {
			j.note("warning: the sink stores tombstones apart from other records and without their offsets, so a " +
				"tombstone may arrive before or after a value that it did not precede or follow")
		}
	case j.found == dumpLayout:
		j.note("layout dump: " + files + ", with the records of a topic")
	default:
		if len(j.inputs) > 1 || j.dryRun {
			j.note("layout plain: " + files)
		}
	}
}
