package consume

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// FormatCSV is the value of --format for CSV, as in RFC 4180.
const FormatCSV = "csv"

const whereHelp = "--where takes a CEL expression. Bare names are fields of the value, which may be JSON, Avro or\n" +
	"Protobuf; record has key, value, headers, time, topic, partition and offset. A record in which a field\n" +
	"is missing or null does not match. A type error, a record that cannot be decoded, or a field that no\n" +
	"record has makes the exit status 3. With --group or --resume, the first two also stop the command.\n\n"

// queryFlags are the flags that work with the fields of records, except --where, which replay shares.
type queryFlags struct {
	fields     string
	count, raw bool

	selector  *selector.Selector
	evaluator *where.Evaluator // nil without --where and --fields
	notes     *selector.Notes
	dumps     bool // the output has the stored keys, whatever their encoding
	counted   int64
}

func (q *queryFlags) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&q.fields, "fields", "",
		"print only these `PATHS`, as JSON or CSV, such as record.time,status,items[0].sku")
	flags.BoolVar(&q.count, "count", false, "print only the number of selected records")
	flags.BoolVar(&q.raw, "raw", false, "csv: do not put an apostrophe before text that a spreadsheet runs as a formula")
}

// checkQuery validates --where, --fields and --count.
func (c *Request) checkQuery(cmd *cobra.Command) error {
	q, given := &c.query, cmd.Flags().Changed
	if q.raw && c.format != FormatCSV {
		return errors.New("--raw requires --format csv")
	}
	for _, other := range []string{"follow", "group", "resume", "fields"} {
		if q.count && given(other) {
			return fmt.Errorf("--count and --%s are mutually exclusive", other)
		}
	}
	for _, other := range []string{"keys", "key-separator", "delimiter", "null", "meta-only"} {
		if given("fields") && given(other) {
			return fmt.Errorf("--fields and --%s are mutually exclusive", other)
		}
	}
	if given("fields") && strings.Contains(c.format, "%") {
		return errors.New("--fields requires --format json or csv")
	}
	if given("fields") && q.fields == "" {
		return errors.New("--fields is empty: name the fields, as in record.time,status")
	}
	return c.newSelector(cmd)
}

func (c *Request) newSelector(cmd *cobra.Command) (err error) {
	q := &c.query
	c.filter.Fields, q.notes = q.fields, &selector.Notes{}
	q.dumps = (c.format == records.FormatJSON || c.format == records.FormatJSONLines) && q.fields == ""
	options := selector.Options{
		Notes: q.notes,
		// A saved position must not pass a possible match.
		Strict: c.group != "" || c.share != "" || c.bucket.resume != "",
		Undecodable: func(error) error {
			c.decoder.countFailure()
			return nil
		},
	}
	options.Decode = reader.Decoder(cmd.Context(), func() (*schema.Client, error) {
		if c.bucket.noBroker && !c.registry.Named() {
			return nil, cli.ErrNoRegistry
		}
		return c.registry.Open(cmd.Context(), nil)
	})
	if q.selector, err = selector.New(c.filter, options); err != nil {
		return fmt.Errorf("--%w", err)
	}
	q.evaluator = q.selector.Evaluator()
	return nil
}

// replacesOutput reports whether --count or --fields is given. Their output takes records as they are stored.
func (q *queryFlags) replacesOutput() bool { return q.count || q.fields != "" }

// output returns the formatter for --count or --fields.
func (q *queryFlags) output(format string) records.Output {
	switch {
	case q.count:
		return func(dst []byte, _ *kgo.FetchPartition, _ *kgo.Record) ([]byte, error) {
			q.counted++
			return dst, nil
		}
	case format == FormatCSV:
		return q.evaluator.CSVOutput(q.raw)
	}
	return q.evaluator.JSONOutput()
}

// finish prints the count and what the expression has met. err is the outcome of the read.
func (q *queryFlags) finish(cmd *cobra.Command, err error) error {
	if q.count && err == nil {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), q.counted)
	}
	q.warn(cmd.ErrOrStderr())
	if where.IsMismatch(err) {
		return cli.Partial(fmt.Errorf("stopped at %w", err))
	}
	if q.evaluator == nil || err != nil {
		return err
	}
	for _, note := range q.evaluator.Notes() {
		warn(cmd.ErrOrStderr(), note)
	}
	var problems []error
	for _, text := range q.evaluator.Problems() {
		problems = append(problems, errors.New(text))
	}
	if len(problems) == 0 {
		return nil
	}
	return cli.Partial(errors.Join(problems...))
}

// choose returns the form in which to print a record, or nil if it is not selected.
func (q *queryFlags) choose(d *decoder, record *kgo.Record) (*kgo.Record, error) {
	if matches, err := q.selector.Match(record); !matches {
		return nil, err
	}
	return q.form(d, record)
}

// form returns the form in which to print a selected record.
func (q *queryFlags) form(d *decoder, record *kgo.Record) (*kgo.Record, error) {
	if !q.dumps {
		record = q.selector.View(record)
	}
	if q.replacesOutput() {
		return record, nil
	}
	return d.apply(record)
}

// warn prints the selector's new notes.
func (q *queryFlags) warn(w io.Writer) {
	for _, note := range q.notes.Take() {
		warn(w, note)
	}
}

// warnOfProblems prints the expression's problems whenever there are more of them, because --follow has no end at which
// to report them.
func (r *Reading) warnOfProblems() {
	r.query.warn(r.stderr)
	problems := r.query.evaluator.Problems()
	if r.follows && len(problems) > r.warned {
		warn(r.stderr, "so far, "+strings.Join(problems, "; "))
	}
	r.warned = len(problems) // it falls when a record has a field that was unknown
}
