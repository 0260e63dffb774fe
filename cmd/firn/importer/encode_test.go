package importer

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn/internal/defect"
)

func newRegistryUser(t *testing.T) *user { return newUser(t, "firn.registry.listener=127.0.0.1:0") }

func (u *user) register(subject, file, text string) {
	u.Helper()
	save(u.T, file, text)
	u.firn("schema add "+subject+" "+file, 0)
}

func (u *user) hasDecoded(topic, want string) {
	u.Helper()
	if got := u.firn("consume "+topic+` --decode -o :end -Z -f %k|%v\n`, 0); got != want {
		u.Errorf("%s has\n%swant\n%s", topic, got, want)
	}
}

func avroRecord(fields string) string {
	return `{"type":"record","name":"R","fields":[` + fields + `]}`
}

func TestCellsTakeTheTypesOfTheSchema(t *testing.T) {
	u := newRegistryUser(t)
	u.register("avro", "a.avsc", avroRecord(`{"name":"zip","type":"string"},{"name":"n","type":"int"},
		{"name":"note","type":"string"},{"name":"unit","type":"string","default":"kg"},
		{"name":"tags","type":["null",{"type":"array","items":"string"}]},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`))
	u.register("protobuf", "a.proto", `syntax = "proto3"; import "google/protobuf/timestamp.proto"; message Other {}
		message R { string zip = 1; int32 n = 2; string note = 3; optional string unit = 4; repeated string tags = 5;
		google.protobuf.Timestamp at = 6; }`)
	u.register("json", "a.json", `{"type":"object","additionalProperties":false,"required":["n","note"],"properties":{
		"zip":{"$ref":"#/$defs/zip"},"n":{"type":"integer"},"note":{"type":"string"},"unit":{"type":"string"},
		"tags":{"oneOf":[{"type":"null"},{"type":"array"}]},"at":{"type":"string"}},"$defs":{"zip":{"type":"string"}}}`)
	save(t, "a.csv", "id,zip,n,note,unit,tags,at\n"+
		"a,1.50,007,,,,1970-01-01 01:00:01\n"+
		"b,10115,many,x,g,,1970-01-01 01:00:02\n"+
		`c,20095,3.0,NA,g,"[""x""]",1970-01-01T00:00:03Z`+"\n")
	for name, want := range map[string]string{
		"avro": `a|{"zip":"1.50","n":7,"note":"","unit":"kg","tags":null,"at":1000}
c|{"zip":"20095","n":3,"note":"NA","unit":"g","tags":["x"],"at":3000}
`,
		"protobuf --message R": `a|{"zip":"1.50","n":7,"note":"","tags":[],"at":"1970-01-01T00:00:01Z"}
c|{"zip":"20095","n":3,"note":"NA","unit":"g","tags":["x"],"at":"1970-01-01T00:00:03Z"}
`,
		"json --schema-in-header": `a|{"zip":"1.50","n":7,"note":"","tags":null,"at":"1970-01-01 01:00:01"}
c|{"zip":"20095","n":3,"note":"NA","unit":"g","tags":["x"],"at":"1970-01-01T00:00:03Z"}
`,
	} {
		topic := strings.Fields(name)[0]
		u.firn("import "+topic+" a.csv --create --key id --time-zone +01:00 --schema "+name, 3, "imported 2 records",
			"rejected line 3: the value does not match its schema")
		u.hasDecoded(topic, want)
	}
	u.has("json", "%h{%k}", "__value_schema_id\n__value_schema_id\n")
	u.firn("import extra a.csv --create --schema avro", 1, "none of the first rows", `has no field "id"`)
	u.firn("import extra a.csv --create --schema absent", 1, "firn schema add")
	u.firn("import extra a.csv --create --message R", 2, "--message requires --schema")
	u.firn("topic describe extra", 1)
}

func TestParquetKeepsItsBytesTimesAndNulls(t *testing.T) {
	u := newRegistryUser(t)
	u.register("s", "a.avsc", avroRecord(`{"name":"Raw","type":"bytes"},{"name":"N","type":"long","default":5},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}},
		{"name":"wall","type":{"type":"long","logicalType":"local-timestamp-millis"}}`))
	type row struct {
		Raw  []byte
		N    *int64
		At   time.Time `parquet:"at,timestamp(microsecond:local)"`
		Wall time.Time `parquet:"wall,timestamp(millisecond:local)"`
	}
	if err := parquet.WriteFile("a.parquet", []row{{[]byte("hi"), nil, time.UnixMicro(7), time.UnixMilli(8)}}); err != nil {
		t.Fatal(err)
	}
	u.firn("import t a.parquet --create --schema s", 0)
	u.hasDecoded("t", `NULL|{"Raw":"hi","N":5,"at":7,"wall":8}`+"\n")
}

func TestKeysAreEncodedFromAFieldOrFromTheRow(t *testing.T) {
	u := newRegistryUser(t)
	u.register("text", "a.avsc", `"string"`)
	u.register("one", "a.avsc", avroRecord(`{"name":"number","type":"long"}`))
	u.register("two", "a.avsc", avroRecord(`{"name":"shop","type":"string"},{"name":"id","type":"long"}`))
	u.register("rest", "a.avsc", avroRecord(`{"name":"v","type":["null","string"]}`))
	save(t, "a.jsonl", `{"id":1,"shop":"[x]","v":null}`+"\n")
	for topic, c := range map[string]struct{ flags, want string }{
		"a": {"--key shop --key-schema text --value v --schema text --force", `"[x]"|NULL`},
		"b": {"--key id --key-schema one --value id --schema text", `{"number":1}|"1"`},
		"c": {"--key-schema two --schema rest", `{"shop":"[x]","id":1}|{"v":null}`},
	} {
		u.firn("import "+topic+" a.jsonl --create "+c.flags, 0)
		u.hasDecoded(topic, c.want+"\n")
	}
	u.firn("import d a.jsonl --create --key-schema text", 1, "name the key with --key")
	u.firn("import d a.jsonl --create --key-schema one", 1, "no value for number")

	save(t, "dump.jsonl", u.firn("consume c -o :end -f json", 0))
	u.firn("import d dump.jsonl --create --schema rest", 1, "appears to be encoded")
}

func TestAnImportKeepsTheVersionOfItsSchema(t *testing.T) {
	u := newRegistryUser(t)
	u.register("s", "a.avsc", avroRecord(`{"name":"n","type":"int"}`))
	save(t, "1.jsonl", "{\"n\":1}\n{\"n\":\"2\"}\n")
	save(t, "2.jsonl", `{"n":3}`)
	save(t, "3.jsonl", `{"n":4}`)
	u.firn("import t 1.jsonl --create --schema s", 3, "imported 1 record")
	if text, _ := os.ReadFile("1.jsonl.rejected"); !strings.Contains(string(text), "field n: expected int") {
		t.Errorf("rejected rows: %s", text)
	}
	u.firn("import t 2.jsonl", 1, "earlier: --schema s:1; now: none")
	u.register("s", "a.avsc", avroRecord(`{"name":"n","type":"int"},{"name":"m","type":"int","default":0}`))
	u.firn("import t 2.jsonl --schema s", 1, "earlier: --schema s:1; now: --schema s:2")
	u.firn("import t 2.jsonl --schema s:1", 0)
	u.firn("import t 3.jsonl --schema s --change-mapping", 0)
	u.hasDecoded("t", `NULL|{"n":1}`+"\n"+`NULL|{"n":3}`+"\n"+`NULL|{"n":4,"m":0}`+"\n")
}

func TestNumbersForTimesFollowTheTimeFormat(t *testing.T) {
	u := newRegistryUser(t)
	u.register("s", "a.avsc", avroRecord(`{"name":"day","type":{"type":"int","logicalType":"date"}},
		{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`))
	for topic, c := range map[string]struct{ row, flags string }{
		"pattern": {"20231114,1700000000000", " --time-format %Y%m%d"},
		"seconds": {"19675,1700000000", " --time at --time-format unix"},
		"none":    {"19675,1700000000000", ""},
	} {
		save(t, topic+".csv", "day,at\n"+c.row+"\n")
		u.firn("import "+topic+" "+topic+".csv --create --schema s"+c.flags, 0)
		u.hasDecoded(topic, `NULL|{"day":19675,"at":1700000000000}`+"\n")
	}
}

func TestABinaryColumnGivesAStringFieldItsText(t *testing.T) {
	if defect.Expect(t, "a row does not show which of its strings are Base64", `aGk=`) {
		return
	}
	u := newRegistryUser(t)
	u.register("s", "a.avsc", avroRecord(`{"name":"Name","type":"string"}`))
	if err := parquet.WriteFile("a.parquet", []struct{ Name []byte }{{[]byte("hi")}}); err != nil {
		t.Fatal(err)
	}
	u.firn("import t a.parquet --create --schema s", 0)
	u.hasDecoded("t", `NULL|{"Name":"hi"}`+"\n")
}
