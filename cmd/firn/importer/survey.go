package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/rowfile"
)

// survey summarizes the first rows of all inputs, so that a wrong flag fails before any record is sent.
type survey struct {
	oldest    time.Time // the oldest row timestamp; zero if the rows have none
	partition int32     // the highest partition that a row names, or records.AnyPartition
	bytes     int64     // total size of the files
	lenient   bool      // --force: continue even if the first rows look invalid
}

func (j *job) survey(ctx context.Context, inputs []*input) (survey, error) {
	found := survey{partition: records.AnyPartition, lenient: j.force}
	for _, in := range inputs {
		err := cmp.Or(ctx.Err(), in.open(ctx, j.reading))
		if err == nil {
			j.samples.Add(in.reader)
			err = found.add(in, j.mapping)
		}
		if err != nil {
			return found, fmt.Errorf("%s: %w", in.name, err)
		}
		j.noteOnce(in.warning)
		for _, c := range in.constants {
			j.noteOnce(fmt.Sprintf("the directories %s=… add the field %[1]s to their rows; --no-directory-fields omits it",
				c.Name))
		}
		for _, name := range in.files {
			if info, err := os.Stat(name); err == nil {
				found.bytes += info.Size()
			}
		}
		if in.stream == nil { // do not keep thousands of files open
			in.close()
		}
	}
	return found, nil
}

func (s *survey) add(in *input, m mapping) error {
	reader := in.reader
	piece, err := reader.Peek()
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return err
	}
	var (
		record  kgo.Record
		good    int
		fault   error
		example []byte
		present = make([]bool, len(m.fields))
	)
	// A field taken from a directory name, such as day=1, counts as present even if it is null.
	for i, field := range m.fields {
		present[i] = slices.ContainsFunc(in.constants, func(c rowfile.Constant) bool { return c.Name == field })
	}
	_ = reader.Decode(piece, func(row *rowfile.Row) error {
		for i, field := range row.Fields {
			present[i] = present[i] || field != nil
		}
		if example == nil && row.Err == nil {
			example = row.Value
		}
		if err := m.apply(row, &record); err != nil {
			fault = cmp.Or(fault, fmt.Errorf("%s %d: %w", reader.Unit(), row.Number, err))
			return nil
		}
		good++
		s.partition = max(s.partition, record.Partition)
		if records.HasTimestamp(record.Timestamp) && (s.oldest.IsZero() || record.Timestamp.Before(s.oldest)) {
			s.oldest = record.Timestamp
		}
		return nil
	})
	// CSV is exempt from this check, because its header has already shown that the fields exist.
	if at := slices.Index(present, false); at >= 0 && example != nil && reader.Format != rowfile.CSV && !s.lenient {
		return fmt.Errorf("none of the first rows has a field %q (--force continues anyway); one is %.200s",
			m.fields[at], example)
	}
	if good == 0 && !s.lenient {
		return fmt.Errorf("none of the first rows can be imported; %w", fault)
	}
	return nil
}
