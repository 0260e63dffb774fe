package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// surveyedFiles and surveyedObjects are the numbers of local files and objects whose first rows are checked before any
// record is sent. Each is then read again.
const (
	surveyedFiles   = 200
	surveyedObjects = 8
)

// survey summarizes the first rows of the inputs, so that a wrong flag fails before any record is sent.
type survey struct {
	oldest    time.Time // the oldest row timestamp; zero if the rows have none
	partition int32     // the highest partition that a row names, or records.AnyPartition
	hasRows   bool
	archived  *input // a finished object that could not be sampled, or nil
}

func (s *survey) add(timestamp time.Time, partition int32) {
	s.partition = max(s.partition, partition)
	if records.HasTimestamp(timestamp) && (s.oldest.IsZero() || timestamp.Before(s.oldest)) {
		s.oldest = timestamp
	}
}

// survey checks the first rows, and decides the layout.
func (j *job) survey(ctx context.Context) (survey, error) {
	found := survey{partition: records.AnyPartition}
	first, others := j.chooseSample()
	for _, in := range j.inputs {
		if in.sink != nil && !j.repartition && j.partition == "" {
			found.partition = max(found.partition, in.sink.partition)
		}
	}
	err := j.surveyInputs(ctx, first, false, &found)
	if err == nil && found.archived != nil {
		err = j.surveyNewest(ctx, first, &found)
	}
	switch sizing := j.sizing && found.partition != records.AnyPartition; {
	case err != nil:
	case sizing && (j.found == dumpLayout || j.reading.Sink != nil && j.inputs[0].sink.topic == ""):
		// any row may be the first of its partition
		files := slices.DeleteFunc(j.pending(), func(in *input) bool { return in.stream != nil })
		err = j.surveyInputs(ctx, files, true, &found)
	case sizing && (j.reading.Sink == nil || j.partition != ""):
		err = j.surveyInputs(ctx, others, false, &found)
	case slices.ContainsFunc(first, func(in *input) bool { return in.format == rowfile.CSV }):
		// The types of the columns depend on all local files.
		err = j.surveyInputs(ctx, slices.DeleteFunc(others, (*input).remote), false, &found)
	}
	return found, err
}

// surveyNewest samples the last finished objects, because a lifecycle rule has archived the first ones.
func (j *job) surveyNewest(ctx context.Context, surveyed []*input, found *survey) error {
	archived := found.archived
	if archived.format == rowfile.CSV && j.reading.Types[""] == 0 {
		j.note(archived.name + ": warning: it is imported and archived, so the types of CSV columns come from other " +
			"files, and may differ from those of earlier runs; --types sets them")
	}
	alike := slices.DeleteFunc(slices.Clone(j.inputs), func(in *input) bool {
		return !in.start.done || !in.remote() || in.format != archived.format || slices.Contains(surveyed, in)
	})
	return j.surveyInputs(ctx, alike[max(len(alike)-surveyedObjects, 0):], false, found)
}

// chooseSample divides the inputs that the survey may need into those that it always reads and the others.
func (j *job) chooseSample() (first, others []*input) {
	left, pending := map[bool]int{false: surveyedFiles, true: surveyedObjects}, len(j.pending()) > 0
	finishedObjects := 0
	for _, in := range j.inputs {
		switch {
		case in.twin != nil:
		case in.start.done && in.remote():
			// Finished files are read so that CSV columns keep their types, and dumps their topic, from run to run.
			if pending && (in.format == rowfile.CSV && finishedObjects < surveyedObjects ||
				j.found == dumpLayout && finishedObjects == 0) {
				first, finishedObjects = append(first, in), finishedObjects+1
			}
		case in.start.done:
			if in.format == rowfile.CSV || in.format == "" || j.found == dumpLayout && len(first) == 0 {
				first = append(first, in)
			}
		case in.stream != nil:
			first = append(first, in)
		case left[in.remote()] > 0 && in.size() > 0:
			first = append(first, in)
			left[in.remote()]--
		default:
			others = append(others, in)
		}
	}
	return first, others
}

// surveyInputs reads several inputs at a time: their first rows, or all if whole is true.
func (j *job) surveyInputs(ctx context.Context, inputs []*input, whole bool, found *survey) error {
	defer fetchAhead(ctx, inputs)()
	type result struct {
		in *input
		survey
	}
	work := func(_ context.Context, in *input) (result, error) {
		one := result{in: in, survey: survey{partition: records.AnyPartition}}
		err := ctx.Err()
		if err == nil {
			// The reader of a stream outlives the survey, so it gets the command's context.
			err = in.open(ctx, j.reading)
		}
		if err == nil {
			err = j.surveyRows(ctx, in, whole, &one.survey)
		}
		if in.start.done && archive.IsArchived(err) {
			one.archived, err = in, nil
		}
		return one, err
	}
	// A stream is read alone, because a failure elsewhere could not interrupt it.
	window := limit.Window[*input]{Items: min(runtime.GOMAXPROCS(0), maxDecoders) + 1}
	if slices.ContainsFunc(inputs, func(in *input) bool { return in.stream != nil }) {
		window.Items = 1
	}
	for one, err := range limit.Ordered(ctx, window, limit.Each(inputs), work) {
		in := one.in
		if one.archived != nil {
			found.archived = cmp.Or(found.archived, in)
			in.close()
			continue
		}
		if one.hasRows {
			if err := j.checkLayout(in); err != nil {
				return err
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", in.name, err)
		}
		j.samples.Add(in.reader)
		found.add(one.oldest, one.partition)
		j.noteOnce(in.warning)
		for _, c := range in.constants {
			if !in.reader.Exported && !j.noted["="+c.Name] {
				j.noted["="+c.Name] = true
				j.note(fmt.Sprintf("the directories %s=… add the field %[1]s to their rows; --no-directory-fields omits it",
					c.Name))
			}
		}
		if in.stream == nil { // do not keep thousands of files open
			in.close()
		}
	}
	return nil
}

var errEnough = errors.New("the remaining rows cannot change the survey")

func (j *job) surveyRows(ctx context.Context, in *input, whole bool, found *survey) error {
	piece, err := in.reader.Peek()
	if errors.Is(err, io.EOF) {
		return nil
	}
	if found.hasRows = err == nil; found.hasRows && j.runName != "" && in.entry == nil && in.stream == nil {
		err = in.readOpening(piece) // for matchRenamed
	}
	switch {
	case err != nil:
		return err
	case in.start.done && !in.reader.Dump:
		return nil
	case in.start.done:
		return in.reader.Decode(piece, func(row *rowfile.Row) error { return j.checkDumpTopic(in, row) })
	case in.stream != nil && in.reader.Dump && j.sizing && !j.repartition && !piece.EndsText():
		return errors.New("--create cannot know how many partitions a piped dump needs: pass -p, or save it to a file")
	case !whole:
		return j.surveyFirstRows(in, piece, found)
	}
	return j.surveyAllRows(ctx, in, piece, found)
}

// surveyAllRows reads an input to its end, and uses piece as the buffer.
func (j *job) surveyAllRows(ctx context.Context, in *input, piece *rowfile.Piece, found *survey) error {
	m := j.mapping
	err := in.reader.Next(piece)
	for err == nil {
		var record kgo.Record
		err = in.reader.Decode(piece, func(row *rowfile.Row) error {
			if m.apply(in, row, &record) == nil {
				found.add(record.Timestamp, record.Partition)
			}
			return j.checkDumpTopic(in, row)
		})
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = in.reader.Next(piece)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func (j *job) surveyFirstRows(in *input, piece *rowfile.Piece, found *survey) error {
	var (
		m, reader = j.mapping, in.reader
		record    kgo.Record
		good      int
		fault     error
		fields    fieldCheck
	)
	alike := m.time == noField && m.partition == noField && (in.sink != nil && !j.sinkSample.Timed || !reader.Exported)
	err := reader.Decode(piece, func(row *rowfile.Row) error {
		fields.add(row)
		if err := m.apply(in, row, &record); err != nil {
			if fault == nil {
				fault = fmt.Errorf("%s %d: %w", reader.Unit(), row.Number, err)
			}
			return nil
		}
		found.add(record.Timestamp, record.Partition)
		good++
		if good <= checkedRows {
			if err := j.checkPlain(in, row); err != nil {
				return err
			}
			return j.checkDumpTopic(in, row)
		}
		if alike && !slices.Contains(fields.present, false) {
			return errEnough
		}
		return j.checkDumpTopic(in, row)
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if err := j.checkFields(in, &fields); err != nil || good > 0 || j.toleratesBadStart(in) {
		return err
	}
	if in.sink != nil && j.layout == autoLayout {
		fault = fmt.Errorf("%w; its name is like that of a sink's file: if it is none, pass --layout plain", fault)
	}
	return fmt.Errorf("none of the first rows can be imported (--force continues anyway); %w", fault)
}

// toleratesBadStart reports whether the import continues if all first rows of an input are invalid. That usually means
// a wrong flag, but a sink's file may well have a single row.
func (j *job) toleratesBadStart(in *input) bool {
	return j.force || in.sink != nil && in != j.inputs[0]
}

// fieldCheck notes which of the fields that flags name occur in some rows.
type fieldCheck struct {
	present []bool
	example []byte
}

func (c *fieldCheck) add(row *rowfile.Row) {
	if c.present == nil {
		c.present = make([]bool, len(row.Fields))
	}
	for i, field := range row.Fields {
		c.present[i] = c.present[i] || field != nil
	}
	if c.example == nil && row.Err == nil {
		c.example = row.Value
	}
}

// checkFields fails if the first rows of an input all lack a field. CSV is exempt, because its header has already shown
// that the fields exist. A field taken from a directory name, such as day=1, counts as present even if it is null.
func (j *job) checkFields(in *input, c *fieldCheck) error {
	for i, present := range c.present {
		isField := func(constant rowfile.Constant) bool { return constant.Name == j.mapping.fields[i] }
		if !present && !j.force && c.example != nil && in.format != rowfile.CSV &&
			(in.reader.Exported || !slices.ContainsFunc(in.constants, isField)) {
			return fmt.Errorf("none of the first rows has a field %q (--force continues anyway); one is %.200s",
				j.mapping.fields[i], c.example)
		}
	}
	return nil
}

// checkDumpTopic fails if a row of a dump names another topic than the first row that any goroutine has checked.
func (j *job) checkDumpTopic(in *input, row *rowfile.Row) error {
	if !in.reader.Dump || row.Err != nil || row.Record.Topic == "" {
		return nil
	}
	if j.dumpTopic.Load() == nil {
		j.dumpTopic.CompareAndSwap(nil, new(row.Record.Topic))
	}
	if first := *j.dumpTopic.Load(); first != row.Record.Topic {
		return fmt.Errorf("%s %d: the dump has several topics, such as %.250q and %.250q: select the rows of one, for "+
			"example with jq -c 'select(.topic == \"NAME\")'", in.reader.Unit(), row.Number, first, row.Record.Topic)
	}
	return nil
}
