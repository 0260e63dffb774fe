package registry

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestALookupByMetadataParsesEachVersionOnce(t *testing.T) {
	const count = 300
	var properties []string
	for i := range count {
		properties = append(properties, fmt.Sprintf(`"p%d":"on"`, i))
	}
	metadata := `"metadata":{"properties":{` + strings.Join(properties, ",") + `}}`
	path := "/subjects/a/metadata?" + strings.Repeat("key=p0&value=on&", count)
	api := play(t, []step{{"POST /subjects/a/versions", body(`"int"`, metadata), 200, ``}, {"GET " + path, "", 200, `"id":1`}})
	allocations := testing.AllocsPerRun(1, func() {
		api.Serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, http.NoBody), nil)
	})
	if allocations > 20*count {
		t.Errorf("%v allocations for %d keys and as many properties", allocations, count)
	}
}
