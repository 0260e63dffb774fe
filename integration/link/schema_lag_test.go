//go:build integration

package link

import (
	"net/http"
	"strings"
	"testing"

	"github.com/firnlog/firn/cluster/link"
)

func TestASchemaIsNotFoundOnlyIfTheCopyIsComplete(t *testing.T) {
	runWith(t, layout{
		source: []string{"firn.registry.listener=source1:8081"}, target: []string{"firn.registry.listener=target1:8081"},
	}, func(w *world) {
		const guid, junk = "guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d", "ids/65536"
		expect := func(want string, paths ...string) {
			for _, path := range paths {
				if got := w.target.askRegistry(http.MethodGet, "/schemas/"+path, ""); !strings.Contains(got, want) {
					w.Errorf("%s: got %s, want %s", path, got, want)
				}
			}
		}
		w.source.askRegistry(http.MethodPost, "/subjects/a/versions", `{"schema":"\"int\""}`)
		w.link()
		w.awaitCopied("_schemas")
		expect("40403", guid, junk)
		w.pauseLink("_schemas")
		w.source.askRegistry(http.MethodPost, "/subjects/b/versions", `{"schema":"\"string\""}`)
		expect("50001", guid, "ids/2")
		w.Must(w.resumeLink(link.Change{}, "_schemas"))
		w.awaitCopied("_schemas")
		expect("40403", junk)
		heal := w.cut()
		expect("string", guid, "ids/2")
		expect("50001", junk)
		heal()
		w.awaitCopied("_schemas")
	})
}
