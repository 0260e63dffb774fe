package importer

import (
	"encoding/binary"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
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
	u := newRegistryUser(t)
	type place struct{ City []byte }
	type row struct {
		Name, Raw []byte
		Text      string
		Place     place
		Tags      [][]byte `parquet:"Tags,list"`
		Extra     map[string][]byte
	}
	hi := []byte("hi")
	good := row{hi, hi, "aGk=", place{[]byte("Oslo")}, [][]byte{hi}, map[string][]byte{"k": hi}}
	bad := good
	bad.Place.City = []byte{0xff}
	if err := parquet.WriteFile("a.parquet", []row{good, bad}); err != nil {
		t.Fatal(err)
	}
	u.register("avro", "a.avsc", avroRecord(`{"name":"Name","type":["null","long","string"]},{"name":"Raw","type":"bytes"},
		{"name":"Text","type":"string"},
		{"name":"Place","type":{"type":"record","name":"P","fields":[{"name":"City","type":"string"}]}},
		{"name":"Tags","type":{"type":"array","items":"string"}},{"name":"Extra","type":{"type":"map","values":"string"}}`))
	u.register("protobuf", "a.proto", `syntax = "proto3"; message R { message P { string City = 1; } string Name = 1;
		bytes Raw = 2; string Text = 3; P Place = 4; repeated string Tags = 5; map<string, string> Extra = 6; }`)
	u.register("json", "a.json", `{"type":"object","properties":{"Name":{"type":"string"},
		"Raw":{"type":"string","contentEncoding":"base64"},"Place":{"properties":{"City":{"type":"string"}}},
		"Tags":{"type":"array","items":{"type":"string"}},"Extra":{"type":"object","additionalProperties":{"type":"string"}}}}`)
	const rest = `"Text":"aGk=","Place":{"City":"Oslo"},"Tags":["hi"],"Extra":{"k":"hi"}}` + "\n"
	for name, start := range map[string]string{
		"avro": `{"Name":"hi","Raw":"hi",`, "protobuf": `{"Name":"hi","Raw":"aGk=",`, "json": `{"Name":"hi","Raw":"aGk=",`,
	} {
		u.firn("import "+name+" a.parquet --create --schema "+name, 3, "row 2", "field City", "not UTF-8")
		u.hasDecoded(name, "NULL|"+start+rest)
	}

	u.register("text", "a.avsc", `"string"`)
	u.register("name", "a.avsc", avroRecord(`{"name":"Name","type":"string"}`))
	u.firn("import fields a.parquet --create --key Name --key-schema text --value Place.City --schema text", 3)
	u.hasDecoded("fields", `"hi"|"Oslo"`+"\n")
	u.firn("import row a.parquet --create --key-schema name --value Text", 0)
	u.hasDecoded("row", strings.Repeat(`{"Name":"hi"}|aGk=`+"\n", 2))
}

func TestABinaryColumnGivesItsTextToAComposedSchemaOrAnEnum(t *testing.T) {
	u := newRegistryUser(t)
	if err := parquet.WriteFile("a.parquet", []struct{ City []byte }{{[]byte("Oslo")}}); err != nil {
		t.Fatal(err)
	}
	city := func(schema string) string {
		return `{"type":"object","properties":{"City":` + schema + `},"definitions":{"Text":{"type":"string"}}}`
	}
	for name, test := range map[string]struct{ file, schema, want string }{
		"inherited": {"a.json", `{"allOf":[{"required":["City"]},{"properties":{"City":{"type":"string"}}}]}`, "Oslo"},
		"described": {"a.json", city(`{"allOf":[{"$ref":"#/definitions/Text"}],"description":"d"}`), "Oslo"},
		"types":     {"a.json", city(`{"type":["string","integer"]}`), "Oslo"},
		"choice":    {"a.json", city(`{"anyOf":[{"type":"integer"},{"type":"string"}]}`), "Oslo"},
		"symbols":   {"a.json", city(`{"enum":["Oslo"]}`), "Oslo"},
		"enum":      {"a.proto", `syntax = "proto3"; message R { enum C { None = 0; Oslo = 1; } C City = 1; }`, "Oslo"},
		"bytes":     {"a.json", city(`{"oneOf":[{"type":"integer"},{"type":"string","contentEncoding":"base64"}]}`), "T3Nsbw=="},
		"untyped":   {"a.json", city(`{}`), "T3Nsbw=="},
	} {
		u.register(name, test.file, test.schema)
		u.firn("import "+name+" a.parquet --create --schema "+name, 0)
		u.hasDecoded(name, `NULL|{"City":"`+test.want+`"}`+"\n")
	}
}

func TestAvroBytesGiveAStringFieldTheirText(t *testing.T) {
	u := newRegistryUser(t)
	sized := func(text string) string { return string(binary.AppendVarint(nil, int64(len(text)))) + text }
	container := func(schema string, rows ...string) string {
		marker := strings.Repeat("m", 16)
		return "Obj\x01\x02" + sized("avro.schema") + sized(schema) + "\x00" + marker +
			string(binary.AppendVarint(nil, int64(len(rows)))) + sized(strings.Join(rows, "")) + marker
	}
	const asBytes, asString = "\x00", "\x02"
	value := avroRecord(`{"name":"city","type":["bytes","string"]}`)
	u.register("s", "a.avsc", avroRecord(`{"name":"city","type":"string"}`))
	save(t, "a.avro", container(value, asBytes+sized("Oslo"), asString+sized("T3Nsbw=="), asBytes+sized("\xff")))
	u.firn("import t a.avro --create --schema s", 3, "row 3", "not UTF-8")
	u.hasDecoded("t", `NULL|{"city":"Oslo"}`+"\n"+`NULL|{"city":"T3Nsbw=="}`+"\n")

	save(t, "connect/o+0+0000000000.avro", container(value, asBytes+sized("Oslo")))
	save(t, "connect/o+0+0000000000.keys.avro", container(value, asBytes+sized("Rome")))
	save(t, "aiven/o-0-0", container(`{"type":"record","name":"E","fields":[{"name":"key","type":`+value+
		`},{"name":"value","type":"R"},{"name":"offset","type":"long"}]}`, asBytes+sized("Rome")+asBytes+sized("Oslo")+"\x00"))
	for _, sink := range []string{"connect", "aiven"} {
		u.firn("import "+sink+" "+sink+" --create --schema s --key-schema s", 0)
		u.hasDecoded(sink, `{"city":"Rome"}|{"city":"Oslo"}`+"\n")
	}
}
