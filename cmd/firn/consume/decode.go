package consume

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

const decodeHelp = "Keys and values with a schema id are decoded to JSON when text goes to a terminal, using the\n" +
	"cluster's own schema registry unless another is named. Pipes, files and other formats get the stored\n" +
	"bytes unless you add --decode, --registry or --where. With --decode, an unavailable registry stops the\n" +
	"command, and data that cannot be decoded is printed as stored and makes the exit status 1. Filters see\n" +
	"the JSON, unless you add --decode=none. --key-encoding applies to filters, and to all output but JSON\n" +
	"records. Control characters are escaped on a terminal.\n\n"

// decoder converts keys and values that have a schema id to JSON. A nil *decoder leaves records unchanged.
type decoder struct {
	ctx          context.Context
	open         func() (*schema.Client, error) // opens the schema registry; nil after the first call
	notes        io.Writer
	keys, values decodedField
	required     bool // true if decoding was requested explicitly, which makes a failure an error
	implied      bool // by --where or --fields, so only an unavailable registry is an error
	suggestOnly  bool // if true, do not decode, but suggest --decode if records have a schema

	client   *schema.Client
	failures int64
	record   kgo.Record // reused for the result of apply
}

// decodedField is the decoding state for either keys or values. Each has its own schema cache, so that failed lookups
// for binary keys that resemble schema ids do not pause the lookups for values.
type decodedField struct {
	name, header string
	wanted       bool
	registries   map[string]*schema.Registry // by topic, because an attached topic uses its source's schema ids
}

// newDecoder validates the decoding flags and returns a decoder, or nil if it would neither decode nor suggest
// --decode. It opens no connection.
func (c *Request) newDecoder(cmd *cobra.Command, terminal bool) (*decoder, error) {
	mode, registry, isText := c.filter.Decoding, c.registry, c.format == records.FormatText
	if registry.URL != "" && !cmd.Flags().Changed("decode") {
		mode = selector.DecodeAll
	}
	noRegistry := c.bucket.noBroker && !registry.Named()
	implied := mode == selector.DecodeAuto && c.query.evaluator != nil && !noRegistry && !c.metaOnly
	if implied {
		mode = selector.DecodeAll
	}
	switch {
	case mode == selector.DecodeNone, mode == selector.DecodeAuto && (!isText || c.metaOnly || c.bucket.wanted()):
		return nil, nil
	case c.metaOnly:
		return nil, errors.New("--meta-only cannot be combined with --decode or --registry")
	case noRegistry:
		return nil, errors.New("--decode with --no-broker requires --registry URL")
	}
	return &decoder{
		ctx: cmd.Context(), notes: cmd.ErrOrStderr(),
		open:     func() (*schema.Client, error) { return registry.Open(cmd.Context(), nil) },
		keys:     decodedField{name: "key", header: schema.KeyHeader, wanted: c.filter.DecodesKeys() && c.usesKeys()},
		values:   decodedField{name: "value", header: schema.ValueHeader, wanted: c.filter.DecodesValues()},
		required: mode != selector.DecodeAuto, implied: implied, suggestOnly: mode == selector.DecodeAuto && !terminal,
	}, nil
}

// usesKeys reports whether keys are printed.
func (c *Request) usesKeys() bool {
	return c.format != records.FormatText || c.keys || c.separator != ""
}

// apply returns the record with its key and value decoded to JSON, where applicable. It does not modify its argument.
// The result is valid until the next call.
func (d *decoder) apply(record *kgo.Record) (_ *kgo.Record, err error) {
	if d == nil || record.Attrs.IsControl() {
		return record, nil
	}
	var schemas records.Schemas
	var key, value []byte
	if key, schemas.KeySchema, err = d.field(&d.keys, record, record.Key); err != nil {
		return nil, err
	}
	if value, schemas.ValueSchema, err = d.field(&d.values, record, record.Value); err != nil {
		return nil, err
	}
	if schemas == (records.Schemas{}) {
		return record, nil
	}
	d.record = *record
	d.record.Key, d.record.Value = key, value
	schemas.Attach(&d.record)
	return &d.record, nil
}

func (d *decoder) field(f *decodedField, record *kgo.Record, data []byte) ([]byte, *records.Schema, error) {
	if !f.wanted {
		return data, nil, nil
	}
	frame, framed := schema.Unframe(data, schema.Header(record, f.header))
	if !framed || selector.HasNoSchemas(record.Topic) {
		return data, nil, nil
	}
	if err := d.connect(); err != nil || !f.wanted {
		return data, nil, err
	}
	if f.registries[record.Topic] == nil {
		f.registries[record.Topic] = schema.NewReversible(d.client.ForTopic(record.Topic))
	}
	text, named, err := selector.Printable(d.ctx, f.registries[record.Topic].Decode, frame)
	if err != nil {
		return data, nil, d.failed(fmt.Errorf("failed to decode the %s of %s partition %d offset %d: %w", f.name,
			record.Topic, record.Partition, record.Offset, err))
	}
	return text, named, nil
}

// connect opens the schema registry on its first call. If that fails, it returns the error if decoding is required, and
// otherwise turns decoding off. With suggestOnly, it prints a hint and turns decoding off.
func (d *decoder) connect() error {
	if d.open == nil {
		return nil
	}
	source, err := d.open()
	d.open = nil
	switch {
	case err != nil && d.required && (!d.implied || !errors.Is(err, cli.ErrNoRegistry)):
		return err
	case err == nil && !d.suggestOnly:
		d.client, d.keys.registries, d.values.registries = source, map[string]*schema.Registry{},
			map[string]*schema.Registry{}
		return nil
	case err == nil:
		fmt.Fprintln(d.notes, "firn: records appear to have a schema, and are printed as stored: add --decode for JSON, "+
			"or --decode=none to hide this note")
	case !d.suggestOnly && !errors.Is(err, cli.ErrNoRegistry):
		cli.PrintError(d.ctx, d.notes, fmt.Errorf("records are printed as stored: %w", err))
	}
	d.keys.wanted, d.values.wanted = false, false
	return nil
}

// failed handles a decoding error. It returns the error if the command must stop. Otherwise it counts the failure, and
// prints it if it is the first.
func (d *decoder) failed(err error) error {
	if d.ctx.Err() != nil || d.required && errors.Is(err, schema.ErrUnavailable) {
		return err
	}
	d.failures++
	if d.failures == 1 {
		cli.PrintError(d.ctx, d.notes, fmt.Errorf("%w; such data is printed as stored", err))
	}
	return nil
}

// countFailure counts a key or value that a filter could not decode. d may be nil.
func (d *decoder) countFailure() {
	if d != nil {
		d.failures++
	}
}

// result returns an error if decoding was requested explicitly and failed for any key or value.
func (d *decoder) result() error {
	if d == nil || !d.required || d.implied || d.failures == 0 {
		return nil
	}
	return fmt.Errorf("failed to decode %d of the keys and values; if only one of the two has a schema, use "+
		"--decode=key or --decode=value", d.failures)
}
