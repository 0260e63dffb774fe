package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

// schemas returns a new cache of registry schemas for decoding one plan's records, or nil if the layout does not use a
// schema registry.
func (e *Export) schemas(ctx context.Context, l Layout) (*typed.Schemas, error) {
	if l.Schema != SchemaRegistry {
		return nil, nil
	}
	if e.Schemas == nil {
		return nil, errors.New("--schema registry requires a schema registry")
	}
	source, err := e.Schemas(ctx, l)
	return typed.NewSchemas(source), err
}

// decoder returns the decoder that prepares a plan's records for columns.Rows.
func (p *Plan) decoder(ctx context.Context, schemas *typed.Schemas) upsert.Decoder {
	return p.Layout.excluding(p.plainDecoder(ctx, schemas))
}

// plainDecoder is like decoder, but keeps the excluded fields.
func (p *Plan) plainDecoder(ctx context.Context, schemas *typed.Schemas) upsert.Decoder {
	if schemas != nil {
		options := p.typedOptions()
		if p.Layout.Upserts() {
			options.KeySubject = p.Topic + "-key"
		}
		return schemas.Decoder(ctx, options)
	}
	return &connect.Decoder{Schemas: p.Layout.Schema == SchemaConnect, Debezium: p.Layout.Mode == ModeDebezium}
}

func (p *Plan) typedOptions() typed.Options {
	key := cmp.Or(p.Columns.TypeOf(columns.Key), p.Layout.Bytes)
	return typed.Options{
		Debezium: p.Layout.Mode == ModeDebezium, RawKeys: key == columns.Binary, TextKeys: key == columns.String,
	}
}

// sampled holds the records sampled for a plan, and the fields and types inferred from them.
type sampled struct {
	columns.Sample
	sampledTypes
	glances    []glance
	key, value columns.Type
	fields     columns.Schema // the fields from the records' own schemas
	allFields  columns.Schema // the same, including the excluded ones
	decoded    bool           // true if at least one non-null value was decoded
	reason     error          // the first decoding error, or nil
}

func (e *Export) sample(ctx context.Context, p *Plan, glances []glance) (*sampled, error) {
	s := &sampled{glances: glances}
	schemas, err := e.schemas(ctx, p.Layout)
	if err != nil {
		return nil, err
	}
	if schemas != nil {
		sample := schemas.Sample(ctx, p.typedOptions())
		if err = s.decode(glances, p.Layout.excluding(sample), func(*connect.Event) {}); err != nil {
			return nil, err
		}
		s.key = sample.KeyType()
		fields, err := sample.Fields(p.Topic)
		e.excludeFrom(&p.Layout, s, fields)
		return s, err
	}
	var described connect.Sample
	err = s.decode(glances, p.decoder(ctx, nil), func(event *connect.Event) {
		s.SeeBytes(event.Record.Key, event.Record.Value)
		switch p.Layout.Schema {
		case SchemaInfer:
			s.SeeFields(event.Record.Value)
		case SchemaConnect:
			described.See(event)
		}
	})
	s.key, s.value = s.Types()
	e.excludeFrom(&p.Layout, s, described.Fields())
	return s, err
}

func (s *sampled) decode(glances []glance, decoder upsert.Decoder, see func(*connect.Event)) error {
	for _, g := range glances {
		for i := range g.records {
			event, reason := decoder.Decode(&g.records[i])
			if typed.EndsRun(reason) {
				return reason
			}
			s.reason = cmp.Or(s.reason, reason)
			if reason == nil {
				s.decoded = s.decoded || g.records[i].Value != nil
				s.seeType(&event.Record)
				see(event)
			}
		}
	}
	return nil
}

// check returns an error if no sampled value can be decoded with the layout's --schema and --mode. It keeps an export
// from starting with options under which all records would become dead letters.
func (s *sampled) check(l Layout) error {
	switch {
	case s.reason != nil && !s.decoded && l.Schema == SchemaRegistry:
		return fmt.Errorf("--schema registry fits no sampled record (the first: %w); --registry URL names the registry "+
			"that the producers use, and --binary leaves keys unchanged", s.reason)
	case s.reason != nil && !s.decoded && l.Mode == ModeDebezium:
		return fmt.Errorf("--mode debezium with --schema %s fits no sampled record (the first: %w); --schema infer reads "+
			"events without a schema, and --mode upsert reads other values", l.Schema, s.reason)
	case s.reason != nil && !s.decoded && l.Schema == SchemaConnect:
		return fmt.Errorf("--schema connect fits no sampled record (the first: %w); --schema infer reads JSON without a "+
			"schema", s.reason)
	case s.reason != nil && !s.decoded, s.Fault() != nil:
		return fmt.Errorf("--schema infer requires JSON objects, but no sampled value is one (the first: %w); --schema "+
			"registry decodes values with a schema id, and --schema raw exports values unchanged", cmp.Or(s.Fault(), s.reason))
	}
	return nil
}

// addRow decodes a record and adds it to the job's rows. If that fails, it returns the reason.
func (j *job) addRow(r *columns.Record) (reason error) {
	if j.decoder == nil {
		return j.rows.Add(r)
	}
	event, reason := j.decoder.Decode(r)
	if reason != nil {
		return reason
	}
	return j.rows.Add(&event.Record)
}
