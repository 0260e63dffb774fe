//go:build integration

package registry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/registry"
)

func TestATransitiveCheckIsBoundedAsAWhole(t *testing.T) {
	const typed, references = `"schemaType":"JSON"`, `"references":[{"name":"large","subject":"large","version":1}]`
	state := play(t, []step{
		{"PUT /config", `{"compatibility":"BACKWARD_TRANSITIVE"}`, 200, ``},
		{"POST /subjects/large/versions", body(`{"title":"`+strings.Repeat("x", 1_000_000)+`"}`, typed), 200, ``},
	}).store.Cached()
	for i := range 40 {
		storeVersion(state, "a", i+1, body(fmt.Sprintf(`{"title":"%d"}`, i), fmt.Sprintf(`"id":%d`, i+2), typed, references))
	}
	reasons, err := state.Check("a", 0, registry.Schema{Type: "JSON", Text: `{}`}, false)
	if err != nil || len(reasons) != 1 || !strings.Contains(reasons[0], "not transitive") {
		t.Errorf("got %q, want the limit: %v", reasons, err)
	}
}
