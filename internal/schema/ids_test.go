package schema

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/firnlog/firn/internal/network"
)

func TestTheListOfIDsIsCompleteOrFails(t *testing.T) {
	const count, serverLimit = 20, 7
	for name, test := range map[string]struct {
		start func(offset int) int
		want  int
	}{
		"short pages":           {func(offset int) int { return offset }, count},
		"the offset is ignored": {func(int) int { return 0 }, 0},
		"a version is deleted":  {func(offset int) int { return offset + min(offset, 1) }, 0},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			offset, _ := strconv.Atoi(r.FormValue("offset"))
			var page []Stored
			for i := test.start(offset); i < count && len(page) < serverLimit; i++ {
				page = append(page, Stored{Subject: "s", Version: i + 1, ID: int32(i + 1)})
			}
			json.NewEncoder(w).Encode(page)
		}))
		ids, err := NewClient(network.TCP(), Config{URLs: []string{server.URL}}, Access{}).IDs(t.Context())
		if server.Close(); len(ids) != test.want || (err == nil) != (test.want > 0) {
			t.Errorf("%s: got %d ids, %v", name, len(ids), err)
		}
	}
}
