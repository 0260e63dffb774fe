//go:build integration

package replay

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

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
		s.firn("consume "+name+where, 0, `"price":5`, "1 record did not match because")
		s.firn("consume "+name+" --where pirce>1 --count", 3, "0\n", "did you mean price?")
		s.firn("consume "+name+` --where id=="1" --group g`, 3, "stopped at partition 0 offset 0")
		s.firn("consume "+name+" --where id>1 --group g", 0, "9007199254740993")
		s.firn("replay "+name+where+" --create --to copy-"+name, 0, "replayed 1 record ", "1 record did not match because")
		if got, want := s.read("copy-" + name)["0"], s.read(name)["0"][0]; len(got) != 1 || got[0] != want {
			t.Errorf("%s: copied %q, want %q", name, got, want)
		}
	}
	s.firn("consume o.json --share g --count", 2, "would lose")
	s.firn("consume o.json --share g --where id>1", 2, "would lose")
}
