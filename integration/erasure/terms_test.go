//go:build integration

package erasure

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// person is the id to erase. The records with it have testbed.ErasedKey in another field, as a marker.
const person = 42

// dialect writes the records of a topic.
type dialect struct {
	query   string // selects the person's records
	schemas []sr.Schema
	tables  []string // the settings of each table to try
	// write returns record number i. Its format changes with i.
	write func(i, id int, note string) *kgo.Record
}

func framed(schemaID int, parts ...[]byte) *kgo.Record {
	return &kgo.Record{Value: slices.Concat(append([][]byte{{0, 0, 0, 0, byte(schemaID)}}, parts...)...)}
}

func avroLong(n int) []byte       { return binary.AppendVarint(nil, int64(n)) }
func avroText(text string) []byte { return append(avroLong(len(text)), text...) }

func avroRecord(name, fields string) string {
	return `{"type":"record","name":"` + name + `","fields":[{"name":"note","type":"string"},` + fields + `]}`
}

func jsonRecord(format string, args ...any) *kgo.Record {
	return &kgo.Record{Value: fmt.Appendf(nil, format, args...)}
}

func protobuf(fields string) sr.Schema {
	return sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message M { string note = 1; ` + fields + ` }`}
}

func dialects() map[string]dialect {
	const decoy = `{"name":"id","type":"long","default":42}`
	return map[string]dialect{
		"json": {"field=customer.id&field=items.owner", nil, []string{"schema=infer", "schema=raw", "schema=infer mode=upsert"},
			func(i, id int, note string) *kgo.Record {
				shapes := []string{`"customer":{"id":%d}`, `"customer":{"id":%d}`, `"items":[{"owner":1},{"owner":%d}]`}
				if i > 100 { // after the table's columns are chosen
					shapes = []string{`"customer":{"id":"%d"}`, `"customer":[{"id":%d.0}]`, `"items":[{"owner":"%d"}]`}
				}
				return jsonRecord(`{"id":42,"note":%q,`+shapes[i%3]+`}`, note, id)
			}},
		"avro": {"field=customer_id", []sr.Schema{
			{Schema: avroRecord("r", `{"name":"id","type":"long"}`)},
			{Schema: avroRecord("r", `{"name":"customer_id","aliases":["id"],"type":"long"}`)},
			{Schema: avroRecord("r", `{"name":"customer_id","type":"long"},`+decoy)},
		}, []string{"schema=registry", "schema=raw"}, func(i, id int, note string) *kgo.Record {
			if i%3 == 2 {
				return framed(3, avroText(note), avroLong(id), avroLong(person))
			}
			return framed(1+i%3, avroText(note), avroLong(id))
		}},
		"avro unions and maps": {"field=ids.buyer&field=what.who", []sr.Schema{{Schema: avroRecord("r",
			`{"name":"ids","type":{"type":"map","values":"long"}},{"name":"what","type":[`+
				avroRecord("n.a", `{"name":"who","type":"long"}`)+","+avroRecord("n.b", `{"name":"sum","type":"long"}`)+`]}`)},
		}, []string{"schema=registry"}, func(i, id int, note string) *kgo.Record {
			buyer, inUnion := []int{1, id}[i%2], []int{id, person}[i%2]
			return framed(1, avroText(note), avroLong(2), avroText("shop"), avroLong(person), avroText("buyer"),
				avroLong(buyer), avroLong(0), avroLong(i%2), avroText(""), avroLong(inUnion))
		}},
		"avro union of events": {"field=who", []sr.Schema{{Schema: "[" + avroRecord("a", `{"name":"who","type":"long"}`) +
			"," + avroRecord("b", `{"name":"who","type":"int"}`) + "]"}},
			[]string{"schema=registry"}, func(i, id int, note string) *kgo.Record {
				return framed(1, avroLong(i%2), avroText(note), avroLong(id))
			}},
		"protobuf": {"field=id&field=customer_id&undecodable=keep", []sr.Schema{protobuf("int64 id = 2;"), protobuf("int64 customer_id = 2;")},
			[]string{"schema=registry", "schema=raw"}, func(i, id int, note string) *kgo.Record {
				r := framed(1+i%2, []byte{0, 0x0a, byte(len(note))}, []byte(note))
				if id > 1 { // the others have the default 0, which the file lists
					r.Value = append(r.Value, 0x10, byte(id))
				}
				return r
			}},
		"debezium": {"field=after.customer", nil, []string{"schema=infer mode=debezium"},
			func(_, id int, note string) *kgo.Record {
				return jsonRecord(`{"before":null,"after":{"customer":%d,"note":%q},"op":"c"}`, id, note)
			}},
		"header": {"header=user", nil, []string{"schema=infer", "schema=raw"}, func(_, id int, note string) *kgo.Record {
			r := jsonRecord(`{"user":42,"note":%q}`, note)
			r.Headers = []kgo.RecordHeader{
				{Key: "shop", Value: []byte("42")}, {Key: "user", Value: fmt.Append(nil, id)}, {Key: "user"},
			}
			return r
		}},
	}
}

// onOneNode runs a node with a registry, a versioned bucket and the topic t, whose table has the given options.
func onOneNode(t *testing.T, table string, body func(e *erasing)) {
	settings := []string{"firn.tier.gc.grace.ms=10000", "firn.tier.upload.deadline.ms=10000", "firn.tier.merge.bytes=0"}
	testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
		c.Bucket = objectstore.NewVersionedMemory()
		c.ServeRegistry(1)
		equip := c.Member(1).Equip
		c.Member(1).Equip = func(d *firn.Dependencies) {
			equip(d)
			d.Thresholds.IndexBlockBytes = 100
		}
		c.Begin(1)
		configs := map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"}
		for option := range strings.FieldsSeq(table) {
			name, value, _ := strings.Cut(option, "=")
			configs["firn.export."+name] = value
		}
		if table != "" {
			maps.Copy(configs, map[string]string{
				"firn.export.table": "web.t", "firn.export.interval.ms": "2000", "firn.export.compression": "none",
			})
		}
		c.CreateTopic("t", 1, configs)
		body(&erasing{Cluster: c})
	})
}

// send produces records without compression, so that a search of the files finds their markers.
func (e *erasing) send(topic string, records ...*kgo.Record) {
	client := e.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for _, r := range records {
		r.Topic = topic
	}
	e.Produce(client, records...)
}

// sendIn produces the records [from, to) of a dialect to t. Every fifth is the person's.
func (e *erasing) sendIn(d dialect, from, to int) {
	var records []*kgo.Record
	for i := from; i < to; i++ {
		r := d.write(i, 1+i%4, fmt.Sprint("note ", i))
		if i%5 == 0 {
			r = d.write(i, person, testbed.ErasedKey)
			e.doomed = append(e.doomed, r)
		} else {
			e.kept = append(e.kept, r)
		}
		r.Timestamp = time.Now().AddDate(-1, 0, 0) // old records stay hidden for longer
		r.Key, records = fmt.Append(nil, "k", i), append(records, r)
	}
	e.send("t", records...)
}

func (e *erasing) post(node int, path, file string, want int, words ...string) string {
	e.Helper()
	status, body := e.HTTP(node, "POST", path, file)
	if status != want {
		e.Fatalf("%s: %d %s, want %d", path, status, body, want)
	}
	testbed.ExpectWords(e.T, body, words...)
	return body
}

// eraseThrough orders an erasure from t, and returns its salt.
func (e *erasing) eraseThrough(node int, query, file string) string {
	e.Helper()
	var ordered view.Erasure
	e.Must(json.Unmarshal([]byte(e.post(node, view.PathErase+"/t?"+query, file, 200)), &ordered))
	for _, stored := range e.Inspect(node).Image().Erasures {
		if stored.ID.Hex() == ordered.ID {
			e.id = stored.ID
		}
	}
	return ordered.Salt
}

// awaitAll returns the status of all erasures once they are done. By then, no marker may be left.
func (e *erasing) awaitAll() (body string) {
	e.Helper()
	e.Within(10*time.Minute, "the erasures are done", func() bool {
		return !slices.ContainsFunc(e.Inspect(1).Image().Erasures, func(e *image.Erasure) bool {
			return e.Stage != image.ErasureDone
		})
	})
	if found := e.copies(); len(found) > 0 {
		e.Fatalf("the erasures are done, but the marker is in %q", found)
	}
	_, body = e.Get(1, view.PathErasures)
	return body
}

// Of the 150 records, 30 are only in the table, 30 are hidden, and the last are not uploaded.
//
//suite:compat
func TestErasureByValueReachesTheLogHiddenRecordsAndTheTable(t *testing.T) {
	for name, d := range dialects() {
		for _, table := range d.tables {
			t.Run(name+" "+table, func(t *testing.T) {
				onOneNode(t, table, func(e *erasing) { eraseDialect(e, d) })
			})
		}
	}
}

func eraseDialect(e *erasing, d dialect) {
	for _, s := range d.schemas {
		testbed.Try(e.RegistryAt(1).RegisterSchema(e.Ctx(), "t-value", s, -1, -1)).OrFail(e.T)
	}
	for from := 0; from < 90; from += 30 {
		e.sendIn(d, from, from+30)
		e.ExpectResponse(1, "POST "+view.PathHistory+"/t/seal", 200)
		e.Within(5*time.Minute, "the records are uploaded", func() bool { return len(e.segmentKeys()) > from/30 })
	}
	e.AwaitRows("web.t", 90)
	e.Must(e.DeleteBelow(30))
	e.ExpectResponse(1, "POST "+view.PathUndoDrop+"/t", 200)
	e.Sleep(time.Minute)
	e.Must(e.DeleteBelow(60))
	e.sendIn(d, 90, 150)
	e.AwaitRows("web.t", 150)
	testbed.ExpectWords(e.T, fmt.Sprint(e.copies()), ".parquet", ".log")
	e.post(1, view.PathErasureDryRun+"/t?format=offsets", "0:65\n", 200, "older rows of table web.t", "an undo can")

	const file = "42\n0\n"
	e.post(1, view.PathErasureDryRun+"/t?"+d.query, file, 200, `"unmatched":1,"records":24,`, `"obstacles":[]`)
	e.eraseThrough(1, d.query, file)
	if d.schemas != nil { // the erasure no longer needs them
		for _, how := range []sr.DeleteHow{sr.SoftDelete, sr.HardDelete} {
			testbed.Try(e.RegistryAt(1).DeleteSubject(e.Ctx(), "t-value", how)).OrFail(e.T)
		}
	}
	status := e.awaitAll()
	testbed.ExpectWords(e.T, status, `"records":24,`, `"table_rows":30,`)
	if strings.Contains(status, "be decoded") != strings.Contains(d.query, "undecodable=keep") {
		e.Errorf("the receipt must mention doubts exactly if the order has kept some: %s", status)
	}
	e.AwaitRows("web.t", 120)
	e.ExpectResponse(1, "POST "+view.PathUndoRecords+"/t", 200)
	e.Sleep(time.Second)
	e.kept = e.kept[24:]
	e.expectKept("t")
}

func TestErasureByFieldWaitsForNoRecordThatCannotBeDecoded(t *testing.T) {
	for choice, want := range map[string][]string{
		"erase": {`"records":5,`, `"table_rows":5,`},
		"keep":  {`"records":3,`, `"table_rows":3,`, "2 records of the topic that could not", "dead letters that cannot be"},
	} {
		onOneNode(t, "schema=infer", func(e *erasing) {
			e.sendIn(dialects()["json"], 0, 10)
			e.AwaitRows("web.t", 10)
			letter := jsonRecord(`[{"customer":{"id":42},"note":%q}]`, testbed.ErasedKey) // a row needs an object
			e.send("t", jsonRecord(`{"customer":`), framed(9, avroLong(person)), letter, &kgo.Record{})
			e.AwaitRows("web.t", 11)
			const query = "field=customer.id&field=items.owner"
			e.post(1, view.PathErasureDryRun+"/t?"+query, "42", 200, `"undecodable":2,`, "add --undecodable",
				`"offset":10,"reason":"it is not JSON`, `"offset":11,"reason":"schema 9: it was not found`)
			e.post(1, view.PathErase+"/t?"+query, "42", 409, "2 records cannot be decoded, such as 0:10")
			e.eraseThrough(1, query+"&undecodable="+choice, "42")
			testbed.ExpectWords(t, e.awaitAll(), want...)
		})
	}
}

func TestAnOrderForSeveralTopicsIsRefusedAsAWhole(t *testing.T) {
	onOneNode(t, "schema=infer exclude=email", func(e *erasing) {
		for topic, policy := range map[string]string{"u": "delete", "compacted": "compact", "avro": "delete"} {
			e.CreateTopic(topic, 1, map[string]string{"remote.storage.enable": "true", "cleanup.policy": policy})
		}
		e.send("t", jsonRecord(`{"id":42,"email":"a","note":%q}`, testbed.ErasedKey), jsonRecord(`{"id":1}`))
		e.send("u", jsonRecord(`{"who":1}`), jsonRecord(`{"who":7,"note":%q}`, testbed.ErasedKey))
		e.send("compacted", kgo.KeyStringRecord("k", `{"id":1}`), kgo.KeyStringRecord("k", `{"id":42}`))
		e.AwaitRows("web.t", 2)
		for _, s := range dialects()["avro"].schemas {
			testbed.Try(e.RegistryAt(1).RegisterSchema(e.Ctx(), "avro-value", s, -1, -1)).OrFail(t)
		}
		e.send("avro", framed(1, avroText(""), avroLong(1)))
		e.Configure(1, "t", "firn.export.exclude=") // the table keeps its exclusions
		e.AwaitRows("web.t", 2)
		for query, words := range map[string]string{
			"topic=t&topic=u&field=id":              "topic u: no record has the field id",
			"topic=t&topic=u&header=id":             "topic t: no record has the header id",
			"topic=u&topic=t&field=who&field=email": "table web.t excludes the field email",
			"topic=t&topic=compacted&field=id":      "0:0 instead of 0:1",
			"topic=t&topic=avro&field=id":           "id is also a name of the field customer_id",
		} {
			e.post(1, view.PathErase+"?"+query, "42", 409, words)
		}
		for _, query := range []string{
			"", "topic=t&topic=t", "topic=t&topic=u&format=offsets", "topic=t&dry_run=true", "topic=t&undecodable=keep",
			"topic=t&field=id&undecodable=yes", "topic=t&field=", "topic=t&field=id&format=hex",
		} {
			e.post(1, view.PathErase+"?"+query, "42", 400)
		}
		e.post(1, view.PathErase+"/u?format=offsets", "0:1\n0:2", 409, "made for another topic")
		e.post(1, view.PathErase+"/u?format=offsets", "0:1\n1:0", 409, "made for another topic")
		testbed.ExpectEqual(t, "erasures", len(e.Inspect(1).Image().Erasures), 0)

		const query = "?topic=t&topic=u&field=id&field=who"
		e.post(1, view.PathErasureDryRun+query, "42\n7\n8", 200, `}],"unmatched":1}`)
		e.post(1, view.PathErase+query, "42\n7\n8", 200)
		testbed.ExpectWords(t, e.awaitAll(), `"terms":["value:id","value:who"]`)
		testbed.ExpectEqual(t, "records left", len(e.ReadAll("t", 0)), 1)
	})
}

// Erasure by field and a lost key list, restore: the restored cluster continues with the list that was uploaded again.
func TestErasureByFieldSurvivesTheLossOfItsListAndOfTheCluster(t *testing.T) {
	whileErasing(t, nil, func(e *erasing) {
		e.order()
		e.expectErased()
		e.doomed = nil
		e.sendIn(dialects()["json"], 0, 50)
		e.Sleep(time.Minute)
		e.Configure(4, "t", "remote.log.copy.disable=true")
		e.sendIn(dialects()["json"], 51, 53)
		const query = "field=customer.id&field=items.owner&undecodable=keep"
		e.Stop(3)
		salt := e.eraseThrough(4, query, "42")
		e.Must(e.Bucket.Delete(e.Ctx(), e.progress().KeyList))
		e.post(4, view.PathErase+"/t?resume=true&field=customer.id&undecodable=keep", salt+"\n42", 409, "same fields")
		e.post(4, view.PathErase+"/t?resume=true&"+query, salt+"\n42", 200, e.id.Hex())
		e.Configure(4, "t", "remote.log.copy.disable=false")
		e.awaitStage(image.ErasureDropping)
		e.Sleep(time.Minute)
		e.loseAndRestore(firn.RestoreOptions{})
		receipt := e.expectErased()
		testbed.ExpectEqual(t, "terms", fmt.Sprint(receipt.Terms), "[value:customer.id value:items.owner]")
		e.expectKept("t")
	})
}
