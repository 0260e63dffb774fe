//go:build integration

package erasure

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/table/typed/typedtest"
	"github.com/firnlog/firn/tiering/segment"
)

// The topic gets three versions of its schema, each with a segment of its own. Only the table keeps the first.
const versions, recordsPerVersion, people = 3, 15, 5

// model is a topic whose records have a person's id in the field who.NAME, and another person's in the field decoy.
type model struct {
	*erasing
	random *rand.Rand
	format int
	ids    idType
	person int // who is erased

	names   [versions]string // of the field in each version
	schemas typedtest.Registry
	owners  []int // of each record, by offset
}

// Erasure by field and search, index, tables, schema evolution: all agree on whose records they are.
//
//suite:release
func TestSearchesErasuresAndTablesAgreeOnIDsOfEveryType(t *testing.T) {
	for i, ids := range idTypes() {
		for format := range formats {
			t.Run(fmt.Sprint(ids.name, " ", format), func(t *testing.T) { checkModel(t, uint64(i*formats+format), ids, format) })
		}
	}
}

// Erasure by field and search, index, tables, schema evolution: a sample of the test above.
//
//suite:compat
func TestSearchesErasuresAndTablesAgreeOnDrawnIDs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for draw := range 2 * formats {
		ids := idTypes()[random.IntN(len(idTypes()))]
		t.Run(fmt.Sprint(ids.name, " ", draw), func(t *testing.T) { checkModel(t, random.Uint64(), ids, draw%formats) })
	}
}

func checkModel(t *testing.T, seed uint64, ids idType, format int) {
	random := rand.New(rand.NewPCG(seed, 0))
	table := [formats]string{"infer", "connect", "registry", "registry"}[format]
	if random.IntN(4) == 0 {
		table = "raw"
	}
	onOneNode(t, "schema="+table, func(e *erasing) {
		m := &model{erasing: e, random: random, format: format, ids: ids, person: random.IntN(people)}
		m.names = [versions]string{"id", "id", "id"}
		if format >= avroFormat { // the others have nothing that links two names
			for version := range random.IntN(versions) {
				m.names[version] = "former"
			}
		}
		m.fill()
		m.checkSearches()
		m.checkErasure()
	})
}

// schemaOf returns the schema of a version, each of which adds a field.
func (m *model) schemaOf(version int) (kind, text string) {
	name, declared := m.names[version], m.ids.types[m.format]
	switch m.format {
	case connectJSON:
		added := strings.Repeat(`,{"field":"added","type":"int32","optional":true}`, min(version, 1))
		return "", fmt.Sprintf(`{"type":"struct","version":%d,"fields":[{"field":"note","type":"string"},{"field":"decoy",%s},`+
			`{"field":"who","type":"struct","fields":[{"field":"id",%[2]s}]}%s]}`, version, declared, added)
	case avroFormat:
		var named struct{ Name string } // a named type is defined once
		again := declared
		if json.Unmarshal([]byte(declared), &named) == nil && named.Name != "" {
			again = `"` + named.Name + `"`
		}
		aliases := ""
		if name != m.names[0] {
			aliases = `,"aliases":["former"]`
		}
		return format.Avro, avroRecord("r", fmt.Sprintf(`{"name":"decoy","type":%s},{"name":"who","type":{"type":"record",`+
			`"name":"w","fields":[{"name":%q,"type":%s%s}]}},{"name":"added%d","type":"int","default":0}`,
			declared, name, again, aliases, version))
	}
	imports := ""
	if file, found := map[string]string{
		"confluent.type.Decimal": "confluent/type/decimal", "google.protobuf.Timestamp": "google/protobuf/timestamp",
		"google.type.Date": "google/type/date", "google.type.TimeOfDay": "google/type/timeofday",
	}[declared]; found {
		imports = `import "` + file + `.proto";`
	}
	return format.Protobuf, fmt.Sprintf(`syntax = "proto3"; %s message M { string note = 1; %s decoy = 2; W who = 3; `+
		`int32 added%d = %d; } message W { %[2]s %[5]s = 1; }`, imports, declared, version, 4+version, name)
}

// writerOf registers a version, and returns the function that encodes its JSON.
func (m *model) writerOf(version int) func(text []byte) []byte {
	kind, text := m.schemaOf(version)
	switch m.format {
	case plainJSON:
		return func(value []byte) []byte { return value }
	case connectJSON:
		return func(value []byte) []byte { return fmt.Appendf(nil, `{"schema":%s,"payload":%s}`, text, value) }
	}
	m.register(sr.Schema{Type: map[string]sr.SchemaType{format.Protobuf: sr.TypeProtobuf}[kind], Schema: text})
	m.schemas.Add("t-value", kind, text)
	parsed := testbed.Try(schema.Load(m.Ctx(), &m.schemas, m.schemas.Stored[version])).OrFail(m.T)
	encoder := testbed.Try(schema.NewEncoder(schema.ID{Number: int32(version + 1)}, parsed, "")).OrFail(m.T)
	return func(value []byte) []byte { return bytes.Clone(testbed.Try(encoder.EncodeJSON(value)).OrFail(m.T)) }
}

func (m *model) fill() {
	for version := range versions {
		encode := m.writerOf(version)
		for i := range recordsPerVersion {
			owner, note := m.random.IntN(people), fmt.Sprintf("note %0100d", len(m.owners))
			if i < people { // everybody has a record
				owner = i
			} else if i == recordsPerVersion-1 { // a reader of the whole topic waits for the last one
				owner = (m.person + 1) % people
			}
			if owner == m.person {
				note += testbed.ErasedKey
			}
			r := &kgo.Record{Value: encode(fmt.Appendf(nil, `{"note":%q,"decoy":%s,"who":{%q:%s}}`, note,
				m.ids.id((owner + 1) % people).written[m.format], m.names[version], m.ids.id(owner).written[m.format]))}
			m.send("t", r)
			m.owners = append(m.owners, owner)
			if owner != m.person && version > 0 {
				m.kept = append(m.kept, r)
			}
		}
		m.ExpectResponse(1, "POST "+view.PathHistory+"/t/seal", 200)
		m.Within(5*time.Minute, "the records are uploaded", func() bool { return len(m.segmentKeys()) > version })
	}
	m.AwaitRows("web.t", len(m.owners))
	m.Must(m.DeleteBelow(recordsPerVersion))
	m.ExpectResponse(1, "POST "+view.PathUndoDrop+"/t", 200)
	m.Sleep(time.Minute)
}

// offsetsOf returns the offsets of a person's records, from one on.
func (m *model) offsetsOf(person, from int) (offsets []string) {
	for offset, owner := range m.owners {
		if owner == person && offset >= from {
			offsets = append(offsets, fmt.Sprint(offset))
		}
	}
	return offsets
}

// search returns the offsets that a filter finds for a person, and the response of a search, which has its notes.
func (m *model) search(person int) (offsets []string, response string) {
	query := "?start=oldest&where=" + url.QueryEscape("who.id == "+m.ids.id(person).constant)
	status, lines := m.Get(1, view.PathMessages+"/t/download"+query+"&fields=record.offset&as=csv")
	testbed.ExpectEqual(m.T, "status of "+lines, status, 200)
	_, response = m.Get(1, view.PathMessages+"/t"+query)
	return strings.Fields(strings.TrimPrefix(lines, "record.offset")), response
}

func (m *model) checkSearches() {
	check := func() (notes string) {
		for person := range people {
			found, note := m.search(person)
			testbed.ExpectEqual(m.T, fmt.Sprint("records of ", m.ids.id(person).constant), fmt.Sprint(found),
				fmt.Sprint(m.offsetsOf(person, recordsPerVersion)))
			notes += note
		}
		return notes
	}
	check()
	m.Configure(1, "t", "firn.index=value:who.id")
	m.Within(5*time.Minute, "the segments are indexed", func() bool {
		return len(slices.DeleteFunc(m.Objects(""), func(key string) bool { return !strings.HasSuffix(key, segment.IndexSuffix) })) ==
			versions-1
	})
	if notes := check(); m.ids.name != "time of day" { // it has too many spellings for an index
		testbed.ExpectWords(m.T, notes, "the index rules out the others")
	}
}

func (m *model) checkErasure() {
	query, line := "field=who.id", m.ids.id(m.person).line
	if m.format == protobufFormat && m.names[0] != "id" {
		m.post(1, view.PathErase+"/t?"+query, line, 409, "--field who.former", "--unrelated-field who.former")
		query += "&field=who.former"
	}
	records := fmt.Sprintf(`"records":%d,`, len(m.offsetsOf(m.person, recordsPerVersion)))
	m.post(1, view.PathErasureDryRun+"/t?"+query, line, 200, records, `"obstacles":[]`)
	m.eraseThrough(1, query, line)
	rows := len(m.offsetsOf(m.person, 0))
	status := m.awaitAll()
	testbed.ExpectWords(m.T, status, records, fmt.Sprintf(`"table_rows":%d,`, rows))
	if strings.Contains(status, "with certainty") {
		m.Errorf("the receipt has a doubt: %s", status)
	}
	m.AwaitRows("web.t", len(m.owners)-rows)
	m.expectKept("t")
	if found, _ := m.search(m.person); len(found) > 0 {
		m.Errorf("a search still finds %s", found)
	}
}
