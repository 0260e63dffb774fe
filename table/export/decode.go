package export

import (
	"cmp"
	"fmt"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
)

// decoder returns what turns a layout's records into those that columns.Rows reads.
func (l Layout) decoder() *connect.Decoder {
	return &connect.Decoder{Schemas: l.Schema == SchemaConnect, Debezium: l.Mode == ModeDebezium}
}

// sampled is what the sample of a plan shows.
type sampled struct {
	columns.Sample
	schemas connect.Sample
	decoded bool  // a value
	reason  error // why the first record that was not decoded is a dead letter
}

func (l Layout) sample(glances []glance) *sampled {
	s, decoder := &sampled{}, l.decoder()
	for _, g := range glances {
		for i := range g.records {
			event, reason := decoder.Decode(&g.records[i])
			if s.reason = cmp.Or(s.reason, reason); reason != nil {
				continue
			}
			s.decoded = s.decoded || g.records[i].Value != nil
			switch s.SeeBytes(event.Record.Key, event.Record.Value); l.Schema {
			case SchemaInfer:
				s.SeeFields(event.Record.Value)
			case SchemaConnect:
				s.schemas.See(event)
			}
		}
	}
	return s
}

// check rejects a first plan whose records would all be dead letters.
func (s *sampled) check(l Layout) error {
	switch {
	case s.reason != nil && !s.decoded && l.Mode == ModeDebezium:
		return fmt.Errorf("--mode debezium with --schema %s fits no sampled record (the first: %w); --schema infer reads "+
			"events without a schema, and --mode upsert reads other values", l.Schema, s.reason)
	case s.reason != nil && !s.decoded:
		return fmt.Errorf("--schema connect fits no sampled record (the first: %w); --schema infer reads JSON without a "+
			"schema", s.reason)
	case s.Fault() != nil:
		return fmt.Errorf("--schema infer requires JSON objects, but no sampled value is one (the first: %w); --schema "+
			"raw exports values unchanged", s.Fault())
	}
	return nil
}

// addRow adds a record to the job's rows, or returns why it is a dead letter.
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
