package produce

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/textfile"
)

const encodeHelp = "" +
	"Schemas: --schema and --key-schema encode JSON as Avro, Protobuf or JSON Schema, with a schema from\n" +
	"the registry. Null stays null, and a record that does not match stops the command. Without these\n" +
	"flags, the output of `firn consume --decode -f json` is encoded with the schema ids that it names.\n\n"

// maxEncoders limits the cache of parsed schemas. Few inputs use more schemas than this.
const maxEncoders = 1000

// encoder converts keys and values from JSON to the wire format of their schemas.
type encoder struct {
	keys, values encodedField
	inHeader     bool
	registry     *cli.RegistryFlag

	session *cli.Session
	source  *schema.Client // the schema registry client; nil until it is needed
	named   map[inputSchema]*schema.Encoder
}

// encodedField holds the schema flags for either keys or values.
type encodedField struct {
	name, header     string
	version, message string
	encoder          *schema.Encoder // encoder for --schema or --key-schema; nil if that flag is not set
}

func (e *encoder) addFlags(cmd *cobra.Command) {
	e.keys = encodedField{name: "key", header: schema.KeyHeader}
	e.values = encodedField{name: "value", header: schema.ValueHeader}
	flags := cmd.Flags()
	flags.StringVar(&e.values.version, "schema", "", "encode JSON values with the schema `SUBJECT[:VERSION]`")
	flags.StringVar(&e.keys.version, "key-schema", "", "encode JSON keys with the schema `SUBJECT[:VERSION]`")
	flags.StringVar(&e.values.message, "message", "", "Protobuf message `NAME` for --schema (default the first)")
	flags.StringVar(&e.keys.message, "key-message", "", "Protobuf message `NAME` for --key-schema (default the first)")
	flags.BoolVar(&e.inHeader, "schema-in-header", false,
		"put the schema's GUID into a record header, instead of its id before the data")
	e.registry = cli.AddRegistryFlag(cmd)
}

// check validates the schema flags. It rejects combinations that would silently leave records unencoded, such as
// --message without --schema.
func (e *encoder) check(given func(flag string) bool, format string) error {
	for _, field := range []struct{ prefix, version string }{{"", e.values.version}, {"key-", e.keys.version}} {
		flag := field.prefix + "schema"
		if _, _, err := schema.ParseVersion(field.version); err != nil && given(flag) {
			return fmt.Errorf("--%s: %w", flag, err)
		}
		if given(field.prefix+"message") && !given(flag) {
			return fmt.Errorf("--%smessage requires --%s", field.prefix, flag)
		}
	}
	switch {
	case given("schema") || given("key-schema"):
	case e.inHeader:
		return errors.New("--schema-in-header requires --schema or --key-schema")
	case given("registry") && format != records.FormatJSON && format != records.FormatJSONLines:
		return errors.New("--registry requires --schema, --key-schema or --format json")
	}
	return nil
}

// start loads the schemas named by --schema and --key-schema, so that a wrong name fails before any input is read.
func (e *encoder) start(session *cli.Session) (err error) {
	e.session, e.named = session, map[inputSchema]*schema.Encoder{}
	for _, field := range []*encodedField{&e.keys, &e.values} {
		if field.version == "" {
			continue
		}
		if field.encoder, err = e.forVersion(field); err != nil {
			return fmt.Errorf("schema %s: %w", field.version, err)
		}
	}
	return nil
}

func (e *encoder) connect() (err error) {
	if e.source == nil {
		e.source, err = e.registry.Open(e.session.Ctx, e.session)
	}
	return err
}

func (e *encoder) forVersion(field *encodedField) (*schema.Encoder, error) {
	if err := e.connect(); err != nil {
		return nil, err
	}
	subject, version, _ := schema.ParseVersion(field.version) // encoder.check has already validated it
	stored, err := e.source.Version(e.session.Ctx, subject, version)
	if errors.Is(err, schema.ErrNotFound) {
		return nil, fmt.Errorf("%w: see `firn schema list`, or register it with `firn schema add`", schema.ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	id := schema.ID{Number: stored.ID}
	if e.inHeader {
		if id, err = schema.ParseID(stored.GUID); err != nil {
			return nil, errors.New("the registry returns no GUID: remove --schema-in-header")
		}
	}
	return e.load(id, stored, field.message)
}

func (e *encoder) load(id schema.ID, stored schema.Stored, message string) (*schema.Encoder, error) {
	parsed, err := schema.Load(e.session.Ctx, e.source, stored)
	if err != nil {
		return nil, err
	}
	return schema.NewEncoder(id, parsed, message)
}

// inputSchema identifies a schema that a line of the input refers to. It includes the topic, which determines the
// schema registry context in which the id is looked up.
type inputSchema struct {
	records.Schema
	topic string
}

// forInput returns the encoder for a schema that a line of the input names.
func (e *encoder) forInput(named inputSchema) (found *schema.Encoder, err error) {
	if found = e.named[named]; found != nil {
		return found, nil
	}
	id := schema.ID{Number: named.ID}
	if named.ID <= 0 {
		if id, err = schema.ParseID(named.GUID); err != nil {
			return nil, errors.New(`its schema needs a positive "id" or a "guid"`)
		}
	}
	if err := e.connect(); err != nil {
		return nil, err
	}
	stored, err := e.source.ForTopic(named.topic).Schema(e.session.Ctx, id)
	if err == nil {
		found, err = e.load(id, stored, named.Message)
	}
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", id, err)
	}
	if len(e.named) == maxEncoders {
		clear(e.named)
	}
	e.named[named] = found
	return found, nil
}

// apply encodes a record's key and value in place.
func (e *encoder) apply(record *kgo.Record) (err error) {
	named := records.SchemasOf(record)
	record.Context = nil // the context carried the input's schemas; clear it so that kgo sets its own
	if record.Key, err = e.field(&e.keys, named.KeySchema, record, record.Key); err != nil {
		return err
	}
	record.Value, err = e.field(&e.values, named.ValueSchema, record, record.Value)
	return err
}

func (e *encoder) field(f *encodedField, named *records.Schema, record *kgo.Record, text []byte,
) (data []byte, err error) {
	chosen := f.encoder
	if text == nil || chosen == nil && named == nil {
		return text, nil
	}
	if chosen == nil {
		if chosen, err = e.forInput(inputSchema{*named, record.Topic}); err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	if textfile.HasMark(text) { // --format raw leaves a byte order mark in place
		text = textfile.Decode(text)
	}
	encode := chosen.Encode
	if named != nil {
		encode = chosen.EncodeJSON
	}
	if data, err = encode(text); err != nil {
		return nil, f.explain(text, err)
	}
	// Replace or remove any schema header from the input, because consumers would prefer it to the new schema id.
	if header := chosen.Header(); !slices.Equal(header, schema.Header(record, f.header)) {
		record.Headers = slices.DeleteFunc(record.Headers, func(h kgo.RecordHeader) bool {
			return h.Key == f.header || h.Key == schema.ApicurioHeader(f.header)
		})
		if header != nil {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: f.header, Value: header})
		}
	}
	return data, nil
}

// explain returns a helpful error for text that failed to encode. It recognizes blank lines and multi-line JSON, and
// reports anything else as a schema mismatch.
func (f *encodedField) explain(text []byte, err error) error {
	switch string(bytes.TrimSpace(text)) {
	case "":
		return fmt.Errorf("the %s is empty: remove blank lines, or send null with --null-%[1]s", f.name)
	case "{", "[":
		return fmt.Errorf("the %s is incomplete JSON: put each on one line, as `jq -c` does, or use -f raw", f.name)
	}
	return fmt.Errorf("the %s does not match its schema: %w", f.name, err)
}
