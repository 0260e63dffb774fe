package importer

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // for --time-zone where the system has no zones, as in the container image

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/produce"
	"github.com/firnlog/firn/cmd/firn/topic"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/textfile"
	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// The list of many files is most of the heap, which the garbage collector would let grow to twice its size. A soft
// limit prevents that, unless GOMEMLIMIT sets another.
const (
	manyFiles        = 20_000
	heapBytes        = 96 << 20
	heapBytesPerFile = 1100
)

// request holds the flags of `firn import`.
type request struct {
	reading                      rowfile.Options
	encoding, delimiter, decimal string
	separator                    string
	types                        []string
	noDirectoryFields            bool
	layout                       layout

	key, value, time, partition string
	headers                     []string
	timeFormat, timeZone        string
	repartition, changeMapping  bool
	schemas                     produce.SchemaFlags

	create     bool
	partitions int32
	replicas   int16
	settings   []string
	force      bool

	sending          produce.SendingFlags
	transactionBytes cli.BytesFlag
	id               string
	rejected         string
	noProgress       bool
	dryRun           bool
	acceptChanges    bool
	snapshots        bool
	rotated          bool
	allowDuplicates  bool
}

// Command is `firn import`.
func Command() *cobra.Command {
	var r request
	cmd := &cobra.Command{
		Use:   "import TOPIC FILE…",
		Short: "Import CSV, JSON, Parquet or Avro files into a topic, exactly once",
		Long: "Import the rows of CSV, TSV, JSON Lines, JSON, Parquet or Avro files into a topic. Each row becomes a\n" +
			"record with a JSON value. The format is detected from the content, also inside gzip, zstd, bzip2, lz4\n" +
			"or zip. Text without evidence of a format is refused; --input-format lines takes each line as a value.\n\n" +
			"FILE may be a directory, a pattern with * and **, the URL of a bucket with a prefix or a\n" +
			"pattern, or - for standard input. Files are read in natural order, so 9.json precedes 10.json. A\n" +
			"directory such as year=2013 adds that field to the rows below it.\n\n" +
			"--schema encodes the rows as Avro, Protobuf or JSON Schema, with a schema from the registry. A row that\n" +
			"does not match is invalid. --key-schema encodes --key, or else the fields that the schema names.\n\n" +
			"Archives of topics get their keys, values, timestamps, headers and partitions back, as far as they\n" +
			"have them. These are the files of firn export, the trees of the S3 sinks of Confluent, Aiven and\n" +
			"Lenses, and the output of firn consume -f json or kcat -J.\n\n" +
			"After a failure, run the same command again: it resumes where it stopped, and read_committed\n" +
			"consumers see each row once. The cluster recognizes a file by its content, and an object by its key,\n" +
			"size and ETag, as long as the topic exists (Apache Kafka: for a week after the last run that named it).\n" +
			"A file that has grown continues, and one without its former first row is new. If imported rows have\n" +
			"changed or moved, the command stops and names the choices. Standard input and pipes cannot resume.\n\n" +
			"Invalid rows go to FILE.rejected with the reason, and the exit status is 3.",
		Example: "  firn consume flights --fields time,tail,from,to -f csv >routes.csv\n" +
			"  firn import routes routes.csv --create --key tail --time time\n" +
			"  firn export flights --to out\n" +
			"  firn import copy out/ --create\n" +
			"  firn import sales sales.csv --create --encoding latin1 --decimal comma --time day --time-format '%d/%m/%Y'\n" +
			"  firn import orders orders.jsonl --create --schema orders-value --key id\n" +
			"  firn import archived 's3://archive/topics/flights/' --create --dry-run",
		Args: cli.Takes(cobra.MinimumNArgs(2)),
	}
	brokers := cli.AddBrokerFlag(cmd)
	r.addReadingFlags(cmd.Flags())
	r.addRecordFlags(cmd.Flags())
	r.schemas.Add(cmd)
	r.addSendingFlags(cmd.Flags())
	cli.CompleteFlag(cmd, "layout", layoutNames()...)
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return cli.CompleteTopics(brokers, 1)(cmd, args, word)
	}
	return cli.PrintResult(cmd, func(cmd *cobra.Command, args []string) (*imported, error) {
		j := &job{request: &r, brokers: brokers, topic: target{name: args[0]}, messages: cmd.ErrOrStderr()}
		if err := j.settle(cmd.Flags().Changed); err != nil {
			return nil, cli.UsageError(cmd, err)
		}
		var finder archive.Finder
		defer finder.Close()
		began := time.Now()
		inputs, err := findInputs(cmd.Context(), &finder, args[1:], cmd.InOrStdin())
		if err != nil {
			return nil, err
		}
		if len(inputs) > manyFiles && cli.HasOwnProcess(cmd.Context()) && os.Getenv("GOMEMLIMIT") == "" {
			debug.SetMemoryLimit(heapBytes + int64(len(inputs))*heapBytesPerFile)
		}
		j.finder, j.arguments, j.inputs, j.began = &finder, args[1:], inputs, began
		j.noteLeftOut()
		return j.run(cmd.Context())
	})
}

func (r *request) addReadingFlags(flags *pflag.FlagSet) {
	flags.StringVar((*string)(&r.layout), "layout", string(autoLayout),
		"auto; connect, aiven or lenses for the S3 sink of Confluent, Aiven or Lenses; dump for the output of "+
			"firn consume -f json or kcat -J; or plain to take each row as a value")
	flags.StringSliceVar(&r.reading.Base64, "base64", nil,
		"S3 sink: the parts that it wrote in Base64, of key, value and headers, or none")
	flags.StringVar(&r.separator, "separator", "",
		`S3 sink: its format.bytearray.separator, such as '\r\n' (required unless values are JSON or have keys)`)
	flags.StringVar(&r.reading.SinkRows, "sink-rows", "",
		"S3 sink of Aiven or Lenses: envelopes or values (default what the first rows prove)")
	flags.StringVar(&r.reading.EmptyValues, "empty-values", "",
		"S3 sink: tombstones or keep, for the empty values of Aiven's CSV and Lenses' .bytes files")
	flags.StringVar(&r.reading.Format, "input-format", "",
		"csv, jsonl, json, or lines to take each line as a value (default detected from the content and the name)")
	flags.StringVar(&r.encoding, "encoding", "",
		"encoding of text without a byte order mark, such as latin1, utf-16le, windows-1251 or shift-jis (default UTF-8)")
	flags.StringVar(&r.reading.Array, "rows", "", "JSON: field of the outer object that holds the array of rows")
	flags.StringVar(&r.delimiter, "delimiter", "",
		"CSV: character between values, such as ; or \\t (default detected from the content)")
	flags.Int64Var(&r.reading.HeaderLine, "header-line", 0,
		"CSV: line with the column names (default the first below any title)")
	flags.StringSliceVar(&r.reading.Columns, "columns", nil,
		"CSV: column names for a file without a header, or of Aiven's sink; with --header-line they replace the file's")
	flags.StringSliceVar(&r.types, "types", nil,
		"CSV: text, number or boolean for all columns, or COLUMN=TYPE,… (default detected from the first rows)")
	flags.StringVar(&r.decimal, "decimal", "", "CSV: decimal separator: comma for 1.234,5, or point for 1,234.5")
	flags.BoolVar(&r.reading.KeepSpaces, "keep-spaces", false, "CSV: keep spaces around unquoted values")
	flags.StringVar((*string)(&r.reading.Escape), "escape", "",
		`CSV: backslash reads \n, \t and \" as postgres or spark write them; or name one of these, or none (default none)`)
	flags.StringVar((*string)(&r.reading.EmptyRows), "empty-rows", "",
		"CSV: keep or skip rows whose cells are all empty (default keep in a one-column table, otherwise skip)")
	flags.BoolVar(&r.noDirectoryFields, "no-directory-fields", false,
		"do not add fields for directories such as year=2013")
}

func (r *request) addRecordFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&r.key, "key", "k", "", "field to use as the key; a.b names a nested field")
	flags.StringVar(&r.value, "value", "", "field to use as the value (default the row as JSON)")
	flags.StringArrayVarP(&r.headers, "header", "H", nil,
		"header NAME=FIELD, or FIELD for a header of the same name (repeatable)")
	flags.StringVar(&r.partition, "partition", "", "field with the partition (default by key, like the Java producer)")
	flags.BoolVar(&r.repartition, "repartition", false, "partition by key even if the files name partitions")
	flags.StringVar(&r.time, "time", "", "field with the timestamp (default now)")
	flags.StringVar(&r.timeFormat, "time-format", "",
		"format of --time: strftime, such as '%d/%m/%Y %H:%M', or unix, unix-ms, unix-us, unix-ns, excel")
	flags.StringVar(&r.timeZone, "time-zone", "UTC", "time zone for times without one, such as Europe/Berlin or +05:30")
	flags.BoolVar(&r.changeMapping, "change-mapping", false,
		"allow other flags for the key, value, time, headers or partition, or other schemas, than earlier runs had")
}

func (r *request) addSendingFlags(flags *pflag.FlagSet) {
	flags.BoolVar(&r.create, "create", false, "create the topic if it is missing, with settings that keep old records")
	flags.Int32VarP(&r.partitions, "partitions", "p", -1,
		"with --create: number of partitions; -1 for as many as the files need, or the cluster's default")
	flags.Int16VarP(&r.replicas, "replicas", "r", -1, "with --create: replication factor; -1 for the cluster's default")
	flags.StringArrayVarP(&r.settings, "config", "c", nil, "with --create: topic setting KEY=VALUE (repeatable)")
	flags.BoolVar(&r.force, "force", false,
		"import even if the first rows are all invalid, the offsets of a sink's files overlap, or the topic would delete "+
			"the records immediately or overwrite their timestamps")
	flags.StringVar(&r.id, "id", "", "name of this import; use a new name to import the same file again")
	flags.StringVar(&r.rejected, "rejected", "",
		"directory for the files of rejected rows (default next to each file, or the working directory)")
	r.transactionBytes = defaultTransactionBytes
	flags.Var(&r.transactionBytes, "transaction-size", "commit after about this many bytes, and at least every 5s")
	flags.BoolVar(&r.acceptChanges, "accept-changes", false,
		"continue a file after its last committed row, even if the rows before have changed")
	flags.BoolVar(&r.snapshots, "snapshots", false,
		"import all rows of a file that has changed or grown, as for a nightly snapshot")
	flags.BoolVar(&r.rotated, "rotated", false,
		"take a changed file for a new one, and continue files that have grown or moved, as for logs with a banner")
	flags.BoolVar(&r.allowDuplicates, "allow-duplicates", false,
		"continue although a restore has kept records that may be rows of these files")
	flags.BoolVar(&r.dryRun, "dry-run", false, "read the files and report what would be imported, but change nothing")
	flags.BoolVar(&r.noProgress, "no-progress", false, "do not show progress on a terminal")
	r.sending.AddTransactionalFlags(flags)
	r.sending.BufferBytes = bufferBytes
}

// settle validates and parses the flags, without opening files or contacting the cluster.
func (j *job) settle(given func(flag string) bool) (err error) {
	for _, pair := range [][2]string{
		{"partitions", "create"}, {"replicas", "create"}, {"config", "create"},
		{"time-format", "time"}, {"time-zone", "time"}, {"registry", "schema"},
	} {
		// A schema may have times too.
		if given(pair[0]) && !given(pair[1]) && (pair[1] == "create" || !given("schema") && !given("key-schema")) {
			return fmt.Errorf("--%s requires --%s", pair[0], pair[1])
		}
	}
	if err := j.schemas.Check(given); err != nil {
		return err
	}
	if j.partition != "" && j.repartition {
		return errors.New("--partition and --repartition are mutually exclusive")
	}
	if j.snapshots && (j.acceptChanges || j.rotated) {
		return errors.New("--snapshots is mutually exclusive with --accept-changes and --rotated")
	}
	if j.clientOptions, err = j.sending.Options(); err != nil {
		return err
	}
	if j.configs, err = topic.ParseConfigs(j.settings); err != nil {
		return err
	}
	if j.mapping, err = j.newMapping(); err != nil {
		return err
	}
	j.reading.Fields, j.reading.Cache = j.mapping.fields, new(rowfile.Cache)
	return j.settleReading()
}

func (r *request) settleReading() (err error) {
	if err := r.settleLayout(); err != nil {
		return err
	}
	if !slices.Contains([]string{"", rowfile.CSV, rowfile.JSONLines, rowfile.JSON, rowfile.Lines}, r.reading.Format) {
		return fmt.Errorf("unknown --input-format %q: use csv (with any delimiter), jsonl, json or lines", r.reading.Format)
	}
	if r.reading.Array != "" && r.reading.Format == rowfile.Lines {
		return errors.New("--rows and --input-format lines are mutually exclusive")
	}
	if !slices.Contains([]rowfile.Escape{
		"", rowfile.EscapeBackslash, rowfile.EscapePostgres, rowfile.EscapeSpark, rowfile.EscapeNone,
	}, r.reading.Escape) {
		return fmt.Errorf("unknown --escape %q: use backslash, postgres, spark or none", r.reading.Escape)
	}
	if empty := r.reading.EmptyRows; empty != "" && empty != rowfile.KeepEmptyRows && empty != rowfile.SkipEmptyRows {
		return fmt.Errorf("unknown --empty-rows %q: use keep or skip", empty)
	}
	if r.reading.HeaderLine < 0 {
		return errors.New("--header-line counts from 1")
	}
	if r.encoding != "" {
		if r.reading.Encoding, err = textfile.Encoding(r.encoding); err != nil {
			return err
		}
	}
	if r.delimiter != "" {
		delimiter, err := records.Unescape(r.delimiter)
		if err != nil || len(delimiter) != 1 || delimiter[0] > '~' || strings.ContainsAny(string(delimiter), "\"\r\n\x00") {
			return fmt.Errorf("--delimiter %q: use one ASCII character other than a quote or line break", r.delimiter)
		}
		r.reading.Delimiter = delimiter[0]
	}
	marks := map[string]byte{"comma": ',', ",": ',', "point": '.', ".": '.'}
	if r.reading.Decimal = marks[r.decimal]; r.reading.Decimal == 0 && r.decimal != "" {
		return fmt.Errorf("unknown --decimal %q: use comma or point", r.decimal)
	}
	r.reading.Types, err = rowfile.ParseTypes(r.types)
	return err
}

func parseZone(name string) (*time.Location, error) {
	if fixed, err := time.Parse("Z07:00", name); err == nil {
		_, offset := fixed.Zone()
		return time.FixedZone(name, offset), nil
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("unknown --time-zone %q: try Europe/Berlin, +05:30 or Local", name)
	}
	return zone, nil
}
