package export

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/exclude"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

// exclusionVersion is the format version of a plan or table with excluded fields. Older releases must reject it,
// because they would write those fields.
const exclusionVersion = 5

// leastKeyPart is the length from which a value counts as a part of a key that contains it. Shorter ones match by
// chance.
const leastKeyPart = 4

func (l Layout) excludes() bool { return len(l.Exclude) > 0 }

// excludedPaths returns the paths of l.Exclude in their order, followed by l.ExcludeAliases.
func (l Layout) excludedPaths() (paths []string) {
	for _, field := range l.Exclude {
		paths = append(paths, strings.TrimSuffix(field, tableoption.MayBeAbsent))
	}
	return append(paths, l.ExcludeAliases...)
}

func (l Layout) excludesSame(other Layout) bool {
	set := func(fields []string) []string {
		paths := Layout{Exclude: fields}.excludedPaths()
		for i := range paths {
			paths[i] = strings.ToLower(paths[i])
		}
		slices.Sort(paths)
		return slices.Compact(paths)
	}
	return slices.Equal(set(l.Exclude), set(other.Exclude))
}

// excluding returns a decoder that removes the layout's excluded fields from the events of decoder.
func (l Layout) excluding(decoder upsert.Decoder) upsert.Decoder {
	if !l.excludes() {
		return decoder
	}
	return exclude.New(l.excludedPaths()).Decoder(decoder)
}

// withoutExcluded returns the fields of a record's schema that may get columns.
func (l Layout) withoutExcluded(fields columns.Schema) columns.Schema {
	if !l.excludes() {
		return fields
	}
	return exclude.New(l.excludedPaths()).Without(fields)
}

// acceptsExclusions returns an error if the excluded fields of l differ from those of the plan's destination, or
// conflict with the other options of l. They may still be corrected before the first record, because only records
// reveal a misspelled name.
func (p *Plan) acceptsExclusions(l Layout) error {
	switch {
	case !l.excludes():
		return nil
	case !p.Layout.excludes():
		return errors.New("the table was created without --exclude, so it may have those fields already: export to " +
			p.elsewhere())
	case len(p.Columns) > 0 && !l.excludesSame(p.Layout):
		return fmt.Errorf("the table was created with --exclude %s: omit the flag, or export to %s",
			strings.Join(p.Layout.Exclude, ","), p.elsewhere())
	case l.Schema == SchemaRaw:
		return errors.New("--exclude requires --schema infer, connect or registry, because raw values are not parsed")
	}
	fields := exclude.New(l.excludedPaths())
	for field := range l.Types {
		if fields.Covers(field) {
			return fmt.Errorf("--types: the field %s is excluded", field)
		}
	}
	terms, err := tableoption.ParsePartitioning(l.PartitionBy)
	for _, term := range terms {
		if term.Field != "" && fields.Covers(term.Field) {
			return fmt.Errorf("cannot partition by %s: the field is excluded", term.Field)
		}
	}
	return err
}

// excludeFrom sets the sample's fields to those of the records' schemas that are not excluded. An excluded field that
// has another name in some schema version is from now on excluded under that name too.
func (e *Export) excludeFrom(l *Layout, s *sampled, fields columns.Schema) {
	s.allFields, s.fields = fields, fields
	if !l.excludes() {
		return
	}
	known := columns.Unite(l.ExcludeNumbers.Clone(), fields.Clone())
	others := exclude.OtherPaths(l.excludedPaths(), slices.Concat(fields, known))
	if len(others) > 0 {
		e.warn("--exclude: also leaving out %s, which excluded fields are called in other versions of the schema",
			strings.Join(others, ", "))
		l.ExcludeAliases = slices.Concat(l.ExcludeAliases, others)
	}
	excluded := exclude.New(l.excludedPaths())
	l.ExcludeNumbers, s.fields = excluded.Numbered(known), excluded.Without(fields)
}

// occurrences counts how often an excluded field occurs in a sample.
type occurrences struct {
	found          bool
	values, inKeys int             // the strings and numbers in records with a key, and those that the key contains
	header         *columns.Header // the first header that contains the field's value
}

func (o *occurrences) see(key []byte, headers []columns.Header, path string, value []byte) {
	o.found = true
	length, name := len(bytes.Trim(value, `"`)), path[strings.LastIndexByte(path, '.')+1:]
	if length == 0 || strings.IndexByte("{[ntf", value[0]) >= 0 {
		return
	}
	for i := 0; i < len(headers) && o.header == nil && length >= leastKeyPart; i++ {
		if keyHolds(headers[i].Value, name, value) {
			o.header = &headers[i]
		}
	}
	if key == nil {
		return
	}
	o.values++
	if keyHolds(key, name, value) {
		o.inKeys++
	}
}

// keyHolds reports whether a decoded key reveals the value of the named field, which is a JSON string or number.
func keyHolds(key []byte, name string, value []byte) bool {
	text := bytes.Trim(value, `"`)
	forms, unescaped := [][]byte{text}, ""
	if json.Unmarshal(value, &unescaped) == nil {
		forms = append(forms, []byte(unescaped))
	}
	for _, form := range forms {
		if bytes.Equal(key, form) || len(form) >= leastKeyPart && bytes.Contains(key, form) {
			return true
		}
	}
	// Kafka's LongSerializer and IntegerSerializer write big-endian numbers.
	if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		long := binary.BigEndian.AppendUint64(nil, uint64(n))
		if bytes.Equal(key, long) || bytes.Equal(key, long[4:]) {
			return true
		}
	}
	lower, member := strings.ToLower(string(key)), strings.ToLower(`"`+name+`":`+string(value))
	return strings.Contains(lower, member+",") || strings.Contains(lower, member+"}")
}

// isWithinAnother reports whether a field is part of another excluded field, so that its spelling does not matter.
func (l Layout) isWithinAnother(path string) bool {
	shorter := slices.DeleteFunc(l.excludedPaths(), func(other string) bool { return len(other) >= len(path) })
	return exclude.New(shorter).Covers(path)
}

// checkExclusions rejects a destination's first records if an exclusion would not keep its field out: because it
// matches nothing and so may be misspelled, or because the keys have the field too. It warns if a header has it.
func (e *Export) checkExclusions(ctx context.Context, plan *Plan, seen *sampled) error {
	l := plan.Layout
	if !l.excludes() || len(plan.Columns) > 0 {
		return nil
	}
	counts, err := e.countExcluded(ctx, plan, seen)
	for i := 0; err == nil && i < len(counts); i++ {
		if counts[i].inKeys > counts[i].values/2 {
			err = fmt.Errorf("%w %s", exclude.ErrInKey, l.excludedPaths()[i])
		}
	}
	if errors.Is(err, exclude.ErrInKey) {
		return fmt.Errorf("--exclude: %w, and upserts and erasures need the column kafka_key: export a topic with other "+
			"keys, or keep the field", err)
	}
	if err != nil || seen.check(l) != nil { // settleColumns reports that no record can be decoded
		return err
	}
	example := "customer.email"
	if l.Mode == ModeDebezium {
		example = "email, without after"
	}
	for i, field := range l.Exclude {
		switch path, optional := strings.CutSuffix(field, tableoption.MayBeAbsent); {
		case counts[i].found, l.isWithinAnother(path):
		case optional:
			e.warn("--exclude: no sampled record has the field %s; it is left out if other records have it", path)
		case l.Where != "":
			return fmt.Errorf("--exclude: no sampled record that matches --where has the field %s, so nothing was exported: "+
				"check its spelling and its path (such as %s), or write %[1]s%[3]s if the matches may lack it or are yet to come",
				path, example, tableoption.MayBeAbsent)
		default:
			return fmt.Errorf("--exclude: no sampled record has the field %s, so nothing was exported: check its spelling "+
				"and its path (such as %s), or write %[1]s%[3]s for a field that is rare or yet to come", path, example,
				tableoption.MayBeAbsent)
		}
	}
	for i, count := range counts {
		if count.header != nil {
			e.warn("--exclude: the header %q has the value of the field %s, and headers are exported unchanged; keep readers "+
				"away from the column of headers, or export a topic without that header", count.header.Key, l.excludedPaths()[i])
		}
	}
	return nil
}

// countExcluded looks for each of the plan's excluded paths in the sampled records and their schemas. It fails with
// exclude.ErrInKey if a key has one.
func (e *Export) countExcluded(ctx context.Context, plan *Plan, seen *sampled) ([]occurrences, error) {
	schemas, err := e.schemas(ctx, plan.Layout)
	if err != nil {
		return nil, err
	}
	paths := plan.Layout.excludedPaths()
	counts, fields, key := make([]occurrences, len(paths)), exclude.New(paths), []byte(nil)
	var headers []columns.Header
	fields.Found = func(path int, value []byte) { counts[path].see(key, headers, paths[path], value) }
	fields.Without(seen.allFields)
	decoding := Plan{Layout: plan.Layout}
	decoding.Layout.Bytes = "" // look into keys even if the table stores them undecoded
	decoder := fields.Decoder(decoding.plainDecoder(ctx, schemas))
	for _, g := range seen.glances {
		for _, record := range g.records {
			key, headers = record.Key, record.Headers
			event, keyErr := decoder.Decode(&columns.Record{Key: key, Headers: record.Headers})
			if errors.Is(keyErr, exclude.ErrInKey) || typed.EndsRun(keyErr) {
				return nil, keyErr
			}
			if keyErr == nil {
				key = bytes.Clone(event.Record.Key)
			}
			record.Key = nil // a binary key may fail to decode
			if _, err := decoder.Decode(&record); typed.EndsRun(err) {
				return nil, err
			}
		}
	}
	return counts, nil
}

// rejectWithoutValue writes r as a dead letter without its value. If the key has an excluded field, or cannot be
// decoded to rule that out, it also omits the key, and the headers, which an erasure could not find without the key.
func (j *job) rejectWithoutValue(r *columns.Record, reason error) error {
	bare := *r
	if _, err := j.decoder.Decode(&columns.Record{Key: r.Key, Headers: r.Headers}); typed.EndsRun(err) {
		return err
	} else if err != nil {
		bare.Key, bare.Headers = nil, nil
	}
	// A null would be read as a tombstone. An unknown encoding makes `firn produce` reject the line.
	bare.Value = []byte{}
	return writeDeadLetter(&j.dead, j.plan.Topic, &bare, `"value_encoding":"omitted",`, reason)
}
