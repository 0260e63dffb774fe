//go:build integration

package replay

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAllReadersSeeRecordsAsTheNewestSchemaReadsThem(t *testing.T) {
	s := newSite(t, "firn.registry.listener=127.0.0.1:0")
	s.firn("topic create t", 0)
	for n, version := range [][2]string{
		{`{"name":"card","type":"string"}`, "\x00\x00\x00\x00\x01\x02a"},
		{
			`{"name":"pan","type":"string","aliases":["card"]},{"name":"currency","type":"string","default":"USD"}`,
			"\x00\x00\x00\x00\x02\x02a\x06EUR",
		},
	} {
		file := filepath.Join(t.TempDir(), "s.avsc")
		s.must(os.WriteFile(file, []byte(`{"type":"record","name":"P","fields":[`+version[0]+`]}`), 0o600))
		s.firn("schema add t-value "+file, 0)
		s.write(&kgo.Record{Value: []byte(version[1]), Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, n)}}})
	}
	for i, c := range []struct{ before, where, want string }{
		{"", `pan=="a"&&card=="a"`, "01"},
		{"", `currency=="USD"`, "0"},
		{"schema delete t-value", `pan=="a"&&currency=="USD"`, "0"},
	} {
		if c.before != "" {
			s.firn(c.before, 0)
		}
		flag, dir := " --where "+c.where, t.TempDir()
		s.firn(fmt.Sprintf("replay t --create --to replayed%d%s", i, flag), 0)
		s.firn("export t --binary --to "+dir+flag, 0)
		s.firn(fmt.Sprintf("import exported%d %s --create", i, dir), 0)
		for reader, got := range map[string]string{
			"consume": s.marks("t" + flag), "replay": s.marks(fmt.Sprint("replayed", i, flag)),
			"export": s.marks(fmt.Sprint("exported", i)), "HTTP": s.downloadedNumbers(url.Values{"where": {c.where}}),
		} {
			if got != c.want {
				t.Errorf("%s with %s: got %q, want %q", reader, c.where, got, c.want)
			}
		}
	}
}
