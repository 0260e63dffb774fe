//go:build integration

package replay

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

// writeMixed fills the topic t with records of several serializers. Each has its offset as the header n.
func (s *site) writeMixed() {
	s.firn("topic create t", 0)
	for _, schema := range []string{
		`"string"`, `{"type":"record","name":"O","fields":[{"name":"name","type":"string"},{"name":"n","type":"int"}]}`,
	} {
		file := filepath.Join(s.TempDir(), "s.avsc")
		s.must(os.WriteFile(file, []byte(schema), 0o600))
		s.firn("schema add "+map[bool]string{true: "t-key ", false: "t-value "}[schema == `"string"`]+file, 0)
	}
	long := func(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }
	for n, pair := range [][2]string{
		{"abc", `{"name":"Zoë","n":0}`},
		{"\x00\x00\x00\x00\x01\x06abc", `{"name":"Zo\u00eb","n":1}`},
		{long(5_000_000_000), "\x00\x00\x00\x00\x02\x08Zoë\x04"},
		{long(42), `{"name":"a\/b \u003c \"c\"","n":3}`},
		{"abcd", `{"name":null,"n":4}`},
	} {
		record := kgo.KeyStringRecord(pair[0], pair[1])
		record.Headers = []kgo.RecordHeader{{Key: "n", Value: []byte(strconv.Itoa(n))}}
		s.write(record)
	}
}

// marks returns the header n of each record that `firn consume` prints.
func (s *site) marks(arguments string) string {
	s.Helper()
	return s.firn("consume "+arguments+" -f %h{%v}", 0)
}

func (s *site) downloadedNumbers(query url.Values) (numbers string) {
	s.Helper()
	query.Set("start", "oldest")
	for line := range strings.Lines(s.download("t", query)) {
		record := records.JSON{Offset: -1}
		s.must(json.Unmarshal([]byte(line), &record))
		numbers += fmt.Sprint(record.Offset)
	}
	return numbers
}

func TestAnExpressionSelectsTheSameRecordsInAllReaders(t *testing.T) {
	s := newSite(t, "firn.registry.listener=127.0.0.1:0")
	s.writeMixed()
	for i, c := range []struct{ where, want string }{
		{`name=="Zoë"`, "012"},
		{`name!="Zoë"`, "3"},
		{`name.contains("a/b")||n==4`, "34"},
		{`!has(name)`, "4"},
		{`n%2==0&&record.offset>0`, "24"},
		{`record.headers.n=="1"&&record.key=="abc"`, "1"},
		{`record.topic=="t"&&n<2`, "01"},
	} {
		flag, dir := " --where "+c.where, t.TempDir()
		s.firn(fmt.Sprintf("replay t --create --to replayed%d%s", i, flag), 0)
		s.firn("export t --binary --to "+dir+flag, 0)
		s.firn(fmt.Sprintf("import exported%d %s --create", i, dir), 0)
		for reader, got := range map[string]string{
			"consume": s.marks("t" + flag), "replay": s.marks(fmt.Sprint("replayed", i)),
			"export": s.marks(fmt.Sprint("exported", i)), "HTTP": s.downloadedNumbers(url.Values{"where": {c.where}}),
		} {
			if got != c.want {
				t.Errorf("%s with %s: got %q, want %q", reader, c.where, got, c.want)
			}
		}
	}
}

func TestKeysAndTextSelectTheSameRecordsInAllReaders(t *testing.T) {
	s := newSite(t, "firn.registry.listener=127.0.0.1:0")
	s.writeMixed()
	parameters := map[string]string{
		"key": "exact_key", "key-encoding": "key_encoding", "filter-key": "key", "filter-value": "value",
		"decode": "decode", "where": "where",
	}
	for i, c := range []struct{ flags, want string }{
		{"--key=abc", "01"},
		{`--key="abc"`, "1"},
		{"--key=abc --decode=none", "0"},
		{"--filter-key=^abc$", "01"},
		{"--key=5000000000 --key-encoding=long", "2"},
		{"--key=000000000000002a --key-encoding=hex", "3"},
		{"--filter-key=^5000 --key-encoding=long", "2"},
		{"--where=n>1&&n<4&&record.key>4000000000 --key-encoding=long", "2"},
		{`--where=record.key=="abc" --decode=none`, "0"},
		{"--filter-value=Zoë", "012"},
		{`--filter-value="n":2`, "2"},
		{`--filter-value="n":2 --decode=none`, ""},
		{`--filter-value=a/b.<."c"`, "3"},
	} {
		query := url.Values{"regex": {"true"}}
		for flag := range strings.FieldsSeq(c.flags) {
			name, value, _ := strings.Cut(flag[2:], "=")
			query.Set(parameters[name], value)
		}
		s.firn(fmt.Sprintf("replay t --create --to replayed%d %s", i, c.flags), 0)
		for reader, got := range map[string]string{
			"consume": s.marks("t " + c.flags), "replay": s.marks(fmt.Sprint("replayed", i)),
			"HTTP": s.downloadedNumbers(query),
		} {
			if got != c.want {
				t.Errorf("%s with %s: got %q, want %q", reader, c.flags, got, c.want)
			}
		}
	}
	s.firn("consume t --key 42", 0, "use the key encoding long")
	s.firn("consume t --key 4.2 --key-encoding long", 2, "not valid long")
	s.firn("consume t --key 42 --key-encoding long -f <%k>", 0, "<42>")
	s.firn("consume t --key abc --registry http://127.0.0.1:1 -f json --decode=auto", 1, "unavailable")
}

// The records take far more memory than a consumer may decompress at once, so it has to fetch some of them again.
func TestConsumeLosesNothingOfATopicThatCompressesWell(t *testing.T) {
	store := "file://" + t.TempDir()
	s := newSite(t, "firn.object.store="+store, "firn.backup.interval.ms=0", "firn.tier.checkpoint.interval.ms=1000",
		"group.initial.rebalance.delay.ms=0")
	s.firn("topic create t -p 2 -c remote.storage.enable=true -c segment.ms=60000", 0)
	client := s.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	const each = 80
	value, want := make([]byte, 900_000), ""
	for offset := range each {
		for partition := range int32(2) {
			s.must(client.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Value: value}).FirstErr())
		}
		want += fmt.Sprint(offset, ",")
	}
	later := time.Now().Add(30 * time.Minute) // it rolls the segments
	s.write(&kgo.Record{Timestamp: later}, &kgo.Record{Partition: 1, Timestamp: later})
	bucket := "--no-broker --from-bucket " + store
	s.await("the upload", func() bool {
		out, _, _ := s.run(t.Context(), "consume t -o 79:80 -f %p "+bucket)
		return out == "01"
	})
	for _, flags := range []string{"", "--group g", bucket} {
		got := map[string]string{}
		for line := range strings.Lines(s.firn(`consume t -f %p|%o|%V\n `+flags, 0)) {
			if fields := strings.Split(line, "|"); fields[2] == "900000\n" {
				got[fields[0]] += fields[1] + ","
			}
		}
		if got["0"] != want || got["1"] != want {
			t.Errorf("consume %s has printed the offsets %v", flags, got)
		}
	}
}
