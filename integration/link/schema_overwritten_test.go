//go:build integration

package link

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnIDThatTheSourceHasOverwrittenIsNotServedAfterCompactionAndARestart(t *testing.T) {
	runWith(t, layout{target: []string{"firn.registry.listener=target1:8081"}}, func(w *world) {
		w.source.Create("_schemas", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1000", "segment.ms=1000")
		store := func(subject string, id int, kind string) {
			w.Must(w.source.Client().ProduceSync(w.Ctx(), &kgo.Record{
				Topic: "_schemas", Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1,"magic":1}`, subject),
				Value: fmt.Appendf(nil, `{"id":%d,"schema":"\"%s\""}`, id, kind),
			}).FirstErr())
			w.awaitCopied("_schemas")
			time.Sleep(10 * time.Second)
		}
		expect := func(method, path, body, want string) {
			w.Helper()
			if got := w.target.askRegistry(method, path, body); !strings.Contains(got, want) {
				w.Errorf("%s %s: got %s, want %s", method, path, got, want)
			}
		}
		restart := func() {
			time.Sleep(time.Minute)
			w.target.Stop()
			w.target.Start()
			time.Sleep(10 * time.Second)
		}
		w.link()
		store("t-value", 1, "int")
		expect(http.MethodGet, "/schemas/ids/1", "", "int")
		store("t-value", 1, "long")
		store("u-value", 2, "string")
		expect(http.MethodGet, "/schemas/ids/1", "", "42290")
		restart()
		expect(http.MethodGet, "/schemas/ids/1", "", "42290")

		w.promote("_schemas")
		expect(http.MethodPost, "/subjects/v-value/versions", `{"schema":"\"long\""}`, `"id":3`)
		restart()
		expect(http.MethodGet, "/schemas/ids/1", "", "42290")
		expect(http.MethodGet, "/schemas/ids/2", "", "string")

		expect(http.MethodDelete, "/subjects/t-value/versions/1", "", "1")
		expect(http.MethodDelete, "/subjects/t-value/versions/1?permanent=true", "", "1")
		expect(http.MethodPut, "/mode/t-value", `{"mode":"IMPORT"}`, "IMPORT")
		expect(http.MethodPost, "/subjects/t-value/versions", `{"id":1,"version":1,"schema":"\"int\""}`, `"id":1`)
		expect(http.MethodGet, "/schemas/ids/1", "", "int")
	})
}
