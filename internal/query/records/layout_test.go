package records

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestLayoutsReadWhatKcatAndRpkWrite: sizes in several forms, encodings, headers and everything else a record has.
func TestLayoutsReadWhatKcatAndRpkWrite(t *testing.T) {
	header := func(key, value string) kgo.RecordHeader { return kgo.RecordHeader{Key: key, Value: []byte(value)} }
	at := time.UnixMilli(1357035300000)
	for _, test := range []struct {
		name, layout, in string
		want             kgo.Record
	}{
		{"everything", `%t %p %d %k=%v\n`, "t 3 1357035300000 k=v\n",
			kgo.Record{Topic: "t", Partition: 3, Timestamp: at, Key: []byte("k"), Value: []byte("v")}},
		{"sizes in ascii", `%K %V %k%v`, "2 3 kkvvv", kgo.Record{Key: []byte("kk"), Value: []byte("vvv")}},
		{"sizes as big-endian numbers", `%K{big32}%k%V{big64}%v`, "\x00\x00\x00\x01k\x00\x00\x00\x00\x00\x00\x00\x02v\n",
			kgo.Record{Key: []byte("k"), Value: []byte("v\n")}},
		{"sizes as other numbers", `%K{little16}%k%V{hex4}%v`, "\x01\x00k2vv",
			kgo.Record{Key: []byte("k"), Value: []byte("vv")}},
		{"a size of one byte, and a fixed one", `%K{byte}%k%V{3}%v`, "\x01kvvv",
			kgo.Record{Key: []byte("k"), Value: []byte("vvv")}},
		{"hex and base64", `%k{hex} %v{base64}\n`, "00ff aGk=\n", kgo.Record{Key: []byte{0, 0xff}, Value: []byte("hi")}},
		{"headers", `%H %h{%k:%v,}%v\n`, "2 a:1,b:2,v\n",
			kgo.Record{Value: []byte("v"), Headers: []kgo.RecordHeader{header("a", "1"), header("b", "2")}}},
		{"headers with sizes", `%H{byte}%h{%K{byte}%k%V{big16}%v}%v;`, "\x01\x01a\x00\x01bv;",
			kgo.Record{Value: []byte("v"), Headers: []kgo.RecordHeader{header("a", "b")}}},
		{"escapes and percent signs", `%%\x01%k\t%v\r\n`, "%\x01k\tv\r\n", kgo.Record{Key: []byte("k"), Value: []byte("v")}},
		{"JSON values", `%v{json}`, `{"a" : [1, "}"]}`, kgo.Record{Value: []byte(`{"a":[1,"}"]}`)}},
		{"what is empty is not null", `%H %h{%k:%v,}%k=%v\n`, "1 a:,=\n", kgo.Record{
			Key: []byte{}, Value: []byte{}, Headers: []kgo.RecordHeader{header("a", "")}}},
		{"what the layout does not have is null", `%H %h{%k,}%v\n`, "1 a,\n", kgo.Record{
			Value: []byte{}, Headers: []kgo.RecordHeader{{Key: "a"}}}},
		{"a key alone", `%k\n`, "k\n", kgo.Record{Key: []byte("k")}},
	} {
		t.Run(test.name, func(t *testing.T) {
			records, err := readAll(t, test.layout, "", test.in)
			if err != nil || len(records) != 1 {
				t.Fatalf("%d records, error %v", len(records), err)
			}
			if test.want.Partition == 0 {
				test.want.Partition = AnyPartition
			}
			if diff := same(&test.want, records[0]); diff != "" || records[0].Topic != test.want.Topic {
				t.Errorf("topic %q, (-want +got):\n%s", records[0].Topic, diff)
			}
		})
	}
}
