package produce

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
)

// produceRequest is the command line of `produce`.
type produceRequest struct {
	topic       string // if empty, each record must name its topic
	inputs      []string
	format      string
	separator   string
	delimiter   string
	exact       bool // --delimiter was given, even if with the default value
	key         string
	hasKey      bool
	headers     []string
	partition   int32
	repartition bool
	nullValue   bool
	nullKey     bool
	timestamp   string
	force       bool

	SendingFlags
	hasTimeout   bool
	sync         bool
	reportFormat string
	noProgress   bool
	transaction  transactionFlags
	encoder      encoder
}

// Command is `firn produce`.
func Command() *cobra.Command {
	var request produceRequest
	cmd := &cobra.Command{
		Use:   "produce [TOPIC]",
		Short: "Produce records from standard input or files",
		Long: "Produce one record for each line of standard input or of files, and report the count on stderr. The\n" +
			"exit status is 0 only if the cluster has acknowledged every record. Without TOPIC, JSON input or a\n" +
			"layout with %t names the topic of each record.\n\n" +
			"Retriable errors, such as NOT_ENOUGH_REPLICAS, a leader change or a full disk, are retried until\n" +
			"nothing has been acknowledged for --timeout. After an interrupt, the command stops reading, waits up\n" +
			"to five seconds for outstanding acknowledgements, reports the count and exits with status 1. An\n" +
			"error or an interrupt aborts a transaction. On a linked topic, the command waits for the promotion,\n" +
			"without a limit unless you set --timeout.\n\n" +
			"Without --force, the command stops at the first record that is older than the topic's retention.ms,\n" +
			"because the topic would delete it at once.\n\n" +
			"Text: lines end with LF or CRLF. A byte order mark is removed, and selects UTF-16 if it is for\n" +
			"UTF-16. Text that is not UTF-8 is sent unchanged, with one warning. -D '\\n' and -f raw keep every\n" +
			"byte.\n\n" +
			"JSON: a sequence of objects, or one array. timestamp is Unix milliseconds or text such as\n" +
			"2013-01-31T10:00:00Z. A key, value or header value that is neither a string nor null is sent as\n" +
			"JSON, exactly as written. Unknown fields are rejected.\n\n" +
			encodeHelp +
			"A layout for -f is text with percent verbs: %k key, %v value, %p partition, %t topic, %d timestamp\n" +
			"in ms, %H number of headers and then %h{%k=%v;} each header, %K %V %T size of the next field, %% a\n" +
			"percent sign, and \\t \\n \\r \\\\ \\xNN. Sizes and numbers are ascii, or %V{big32}, {big64}, {little16},\n" +
			"{hex8}, {byte}, {3} and so on; keys and values may be %v{hex}, {base64}, {json}, {re#…#}. A field\n" +
			"without a size ends at the text that follows it. A field without a verb is null. An empty field is\n" +
			"not null unless you use -Z or --null-key.",
		Example: "  firn topic create notes && echo hello | firn produce notes\n" +
			"  printf 'a:1\\nb:2\\n' | firn produce notes -K :\n" +
			"  echo | firn produce notes -k a -Z             # a tombstone\n" +
			"  firn produce notes -f raw -i photo.jpg --sync\n" +
			"  firn consume flights -n 5 -f '%K{big32}%k%V{big32}%v' >dump.bin\n" +
			"  firn produce notes -f '%K{big32}%k%V{big32}%v' -i dump.bin\n" +
			"  firn topic create copy -c retention.ms=-1\n" +
			"  firn consume flights -f json | firn produce copy -f json\n" +
			"  firn produce orders --schema orders-value -i orders.jsonl\n" +
			"  firn consume -r '^flights' -f json | firn produce -f json -b other:9092",
		Args: cli.Takes(cobra.MaximumNArgs(1)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	request.addInputFlags(cmd.Flags())
	request.addSendingFlags(cmd.Flags())
	request.encoder.Add(cmd)
	completeProduce(cmd, brokers)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if request.format == cli.FormatHelp {
			return cli.WriteSchema[records.JSON](cmd.OutOrStdout())
		}
		if len(args) == 1 {
			request.topic = args[0]
		}
		request.settle(cmd.Flags().Changed)
		return request.run(cmd, brokers)
	}
	return cli.FinishStreaming(cmd, &request.format, records.FormatRaw)
}

func (p *produceRequest) addInputFlags(flags *pflag.FlagSet) {
	flags.StringArrayVarP(&p.inputs, "input", "i", nil,
		"read this file instead of standard input (repeatable; - is standard input)")
	flags.StringVarP(&p.format, "format", "f", records.FormatText,
		"input format: text (one value per line), json (objects as printed by consume -f json, or an array of them),\n"+
			"raw (each input is one value), or a percent layout such as '%k %v\\n'; help lists the JSON fields")
	flags.StringVarP(&p.separator, "key-separator", "K", "",
		"text: separator between key and value, such as : or \\t")
	flags.StringVarP(&p.delimiter, "delimiter", "D", `\n`,
		"text: record delimiter, such as ; or \\x00. If set, even to \\n, all other bytes are sent unchanged.\n"+
			"Otherwise lines end with LF or CRLF, and are UTF-8, or UTF-16 with a byte order mark")
	flags.StringVarP(&p.key, "key", "k", "", "key for records that have none")
	flags.StringArrayVarP(&p.headers, "header", "H", nil, "add the header KEY=VALUE to every record (repeatable)")
	flags.Int32VarP(&p.partition, "partition", "p", records.AnyPartition,
		"send all records to this partition; -1 uses the partition in the input, or else --partitioner")
	flags.BoolVar(&p.repartition, "repartition", false,
		"choose partitions with --partitioner, even if the input names them")
	flags.BoolVarP(&p.nullValue, "null-value", "Z", false, "send empty values as null (tombstones)")
	flags.BoolVar(&p.nullKey, "null-key", false, "send empty keys as null")
	flags.StringVar(&p.timestamp, "timestamp", "",
		"timestamp for records that have none: Unix ms, 2013-01-31, RFC 3339 or -2h (default now)")
}

func (p *produceRequest) addSendingFlags(flags *pflag.FlagSet) {
	p.AddFlags(flags)
	flags.BoolVar(&p.sync, "sync", false,
		"wait for each record to be acknowledged before sending the next, and print its partition and offset;\n"+
			"--linger defaults to 0")
	flags.StringVarP(&p.reportFormat, "output-format", "o", "",
		"print each acknowledged record to stdout: json, or a percent layout such as '%t %p %o\\n'")
	flags.BoolVar(&p.force, "force", false, "also write records that are older than the topic's retention")
	flags.BoolVar(&p.noProgress, "no-progress", false, "do not show progress on a terminal")
	p.transaction.addFlags(flags)
}

func completeProduce(cmd *cobra.Command, brokers *cli.BrokerFlag) {
	cmd.ValidArgsFunction = cli.CompleteTopics(brokers, 1)
	CompleteSending(cmd)
}

// settle sets the defaults that depend on other flags.
func (p *produceRequest) settle(given func(flag string) bool) {
	p.hasKey, p.exact, p.hasTimeout = given("key"), given("delimiter"), given("timeout")
	p.SendingFlags.Settle(given)
	if p.sync && !given("linger") {
		p.Linger = 0
	}
	if p.sync && p.reportFormat == "" {
		p.reportFormat = syncReport
	}
}

// recordDefaults holds the command-line defaults and overrides that apply to each record.
type recordDefaults struct {
	topic     string // overrides the record's topic; if empty, the record must name one
	key       []byte
	headers   []kgo.RecordHeader
	timestamp time.Time
	partition int32
	byKey     bool // ignore the input's partitions
	nullValue bool
	nullKey   bool
}

func (p *produceRequest) defaults() (recordDefaults, error) {
	if p.Acks == "0" && (p.sync || p.reportFormat != "") {
		return recordDefaults{}, errors.New("--acks 0 gets no response: --sync and --output-format require an " +
			"acknowledgement")
	}
	defaults := recordDefaults{topic: p.topic, partition: p.partition, byKey: p.repartition, nullValue: p.nullValue,
		nullKey: p.nullKey}
	if p.topic == "" && p.format != records.FormatJSON && p.format != records.FormatJSONLines &&
		!strings.Contains(p.format, "%t") {
		return defaults, errors.New("missing topic: firn produce TOPIC (only JSON lines and layouts with %t name one)")
	}
	if p.hasKey {
		defaults.key = []byte(p.key)
	}
	if p.hasKey && p.separator != "" {
		return defaults, errors.New("--key and --key-separator are mutually exclusive")
	}
	if p.partition != records.AnyPartition && p.repartition {
		return defaults, errors.New("--partition and --repartition are mutually exclusive")
	}
	if p.format != records.FormatText && p.describesText() {
		return defaults, errors.New("--key-separator and --delimiter require --format text")
	}
	for _, text := range p.headers {
		header, err := records.ParseHeader(text)
		if err != nil {
			return defaults, err
		}
		defaults.headers = append(defaults.headers, header)
	}
	if p.timestamp != "" {
		moment, err := records.ParseTime(p.timestamp, time.Now())
		if err != nil {
			return defaults, fmt.Errorf("--timestamp: %w", err)
		}
		defaults.timestamp = moment
	}
	return defaults, nil
}

// describesText reports whether a flag that requires --format text is set: --key-separator, or a --delimiter other than
// the default.
func (p *produceRequest) describesText() bool {
	return p.separator != "" || p.exact && p.delimiter != `\n`
}

// apply sets the record's key and timestamp if they are missing, appends the headers, and applies the topic, partition
// and null overrides.
func (d *recordDefaults) apply(record *kgo.Record) error {
	if d.topic != "" {
		record.Topic = d.topic
	}
	if record.Topic == "" {
		return errors.New("it names no topic: use firn produce TOPIC")
	}
	if record.Key == nil {
		record.Key = d.key
	}
	record.Headers = append(slices.Clip(record.Headers), d.headers...)
	if record.Timestamp.IsZero() {
		record.Timestamp = d.timestamp
	}
	if d.nullValue && len(record.Value) == 0 {
		record.Value = nil
	}
	if d.nullKey && len(record.Key) == 0 {
		record.Key = nil
	}
	switch {
	case d.partition != records.AnyPartition:
		record.Partition = d.partition
	case d.byKey:
		record.Partition = records.AnyPartition
	}
	return nil
}

// checkPartition rejects a nonexistent partition, with a clearer error than kgo's.
func checkPartition(record *kgo.Record, partitions int32) error {
	if record.Partition >= partitions || record.Partition < records.AnyPartition {
		return fmt.Errorf("partition %d does not exist: topic %s has %d; use --repartition to partition by key",
			record.Partition, record.Topic, partitions)
	}
	return nil
}

// input returns a reader over all inputs. It checks up front that the files exist; the reader opens them one at a time.
func (p *produceRequest) input(stdin io.Reader) (*inputFiles, error) {
	separator, err := records.Unescape(p.separator)
	if err != nil {
		return nil, err
	}
	var delimiter []byte
	if p.exact {
		if delimiter, err = records.Unescape(p.delimiter); err != nil {
			return nil, err
		}
		if len(delimiter) == 0 {
			return nil, errors.New("--delimiter is empty")
		}
	}
	open := func(in io.Reader, note func(text string)) (records.Input, error) {
		return records.NewInput(in, p.format, records.TextForm{Separator: separator, Delimiter: delimiter}, note)
	}
	if _, err := open(strings.NewReader(""), nil); err != nil {
		return nil, err
	}
	names := p.inputs
	if len(names) == 0 {
		names = []string{standardInput}
	}
	for _, name := range names {
		if _, err := os.Stat(name); err != nil && name != standardInput {
			return nil, fmt.Errorf("--input: %w", err)
		}
	}
	return &inputFiles{names: names, stdin: stdin, open: open}, nil
}
