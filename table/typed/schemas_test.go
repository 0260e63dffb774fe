package typed

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/typed/typedtest"
)

type response struct {
	status int
	body   string
}

// overHTTP returns a function that decodes an int with an id. The registry has no schemas beside the given paths.
func overHTTP(t *testing.T, responses map[string]response) (decode func(id int32) error) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found, known := responses[r.URL.Path]
		if !known {
			found = response{404, `{"error_code":40403,"message":"no such schema"}`}
		}
		w.WriteHeader(found.status)
		fmt.Fprint(w, found.body)
	}))
	t.Cleanup(server.Close)
	client := schema.NewClient(network.TCP(), schema.Config{URLs: []string{server.URL}}, schema.Access{})
	decoder := NewSchemas(client).Decoder(t.Context(), Options{})
	return func(id int32) error {
		_, err := decoder.Decode(&columns.Record{Value: []byte(typedtest.Prefix(id) + "\x02")})
		return err
	}
}

func TestASchemaThatTheCallerMayNotListIsNotUnknown(t *testing.T) {
	decode := overHTTP(t, map[string]response{
		"/subjects":      {200, `["s"]`},
		"/schemas":       {200, `[{"subject":"s","version":1,"id":1}]`},
		"/schemas/ids/2": {200, `{"schema":"\"int\""}`},
		"/schemas/ids/3": {403, `{"error_code":40301,"message":"denied"}`},
	})
	for id := range int32(150) {
		equal(t, errors.Is(decode(1000+id), schema.ErrNotFound), true)
	}
	equal(t, decode(2), nil)
	equal(t, EndsRun(decode(3)), true)
}

func TestAnEmptyRegistryEndsTheRun(t *testing.T) {
	decode := overHTTP(t, map[string]response{"/subjects": {200, `[]`}})
	for range 2 { // another job may ask before the run has ended
		equal(t, EndsRun(decode(1)), true)
	}
	_, err := new(table).decoder().Decode(&columns.Record{Value: []byte(typedtest.Prefix(1))})
	equal(t, EndsRun(err), true)
}

func TestEveryErrorResponseButNotFoundEndsTheRun(t *testing.T) {
	for _, status := range []int{400, 409, 422} {
		decode := overHTTP(t, map[string]response{"/schemas/ids/1": {status, `{"error_code":1,"message":"not now"}`}})
		equal(t, EndsRun(decode(1)), true)
	}
}
