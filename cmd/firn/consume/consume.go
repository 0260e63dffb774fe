package consume

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
)

// Request holds the flags and arguments of `firn consume`.
type Request struct {
	regex         bool
	Offset        string
	fromBeginning bool
	Partitions    []int32
	Limit         int64
	Follow        bool
	Isolation     cli.IsolationFlag
	control       bool
	rack          string
	inOrder       bool
	scratchDir    string
	filters       reader.FilterFlags

	format     string
	keys       bool
	separator  string
	delimiter  string
	null       string
	metaOnly   bool
	NoProgress bool

	membershipFlags
	bucket   bucketFlags
	registry *cli.RegistryFlag
	query    queryFlags

	Choice  topicChoice
	Offsets records.OffsetRange
	filter  selector.Criteria
	decoder *decoder
	// Held has the partitions whose spans an open transaction has cut short. Spans sets it.
	Held records.Held
	// countRecords, if true, makes `-o -N` go back N records instead of N offsets. It is false for benchmarks, because
	// counting would read the records before the measurement.
	countRecords bool
}

// Command is `firn consume`.
func Command() *cobra.Command {
	request := Request{countRecords: true}
	cmd := &cobra.Command{
		Use:   "consume TOPIC…",
		Short: "Consume records and print them",
		Long: "Print records from the offset given by -o to the end offset that each partition has when the command\n" +
			"starts. With --follow, keep printing new records; an interrupt then exits with status 0. If a leader\n" +
			"refuses the connection at startup, the command waits up to 15 seconds for a new leader.\n\n" +
			"By default, only committed records are printed. An open transaction holds back the later records of\n" +
			"its partitions, and the command says so on stderr.\n\n" +
			"With --group, share the partitions with the other members of the group and resume from the committed\n" +
			"offsets. Offsets are committed after the records have been written to the output, so none are\n" +
			"skipped. If the command is killed or a commit fails, the next member prints the uncommitted records\n" +
			"again.\n\n" +
			shareHelp +
			orderHelp + newestHelp + windowHelp + whereHelp +
			"With --from-bucket, read remote segments directly from the object store, in parallel, and then the\n" +
			"newer records from the brokers. The objects are pinned over --http until the command exits. With\n" +
			"--no-broker, only remote segments are read, and the exit status is 3 if the backup has more.\n\n" +
			decodeHelp +
			"Times before 1970 work, as in -o @1960-01-01, also with --from-bucket and in `firn group seek`. The\n" +
			"Kafka protocol has no negative timestamps, so the command scans all records before the first one of\n" +
			"1970 or later.\n\n" +
			"A layout for -f is text with percent verbs: %t topic, %p partition, %o offset, %k key, %v value, %d\n" +
			"timestamp, %h{%k=%v;} each header, %H number of headers, %K %V %T lengths, %e leader epoch,\n" +
			"%a{timestamp-type}, %a{compression}, %x producer id, %y producer epoch, %[ log start offset, %| last\n" +
			"stable offset, %] high watermark, %i count, %% a percent sign, and \\t \\n \\r \\\\ \\xNN. Numbers are\n" +
			"ascii, or %V{big32}, {hex8}, {little16}, {byte} and so on; text may be %v{hex}, {base64},\n" +
			"{unpack{…}}; times may be %d{go#RFC3339#} or %d{strftime#%F#}.",
		Example: "  firn consume flights -n 5\n" +
			"  firn consume flights -o -10 --follow\n" +
			"  firn consume flights --since 2013-01-13 --until 24h -f '%d{go#DateTime#} %k %v\\n'\n" +
			"  firn consume flights -f json --filter-key ^N14\n" +
			"  firn consume flights --where 'from == \"JFK\" && departure_delay_min > 60' --count\n" +
			"  firn consume flights --key N14228 --fields record.time,from,to -f csv\n" +
			"  firn consume -r '^flights' --where 'carrier == \"HA\"' --in-order\n" +
			"  firn consume flights --decode >values.jsonl     # JSON, also from Avro or Protobuf\n" +
			"  firn consume flights --group billing --follow\n" +
			"  firn group config workers -c share.auto.offset.reset=earliest\n" +
			"  firn consume flights --share workers -n 5\n" +
			"  firn consume flights --from-bucket --resume flights.json -f json >>flights.jsonl",
		Args: cli.Takes(cobra.MinimumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	request.addReadingFlags(cmd.Flags())
	request.addPrintingFlags(cmd.Flags())
	request.membershipFlags.addFlags(cmd)
	request.bucket.addFlags(cmd)
	request.addFilterFlags(cmd)
	request.query.addFlags(cmd.Flags())
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 0)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if request.format == cli.FormatHelp {
			return request.writeSchema(cmd.OutOrStdout())
		}
		output, err := request.check(cmd, args)
		if err != nil {
			return cli.UsageError(cmd, err)
		}
		cli.NoteTimeRange(cmd.ErrOrStderr(), request.Offsets)
		reader.LimitHeap(cmd.Context())
		if request.Follow {
			brokers.UnreachableTimeout = 0 // --follow waits indefinitely for the cluster
		}
		if err := request.query.finish(cmd, request.run(cmd, brokers, output)); err != nil {
			return err
		}
		return request.decoder.result()
	}
	cli.CompleteFlag(cmd, "offset", "start", "end", "-10", "@-1h", "@-1d")
	return cli.FinishStreaming(cmd, &request.format, FormatCSV)
}

func (c *Request) addReadingFlags(flags *pflag.FlagSet) {
	flags.BoolVarP(&c.regex, "regex", "r", false,
		"treat TOPIC as a regular expression; with --follow, also read matching topics created later")
	flags.StringVarP(&c.Offset, "offset", "o", "start", records.OffsetRangeHelp)
	flags.BoolVar(&c.fromBeginning, "from-beginning", false, "the same as -o start, which is the default")
	flags.Int32SliceVarP(&c.Partitions, "partitions", "p", nil, "read only these partitions")
	flags.Int64VarP(&c.Limit, "num", "n", 0, "stop after this many records")
	flags.BoolVarP(&c.Follow, "follow", "F", false, "keep waiting for new records at the end")
	c.Isolation.AddFlag(flags)
	flags.BoolVar(&c.control, "print-control-records", false, "also print transaction markers")
	flags.BoolVar(&c.inOrder, "in-order", false, "merge the partitions of all topics by timestamp")
	flags.StringVar(&c.scratchDir, "scratch", "", "in-order: `DIR` for temporary files (default $TMPDIR)")
	flags.StringVar(&c.rack, "rack", "", "fetch from replicas in this rack, if there are any")
}

func (c *Request) addFilterFlags(cmd *cobra.Command) {
	c.filters.Add(cmd, "decode Avro, Protobuf and JSON Schema to JSON: all, key, value, none, or auto (for filters, and\n"+
		"for text on a terminal)")
	c.registry = cli.AddRegistryFlag(cmd)
}

func (c *Request) addPrintingFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&c.format, "format", "f", records.FormatText,
		"output format: text (one value per line), json (one complete record per line), csv (position,\n"+
			"timestamp, key and value), or a percent layout such as '%t %p %o %d{go#RFC3339#} %k %v\\n'; help lists the\n"+
			"JSON fields")
	flags.BoolVar(&c.keys, "keys", false, "text: print the key and a tab before the value")
	flags.StringVarP(&c.separator, "key-separator", "K", "", "text: print the key and this separator before the value")
	flags.StringVarP(&c.delimiter, "delimiter", "D", `\n`, "text: print this after each record")
	flags.StringVarP(&c.null, "null", "Z", "",
		"text and layouts: print this for a null key or value (-Z alone prints NULL; by default null prints as empty)")
	flags.Lookup("null").NoOptDefVal = "NULL"
	flags.BoolVar(&c.metaOnly, "meta-only", false,
		"json: print the sizes of keys, values and headers instead of their content")
	flags.BoolVar(&c.NoProgress, "no-progress", false, "do not show progress on a terminal")
}

func (c *Request) writeSchema(w io.Writer) error {
	if c.metaOnly {
		return cli.WriteSchema[records.MetaJSON](w)
	}
	return cli.WriteSchema[records.JSON](w)
}

// check validates the flags without contacting the cluster, and returns the record formatter.
func (c *Request) check(cmd *cobra.Command, args []string) (records.Output, error) {
	fromBucket := 1
	if c.inOrder {
		fromBucket = len(args)
	}
	args, err := c.bucket.check(cmd.Flags().Changed, args, fromBucket)
	if err != nil {
		return nil, err
	}
	if err := c.checkOrder(cmd.Flags().Changed); err != nil {
		return nil, err
	}
	if c.Choice, err = newTopicChoice(args, c.regex); err != nil {
		return nil, err
	}
	if c.Offsets, err = records.ParseOffsetRange(c.Offset, time.Now()); err != nil {
		return nil, err
	}
	if c.fromBeginning && c.Offsets.From.Kind != records.AtStart {
		return nil, errors.New("--from-beginning cannot be combined with another start in -o")
	}
	if c.Follow && c.Offsets.Bounded {
		return nil, errors.New("--follow cannot be combined with an end in -o")
	}
	if c.Limit < 0 {
		return nil, errors.New("-n must not be negative")
	}
	if err = c.checkMembership(cmd.Flags().Changed); err != nil {
		return nil, err
	}
	if c.filter, err = c.filters.Criteria(time.Now(), cmd.ErrOrStderr()); err != nil {
		return nil, err
	}
	if err = c.checkQuery(cmd); err != nil {
		return nil, err
	}
	if c.decoder, err = c.newDecoder(cmd, cli.IsTerminal(cmd.OutOrStdout())); err != nil {
		return nil, err
	}
	output, err := c.output(cli.HasColours(cmd.OutOrStdout()), cmd.Flags().Changed("null"))
	if err == nil && cli.IsTerminal(cmd.OutOrStdout()) {
		output = c.forTerminal(output)
	}
	return output, err
}

// output validates the output flags, and returns the function that formats a record.
func (c *Request) output(colours, showNull bool) (records.Output, error) {
	isJSON := c.format == records.FormatJSON || c.format == records.FormatJSONLines
	switch {
	case c.keys && c.separator != "":
		return nil, errors.New("--keys and --key-separator are mutually exclusive")
	case c.format != records.FormatText && (c.keys || c.separator != "" || c.delimiter != `\n`):
		return nil, errors.New("--keys, --key-separator and --delimiter require --format text")
	case c.metaOnly && !isJSON:
		return nil, errors.New("--meta-only requires --format json")
	case showNull && isJSON:
		return nil, errors.New("--null applies only to text and layouts: JSON has its own null")
	case c.format == FormatCSV && (showNull || c.bucket.resume != ""):
		return nil, errors.New("--format csv cannot be combined with --null or --resume")
	case c.query.replacesOutput():
		return c.query.output(c.format), nil
	case c.format == FormatCSV:
		return records.NewCSVOutput(c.query.raw), nil
	case c.metaOnly:
		return records.AppendMetaJSON, nil
	}
	return c.textOutput(colours, showNull)
}

// textOutput returns the function that formats a record as text, as JSON or with a layout.
func (c *Request) textOutput(colours, showNull bool) (records.Output, error) {
	var form records.OutputForm
	if colours {
		form.BeforeKey, form.AfterKey = cli.ColourKey, cli.ColourEnd
	}
	if c.keys {
		form.Separator = []byte("\t")
	}
	if showNull {
		form.Null = []byte(c.null)
	}
	var err error
	if c.separator != "" {
		if form.Separator, err = records.Unescape(c.separator); err != nil {
			return nil, err
		}
	}
	if form.Delimiter, err = records.Unescape(c.delimiter); err != nil {
		return nil, err
	}
	return records.NewOutput(c.format, form)
}

// TopicSpans holds the offset ranges to read, by topic and partition.
type TopicSpans map[string]map[int32]records.Span

// Spans resolves the request to offset ranges, using the partitions' current offsets.
func (c *Request) Spans(client *cli.Session) (TopicSpans, error) {
	topics, err := c.Choice.find(client)
	if err != nil {
		return nil, err
	}
	if err := c.checkPartitions(topics); err != nil {
		return nil, err
	}
	var spans TopicSpans
	err = client.Retry(func() (err error) {
		spans, err = c.spansOf(client, topics)
		return err
	})
	return spans, err
}

func (c *Request) spansOf(client *cli.Session, topics kadm.TopicDetails) (TopicSpans, error) {
	bounds, err := records.ListBounds(client.Ctx, client.Client, c.Offsets, c.Isolation.Level(), cli.SortedKeys(topics))
	if err != nil {
		return nil, err
	}
	spans := make(TopicSpans, len(topics))
	c.Held = records.Held{}
	for topic, detail := range topics {
		partitions := slices.DeleteFunc(detail.Partitions.Numbers(), func(partition int32) bool {
			return len(c.Partitions) > 0 && !slices.Contains(c.Partitions, partition)
		})
		if spans[topic], err = c.resolve(client, bounds, topic, partitions); err != nil {
			return nil, err
		}
		bounds.Held(&c.Held, topic, partitions)
	}
	return spans, nil
}

func (c *Request) checkPartitions(topics kadm.TopicDetails) error {
	for _, partition := range c.Partitions {
		for topic, detail := range topics {
			if _, ok := detail.Partitions[partition]; !ok {
				return cli.NoPartition(topic, partition, len(detail.Partitions))
			}
		}
	}
	return nil
}
