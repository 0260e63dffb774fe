package export

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/table/export"
)

// exportEvery repeats the export at the --every interval until it is interrupted. It stops if the first export fails,
// which most likely means a mistake in the command line. Later failures are reported and retried.
func (s *session) exportEvery() error {
	ctx, first := s.flags.cmd.Context(), true
	s.Ledger.Cursor = new(export.Cursor)
	err := export.Every(ctx, s.flags.every, func() (err error) {
		var done *result
		if !first {
			err = s.openTopic(s.in.Topic)
		}
		if err == nil {
			done, err = s.exportAll()
		}
		if done != nil && (first || done.Rows+done.Dead > 0 ||
			len(done.Gaps)+len(done.Diverged)+len(done.Unverified) > 0) {
			if err := s.print(done, first); err != nil {
				return err
			}
		}
		if done != nil && s.Table == nil {
			if err := s.Ledger.Trim(ctx); err != nil {
				s.note("failed to remove old plans: %s", cli.ErrorLine(ctx, err))
			}
		}
		first = first && (done == nil || err != nil) // an interrupt after its result is printed does not fail it
		if first && done == nil || ctx.Err() != nil {
			return err
		}
		first = false
		if err != nil {
			s.note("%s", cli.ErrorLine(ctx, err))
		}
		return nil
	})
	if ctx.Err() != nil && !first {
		return nil
	}
	return err
}

// print writes the result of one export under --every. JSON output takes one line. withQueries adds example queries to
// text output.
func (s *session) print(done *result, withQueries bool) error {
	out := s.flags.cmd.OutOrStdout()
	if s.flags.cmd.Flag("format").Value.String() == cli.FormatJSON {
		return json.NewEncoder(out).Encode(done)
	}
	var text strings.Builder
	done.brief = !withQueries
	err := done.WriteText(&text)
	for line := range strings.Lines(text.String()) {
		_, err = fmt.Fprintln(out, cli.Printable(strings.TrimSuffix(line, "\n")))
	}
	return err
}
