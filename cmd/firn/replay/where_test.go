//go:build integration

package replay

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestReplayStopsBeforeARecordThatItCannotEvaluate(t *testing.T) {
	s := newSite(t)
	s.firn("topic create t -p 2", 0)
	var all []*kgo.Record
	for i := range 6000 {
		all = append(all, &kgo.Record{Partition: int32(i % 2), Value: fmt.Appendf(nil, `{"n":%d}`, i)})
	}
	all[0].Value, all[2].Value, all[5000].Value = []byte(`{"n":1,"rare":1}`), []byte(`{}`), []byte(`{"n":"text"}`)
	s.write(all...)
	for to, flags := range map[string]string{"u": "", "v": " --in-order"} {
		line := "replay t --create --to " + to + flags
		s.firn(line+" --where n>=0||rrae==2", 3, "no record has the field rrae", "rare")
		s.firn(line+` --where n>"0"`, 3, "partition 0 offset 0", "correct --where")
		s.has(to, nil)
		s.firn(line+" --where n>=0&&rare!=2||n>0", 3, "partition 0 offset 2500", "--skip-where-errors")
		s.firn(line+" --where n>=0&&rare!=2||n>0", 3, "partition 0 offset 2500")
		// The same replay, whose remaining records lack the field rare.
		s.firn(line+" --where (n>=0&&rare!=2)||n>0 --skip-where-errors", 3, "continuing", "lacks 1 record that")
		s.firn(line+" --where n>=0&&rare!=2||n>0", 0, "already done")
		if got := s.read(to); len(got["0"]) != 2998 || len(got["1"]) != 3000 {
			t.Errorf("%s has %d and %d records", to, len(got["0"]), len(got["1"]))
		}
	}
	s.firn("replay t --to u --where n=1", 2, "use == to compare")
}

// download returns the result of a search through the HTTP API.
func (s *site) download(topic string, query url.Values) string {
	response, err := http.Get("http://" + s.node.HTTPAddr() + "/api/v1/messages/" + topic + "/download?" + query.Encode())
	s.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	s.must(err)
	return string(body)
}

func TestWhereMeansTheSameInConsumeAndReplayForEachFormat(t *testing.T) {
	s := newSite(t, "firn.registry.listener=127.0.0.1:0")
	for name, schema := range map[string]string{
		"o.avsc":  `{"type":"record","name":"O","fields":[{"name":"id","type":"long"},{"name":"price","type":["null","double"]}]}`,
		"o.proto": `syntax = "proto3"; message O { int64 id = 1; optional double price = 2; }`,
		"o.json":  "",
	} {
		s.firn("topic create "+name, 0)
		s.stdin = `{"id":9007199254740993,"price":5.0}` + "\n" + `{"id":9007199254740992,"price":5}` + "\n" + `{"id":9007199254740995,"price":null}`
		if schema == "" {
			s.firn("produce "+name, 0)
		} else {
			file := filepath.Join(t.TempDir(), name)
			s.must(os.WriteFile(file, []byte(schema), 0o600))
			s.firn("schema add "+name+"-value "+file, 0)
			s.firn("produce "+name+" --schema "+name+"-value", 0)
		}
		const where = " --where id>9007199254740992&&price/2==2.5"
		if got := s.firn("consume "+name+where+" --fields id,price -f csv", 0); got != "id,price\n9007199254740993,5.0\n" {
			t.Errorf("%s: %s", name, got)
		}
		query := url.Values{"where": {where[len(" --where "):]}, "fields": {"id,price"}, "as": {"csv"}}
		if got := s.download(name, query); got != "id,price\n9007199254740993,5.0\n" {
			t.Errorf("%s over HTTP: %s", name, got)
		}
		s.firn("consume "+name+where, 0, `"price":5`)
		s.firn("consume "+name+" --where pirce>1 --count", 3, "0\n", "did you mean price?")
		s.firn("consume "+name+` --where id=="1" --group g`, 3, "stopped at partition 0 offset 0")
		s.firn("consume "+name+" --where id>1 --group g", 0, "9007199254740993")
		s.firn("replay "+name+where+" --create --to copy-"+name, 0, "replayed 1 record ")
		if got, want := s.read("copy-" + name)["0"], s.read(name)["0"][0]; len(got) != 1 || got[0] != want {
			t.Errorf("%s: copied %q, want %q", name, got, want)
		}
	}
	s.firn("consume o.json --share g --count", 2, "would lose")
	s.firn("consume o.json --share g --where id>1", 2, "would lose")
}

func TestAMisspelledFieldSavesNoPosition(t *testing.T) {
	store := "file://" + t.TempDir()
	s := newSite(t, "firn.object.store="+store, "firn.backup.interval.ms=0", "firn.tier.checkpoint.interval.ms=1000",
		"group.initial.rebalance.delay.ms=0")
	s.firn("topic create t -c remote.storage.enable=true -c segment.ms=60000", 0)
	s.write(kgo.StringRecord(`{"price":2}`))
	s.write(&kgo.Record{Timestamp: time.Now().Add(30 * time.Minute)}) // it rolls the segment
	bucket := "consume t --no-broker --from-bucket " + store
	s.await("the upload", func() bool {
		out, _, _ := s.run(t.Context(), bucket)
		return out != ""
	})
	for _, line := range []string{"consume t --group g", bucket + " --resume " + filepath.Join(t.TempDir(), "position")} {
		s.firn(line+" --where pirce>1", 3, "did you mean price?")
		for _, want := range []string{`{"price":2}` + "\n", ""} {
			if got := s.firn(line+" --where price>1", 0); got != want {
				t.Errorf("%s: got %q, want %q", line, got, want)
			}
		}
	}
}

// A big-endian number of eight bytes looks like data with a schema id.
func TestWhereDoesNotMakeReplayFailAtABinaryKey(t *testing.T) {
	s := newSite(t, "firn.registry.listener=127.0.0.1:0")
	s.firn("topic create t", 0)
	s.write(&kgo.Record{Key: binary.BigEndian.AppendUint64(nil, 20_000_000), Value: []byte(`{"n":1}`)},
		kgo.KeyStringRecord("a", `{"n":1}`))
	s.firn("consume t --key a --where n==1 --count", 0, "1\n")
	s.firn("replay t --to u --create --key a --where n==1", 0, "replayed 1 record ")
	s.firn("replay t --to u --key a --decode", 1, "the key at partition 0 offset 0: --decode")
}
