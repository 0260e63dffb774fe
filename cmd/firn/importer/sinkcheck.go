package importer

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/rowfile"
)

// namedFiles is the number of files, from all over the inputs, whose names are compared with those of every sink.
const namedFiles = 200

// sampledSinkFiles is the most files that are read to find a value which shows whether a sink has used Base64.
const sampledSinkFiles = 20

// detectSink returns the layout of the sink that has written the inputs, or nil. Where ordinary files can have the same
// names, the first rows must agree.
func (j *job) detectSink(ctx context.Context) (*rowfile.SinkLayout, error) {
	sink, in, evidence := j.likeliestSink(j.sinkLayouts())
	if evidence == rowfile.NoEvidence || evidence == rowfile.Certain {
		return sink, nil
	}
	probe := &input{name: in.name, files: in.files, sink: &sinkFile{values: in.files[0]}}
	sample, err := j.sampleSink(ctx, probe, sink)
	switch {
	case sample.Records, sample.Fits && evidence == rowfile.Likely:
		return sink, nil
	case !sample.Fits && evidence == rowfile.Possible:
		return nil, nil
	}
	seen := "its rows do not show whether it is one"
	if err != nil {
		seen = err.Error()
	}
	return nil, fmt.Errorf("%s is named like a file of the S3 sink of %s, but %s. Pass --layout %s to restore the "+
		"records, or --layout plain to take each row as a value", in.name, sink.Maker, seen, sink.Name)
}

// sinkLayouts returns the known layouts, each in the variant that fits the names of the inputs.
func (j *job) sinkLayouts() []*rowfile.SinkLayout {
	var paths []string
	for _, in := range j.inputs {
		for _, f := range in.files {
			paths = append(paths, f.Path())
		}
	}
	layouts := rowfile.SinkLayouts()
	for i, l := range layouts {
		layouts[i] = l.Fitting(paths)
	}
	return layouts
}

// likeliestSink returns the layout for which a name is the strongest evidence, with that input.
func (j *job) likeliestSink(all []*rowfile.SinkLayout) (sink *rowfile.SinkLayout, by *input, most rowfile.Evidence) {
	step := len(j.inputs)/namedFiles + 1
	for i, in := range j.inputs {
		if len(in.files) != 1 || i%step != 0 && !strings.Contains(in.name, "+") {
			continue
		}
		for _, l := range all {
			name, ok := l.Parse(in.files[0].Path())
			if ok && (name.Evidence > most || name.Evidence == most && by != nil && by.size() == 0) {
				sink, by, most = l, in, name.Evidence
			}
		}
		if most == rowfile.Certain {
			break
		}
	}
	return sink, by, most
}

func (j *job) sampleSink(ctx context.Context, in *input, sink *rowfile.SinkLayout) (rowfile.SinkSample, error) {
	defer in.close()
	options := j.reading
	options.Sink, options.Fields = sink, nil
	if err := in.open(ctx, options); err != nil {
		return rowfile.SinkSample{}, err
	}
	return in.reader.SampleSink()
}

// checkSink fails if the files of a sink that are still to be sent can be read in more than one way.
func (j *job) checkSink(ctx context.Context) error {
	if j.reading.Sink == nil {
		return nil
	}
	files := slices.DeleteFunc(j.pending(), func(in *input) bool { return in.sink.values == nil })
	if len(files) == 0 {
		return nil
	}
	for _, in := range files[:min(len(files), sampledSinkFiles)] {
		sample, err := j.sampleSink(ctx, in, j.reading.Sink) // the survey reports a fault of this file
		if err == io.EOF {
			continue
		}
		j.sinkSample = sample
		if parts := strings.Join(j.sinkSample.Encoded, ","); parts != "" {
			return fmt.Errorf("%s: these parts of its records look like Base64: %s. Pass --base64 %[2]s to decode them, if "+
				"the sink used ByteArrayConverter, or --base64 none to keep them as text", in.name, parts)
		}
		if !j.sinkSample.Unsure {
			break
		}
	}
	files = slices.DeleteFunc(files, func(in *input) bool { return j.force || !j.reading.IsUnescaped(in.name) })
	defer fetchAhead(ctx, files)()
	for _, in := range files {
		if err := j.checkLines(ctx, in); err != nil {
			return fmt.Errorf("%s: %w", in.name, err)
		}
	}
	return nil
}

// checkLines reads a file in which a line feed within a value looks like the end of that value. A file of keys or
// headers proves that there is none. The offsets in the names cannot, because transactions leave gaps.
func (j *job) checkLines(ctx context.Context, in *input) error {
	defer in.close()
	if err := in.open(ctx, j.reading); err != nil {
		return err
	}
	rows, doubtful, err := in.reader.CountRows()
	switch room := in.sink.room; {
	case err != nil:
		return err
	case in.sink.keys != nil || in.sink.headers != nil:
	case room != unknownRoom && rows > room:
		return fmt.Errorf("it has %d rows, but the offsets in the files' names leave room for %d. The sink does not "+
			"escape line feeds within values, so the records cannot be told apart. Pass --separator if the sink has "+
			"another format.bytearray.separator, or --force to import the rows as they are", rows, room)
	case doubtful > 0:
		return fmt.Errorf("line %d is no JSON object or array, so it may be a part of a value with line feeds, which "+
			"the sink does not escape. Pass --separator '\\n' if each line is a value, or the sink's other "+
			"format.bytearray.separator", doubtful)
	}
	return nil
}

// unknownRoom is the room of a file without a neighbour.
const unknownRoom = -1

// measureRoom sets the room of sorted inputs from the offsets of the files of values.
func measureRoom(inputs []*input, lastOffset bool) {
	var before *sinkFile
	for _, in := range inputs {
		file := in.sink
		if file.values == nil {
			continue
		}
		switch {
		case before == nil || before.partition != file.partition:
		case lastOffset:
			file.room = file.offset - before.offset
		default:
			before.room = file.offset - before.offset
		}
		before = file
	}
}

// compareOffsets compares the rows of a sink's finished files with the offsets in their names.
func (j *job) compareOffsets() {
	var missing int64
	var full, sparse *input
	for _, in := range j.inputs {
		if in.sink == nil || !in.committed.done {
			continue
		}
		rows := in.committed.records + in.committed.rejected
		switch room := in.sink.room; {
		case in.sink.values == nil:
			missing -= rows
		case room != unknownRoom:
			missing += room - rows
			if rows > room && full == nil {
				full = in
			} else if rows < room && sparse == nil {
				sparse = in
			}
		}
	}
	warn := func(in *input, text string) {
		j.note(text)
		in.notes = append(in.notes, text)
	}
	if full != nil {
		warn(full, fmt.Sprintf("warning: the offsets of %s and its neighbour overlap, as with a partitioner by field or "+
			"a file that the sink wrote twice, so records of partition %d may be out of order or repeated", full.name,
			full.sink.partition))
	}
	if sparse != nil && missing > 0 {
		warn(sparse, fmt.Sprintf("the files have no record for %s between their names, first at %s. Transactions, "+
			"compaction and skipped tombstones leave such gaps, and so does a missing file",
			human.Count(int(missing), "offset"), sparse.name))
	}
}
