//go:build integration

package guards

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestAFullRegistryRejectsOnlyGrowth(t *testing.T) {
	api := endpoint(startNode(t).RegistryAddr())
	large := func(i int) string {
		return schemaBody("JSON", fmt.Sprintf(`{"title":"%d%s"}`, i, strings.Repeat("x", 1<<20-100)))
	}
	for i := range 128 {
		api.must(t, fmt.Sprintf("POST /subjects/s%d/versions", i), large(i))
	}
	growth := map[string]string{
		"POST /subjects/new/versions": schemaBody("AVRO", `"int"`),
		"PUT /config/new":             `{"compatibility":"NONE"}`, "PUT /mode/new": `{"mode":"READWRITE"}`,
	}
	for line, body := range growth {
		r := api.call(t, "admin", line, body)
		if r.status != http.StatusUnprocessableEntity || !strings.Contains(r.start, "registry is full") {
			t.Errorf("%s: %d %s", line, r.status, r.start)
		}
	}
	api.must(t, "POST /subjects/s1/versions", large(1)) // a serializer registers its schema again
	api.must(t, "PUT /mode", `{"mode":"READWRITE"}`)
	api.must(t, "DELETE /subjects/s0", "")
	api.must(t, "DELETE /subjects/s0?permanent=true", "")
	for line, body := range growth {
		api.must(t, line, body)
	}
}
