package messages

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/metastore/image"
)

func TestFiltersAndRowsSeeWhatASchemaMakesOfAValue(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/schemas/ids/1" {
			http.Error(w, `{"error_code":40403,"message":"no such schema"}`, http.StatusNotFound)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, `{"type":"record","name":"F","fields":[{"name":"delay","type":"int"}]}`)
	}))
	defer registry.Close()
	q, err := parseQuery(`value="delay":21`, 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	r := &reading{query: q, search: &search.Search{}, viewer: viewer{
		registry: schema.New(schema.NewClient(network.TCP(), schema.Config{URLs: []string{registry.URL}}, schema.Access{})), schemas: true, limit: rowBytes,
	}}
	r.topic = &image.Topic{Name: "flights"}
	if err := r.compile(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	matches := r.matcher()
	late, early, unknown := []byte{0, 0, 0, 0, 1, 42}, []byte{0, 0, 0, 0, 1, 1}, []byte{0, 0, 0, 0, 2, 42}
	if !matches(&kgo.Record{Value: late}) || matches(&kgo.Record{Value: early}) || len(r.takeNotes()) > 0 {
		t.Error("the filter does not see the decoded value")
	}
	if matches(&kgo.Record{Value: unknown}) || matches(&kgo.Record{Value: unknown, Offset: 1}) || len(r.takeNotes()) != 1 {
		t.Error("no note, or several, on values that are not decoded")
	}
	if got := r.viewer.content(t.Context(), late); got.Format != "avro" || got.SchemaID != 1 || got.Text != `{"delay":21}` {
		t.Errorf("%+v", got)
	}
	if got := r.viewer.content(t.Context(), unknown); got.Format != "hex" || !strings.Contains(got.Note, "not found in the registry") {
		t.Errorf("%+v", got)
	}
}
