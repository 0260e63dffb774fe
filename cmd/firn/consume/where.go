package consume

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/where"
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

	evaluator *where.Evaluator // nil without --where and --fields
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
	if !given("where") && !given("fields") {
		return nil
	}
	q.evaluator = where.New(where.Options{Decode: c.typedDecoder(cmd)})
	// A saved position must not pass a possible match.
	q.evaluator.SetStrict(c.group != "" || c.share != "" || c.bucket.resume != "")
	if given("where") {
		if err := q.evaluator.SetExpression(c.filters.Where); err != nil {
			return fmt.Errorf("--where: %w", err)
		}
	}
	if given("fields") {
		if err := q.evaluator.SetFields(q.fields); err != nil {
			return fmt.Errorf("--fields: %w", err)
		}
	}
	return nil
}

// typedDecoder returns a where.Options.Decode that opens the schema registry at the first record that needs it.
func (c *Request) typedDecoder(cmd *cobra.Command) func(string, schema.Frame) (schema.Decoded, error) {
	registries := map[string]*schema.Registry{} // by topic, because an attached topic uses its source's schema ids
	open := sync.OnceValues(func() (*schema.Client, error) {
		if c.bucket.noBroker && !c.decode.registry.Named() {
			return nil, cli.ErrNoRegistry
		}
		return c.decode.registry.Open(cmd.Context(), nil)
	})
	return func(topic string, frame schema.Frame) (schema.Decoded, error) {
		client, err := open()
		if err != nil {
			return schema.Decoded{}, cli.WhereRegistryError(err)
		}
		if registries[topic] == nil {
			registries[topic] = schema.New(client.ForTopic(topic))
		}
		return registries[topic].Decode(cmd.Context(), frame)
	}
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
	if where.IsMismatch(err) {
		return cli.Partial(fmt.Errorf("stopped at %w", err))
	}
	if q.evaluator == nil || err != nil {
		return err
	}
	for _, note := range q.evaluator.Notes() {
		fmt.Fprintf(cmd.ErrOrStderr(), "firn: %s\n", note)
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

// choose returns the form in which to print a record, or nil if the filters reject it.
func (r *Reading) choose(stored *kgo.Record) (shown *kgo.Record, err error) {
	shown, early := stored, r.filter.ReadsContent() // otherwise only the matches need to be decoded
	if early {
		if shown, err = r.decoder.apply(stored); err != nil {
			return nil, err
		}
	}
	if !r.filter.Matches(shown) {
		return nil, nil
	}
	switch matches, err := r.query.evaluator.Match(stored); {
	case !matches:
		return nil, err
	case r.query.replacesOutput():
		return stored, nil
	case early:
		return shown, nil
	}
	return r.decoder.apply(stored)
}

// warnOfProblems prints the expression's problems whenever there are more of them, because --follow has no end at which
// to report them.
func (r *Reading) warnOfProblems() {
	problems := r.query.evaluator.Problems()
	if r.follows && len(problems) > r.warned {
		warn(r.stderr, "so far, "+strings.Join(problems, "; "))
	}
	r.warned = len(problems) // it falls when a record has a field that was unknown
}
