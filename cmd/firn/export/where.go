package export

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/where"
)

func (f *flags) addSkipFlag() {
	if f.cmd.Flags().Lookup("skip-where-errors") == nil { // both planning and writing read records
		f.cmd.Flags().BoolVar(&f.skipWhereErrors, "skip-where-errors", false, cli.SkipWhereErrorsHelp)
	}
}

func (f *flags) setWhere() error {
	keys, decoding, err := f.encodings.Encodings()
	if f.changed("key-encoding") {
		f.layout.KeyEncoding = keys
	}
	if f.changed("decode") {
		f.layout.Decode = decoding
	}
	if err != nil || !f.changed("where") {
		return err
	}
	return reader.CheckWhere(f.layout.Where)
}

// noteDoubts reports what may have kept --where from finding records.
func (s *session) noteDoubts() {
	for _, note := range s.Filtering.Notes.Take() {
		s.note("%s", note)
	}
}

// countUnmatched reports the records for which --where has had no result since the last call.
func (s *session) countUnmatched(done *result) {
	s.noteDoubts()
	var notes []string
	notes, done.Skipped = s.Filtering.Take()
	for _, note := range notes {
		s.note("%s", note)
	}
}

func (r *result) skippedError() error {
	if r.Skipped == 0 {
		return nil
	}
	return fmt.Errorf("left out %s that --where could not evaluate", human.Count(r.Skipped, "record"))
}

// explainWhere gives the exit status ExitPartial to an expression that does not fit the records.
func explainWhere(err error) error {
	switch {
	case errors.As(err, new(*where.RecordError)):
		return cli.Partial(fmt.Errorf("--where: %w; --skip-where-errors leaves such records out", err))
	case where.IsMismatch(err):
		return cli.Partial(fmt.Errorf("--where: %w", err))
	}
	return err
}
