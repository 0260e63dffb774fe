package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

func TestSeedFilesNameTheirTopics(t *testing.T) {
	dir, row := t.TempDir(), &fstest.MapFile{Data: []byte("{}")}
	if err := os.CopyFS(dir, fstest.MapFS{
		"shop.orders.CSV.gz": row, "shop.orders.jsonl": row, "logs.json/a": row, "README.md": row, ".keep": row, "empty.csv": {},
		"shop.orders.flags": {Data: []byte("# keys\r\n--key order id\r\n\r\n-c a=b\n--force\n--time-format='%d %m'")},
	}); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	got, ignored, err := readSeedDir(".")
	want := map[string]seedTopic{"empty": {}, "logs.json": {inputs: []string{"logs.json"}}, "shop.orders": {
		inputs: []string{"shop.orders.CSV.gz", "shop.orders.jsonl"},
		flags:  []string{"--key=order id", "-c=a=b", "--force", "--time-format=%d %m"},
	}}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(seedTopic{})) + cmp.Diff([]string{".keep", "README.md"}, ignored); diff != "" || err != nil {
		t.Errorf("%v\n%s", err, diff)
	}
	for _, line := range []string{"key=id", "--key id --time at"} {
		if err := os.WriteFile(filepath.Join(dir, "bad.flags"), []byte("\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := readSeedDir("."); err == nil || !strings.Contains(err.Error(), "bad.flags:2") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestSeedNamesSchemasThatAreUnusedOrCompete(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"a-value.proto": {Data: []byte(`import "used.proto";`)}, "used.proto": {}, "a.avsc": {},
		"b-value.avsc": {Data: []byte("// comment\n[\"null\",\"E\"]")},
		"e.avsc":       {Data: []byte(`{"type":"enum","name":"E","symbols":["S"]}`)},
	}); err != nil {
		t.Fatal(err)
	}
	if _, ignored, err := readSeedDir(dir); err != nil || !cmp.Equal(ignored, []string{"a.avsc"}) {
		t.Errorf("ignored %v: %v", ignored, err)
	}
	if err := os.Rename(filepath.Join(dir, "a.avsc"), filepath.Join(dir, "a-value.avsc")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := readSeedDir(dir); err == nil || !strings.Contains(err.Error(), "both the schema of a-value") {
		t.Error(err)
	}
}
