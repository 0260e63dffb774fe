package importer

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/rowfile"
)

// noField is the index of a field that the command line does not name.
const noField = -1

// mapping converts rows to records. Each goroutine needs its own copy.
type mapping struct {
	fields                      []string
	key, value, time, partition int // indexes into fields, or noField
	headers                     []headerField
	times                       rowfile.Times
	repartition                 bool
	schemas                     encoding
}

type headerField struct {
	name  string
	field int
}

func (r *request) newMapping() (mapping, error) {
	m := mapping{repartition: r.repartition}
	m.key, m.value, m.time, m.partition = m.add(r.key), m.add(r.value), m.add(r.time), m.add(r.partition)
	for _, header := range r.headers {
		name, field, renamed := strings.Cut(header, "=")
		if !renamed {
			field = name
		}
		if field == "" {
			return m, fmt.Errorf("--header %q names no field: use NAME=FIELD", header)
		}
		m.headers = append(m.headers, headerField{name, m.add(field)})
	}
	zone, err := parseZone(r.timeZone)
	if err != nil {
		return m, err
	}
	m.schemas.hasFormat = r.timeFormat != ""
	m.schemas.times, _ = rowfile.NewTimes("", zone) // only a format can be invalid
	if m.times, err = rowfile.NewTimes(r.timeFormat, zone); err != nil {
		return m, fmt.Errorf("--time-format: %w", err)
	}
	return m, nil
}

func (m *mapping) add(field string) int {
	if field == "" {
		return noField
	}
	m.fields = append(m.fields, field)
	return len(m.fields) - 1
}

// apply fills a record from a row, or returns why the row is invalid. The timestamp stays zero if the row has none.
func (m *mapping) apply(in *input, row *rowfile.Row, record *kgo.Record) (err error) {
	if row.Err != nil {
		return row.Err
	}
	*record = kgo.Record{Value: row.Value, Partition: records.AnyPartition}
	if was := row.Record; was != nil {
		record.Key, record.Headers, record.Timestamp = was.Key, slices.Clip(was.Headers), was.Timestamp
		if !m.repartition {
			record.Partition = was.Partition
		}
	}
	if in.sink != nil && !m.repartition && record.Partition == records.AnyPartition {
		record.Partition = in.sink.partition
	}
	if row.Value == nil && (in.sink != nil || in.reader.Dump) {
		return m.encode(in, row, record) // a tombstone has no fields
	}
	if err := m.takeFields(row, record); err != nil {
		return err
	}
	if err := m.encode(in, row, record); err != nil {
		return err
	}
	switch {
	case m.time == noField && record.Timestamp.IsZero():
		return nil
	case m.time == noField:
	case len(row.Fields[m.time]) == 0:
		return fmt.Errorf("field %s has no time", m.fields[m.time])
	default:
		if record.Timestamp, err = m.times.Parse(row.Fields[m.time]); err != nil {
			return fmt.Errorf("field %s: %w", m.fields[m.time], err)
		}
	}
	// Reject a time that would overflow when kgo converts it to int64 nanoseconds.
	if seconds := record.Timestamp.Unix(); max(seconds, -seconds) >= math.MaxInt64/int64(time.Second) {
		return fmt.Errorf("its time %s is not between the years 1678 and 2261", timeText(record.Timestamp))
	}
	return nil
}

// takeFields sets the parts of a record that flags name, except for its time.
func (m *mapping) takeFields(row *rowfile.Row, record *kgo.Record) error {
	if m.key != noField {
		record.Key = row.Fields[m.key]
	}
	if m.value != noField {
		if row.Lacks(m.fields[m.value], m.value) { // null would be a tombstone, which deletes its key
			return fmt.Errorf("it has no field %s for the value", m.fields[m.value])
		}
		record.Value = row.Fields[m.value]
	}
	for _, header := range m.headers {
		if !row.Lacks(m.fields[header.field], header.field) {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: header.name, Value: row.Fields[header.field]})
		}
	}
	if m.partition != noField {
		partition, err := strconv.ParseUint(string(row.Fields[m.partition]), 10, 31)
		if err != nil {
			return fmt.Errorf("field %s: %.60q is not a partition", m.fields[m.partition], row.Fields[m.partition])
		}
		record.Partition = int32(partition)
	}
	return nil
}

func timeText(moment time.Time) string { return moment.UTC().Format(time.RFC3339) }
