package consume

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
)

func TestOnlyTextOnATerminalIsDecodedWithoutAFlag(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/schemas/ids/1" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, `{"schema":"\"int\""}`)
	}))
	defer registry.Close()
	t.Setenv("FIRN_CLIENT_SCHEMA_REGISTRY_URL", registry.URL)
	const known, unavailable = "\x00\x00\x00\x00\x01\x2a", "\x00\x00\x00\x00\x02\x2a"
	for _, c := range []struct {
		flags             string
		terminal          bool
		value, want, note string
	}{
		{"", true, known, "21", ""},
		{"", true, unavailable, unavailable, "unavailable"},
		{"", false, known, known, "add --decode"},
		{"", false, "plain", "plain", ""},
		{"-f json", true, known, known, ""},
		{"-f %v", true, known, known, ""},
		{"--decode=none", true, known, known, ""},
		{"--decode=key", true, known, known, ""},
		{"--decode -f %v", false, known, "21", ""},
		{"--registry " + registry.URL, false, known, "21", ""},
	} {
		var request Request
		var notes strings.Builder
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		cmd.SetErr(&notes)
		request.addPrintingFlags(cmd.Flags())
		request.addFilterFlags(cmd)
		if err := cmd.ParseFlags(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		request.filter.Decoding = selector.Decoding(cmd.Flag("decode").Value.String())
		d, err := request.newDecoder(cmd, c.terminal)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if got, err := d.apply(&kgo.Record{Value: []byte(c.value)}); err != nil || string(got.Value) != c.want {
				t.Errorf("%#v: %v, %v", c, got, err)
			}
		}
		if got := notes.String(); strings.Count(got, "\n") != min(len(c.note), 1) || !strings.Contains(got, c.note) || d.result() != nil {
			t.Errorf("%#v: notes %q, result %v", c, got, d.result())
		}
	}
}
