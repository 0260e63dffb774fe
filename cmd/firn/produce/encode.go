package produce

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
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
	SchemaFlags
	named map[inputSchema]*schema.Encoder
}

func (e *encoder) check(given func(flag string) bool, format string) error {
	if err := e.Check(given); err != nil {
		return err
	}
	if given("registry") && !given("schema") && !given("key-schema") && format != records.FormatJSON &&
		format != records.FormatJSONLines {
		return errors.New("--registry requires --schema, --key-schema or --format json")
	}
	return nil
}

// start loads the schemas named by --schema and --key-schema, so that a wrong name fails before any input is read.
func (e *encoder) start(session *cli.Session) error {
	e.named = map[inputSchema]*schema.Encoder{}
	_, _, err := e.Load(session)
	return err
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
	chosen.SetHeader(record, f.header)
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
