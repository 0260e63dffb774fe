package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/registry"
)

// memoryStore applies each decision at once.
type memoryStore struct{ state *registry.State }

func (s memoryStore) Cached() *registry.State { return s.state }

func (s memoryStore) Read(_ context.Context, query func(*registry.State) error) error {
	return query(s.state)
}

func (s memoryStore) Write(_ context.Context, change registry.Change) (registry.Result, error) {
	decision, err := s.state.Decide(change, 0)
	for _, record := range decision.Records {
		s.state.Apply(record)
	}
	return decision.Result, err
}

func (memoryStore) AwaitSource(context.Context) error { return errors.New("retry later") }

// step is a request, with the status and a part of the body of its response.
type step struct {
	request, body string
	status        int
	want          string
}

func play(t testing.TB, steps []step) *API {
	t.Helper()
	return playOn(t, memoryStore{registry.NewState()}, steps)
}

func playOn(t testing.TB, store Store, steps []step) *API {
	t.Helper()
	api := New(store, nil).WithIdentity(func() string { return "c1" }, "v7")
	for i, s := range steps {
		method, path, _ := strings.Cut(s.request, " ")
		response := httptest.NewRecorder()
		api.Serve(response, httptest.NewRequest(method, path, strings.NewReader(s.body)), nil)
		if response.Code != s.status || !strings.Contains(response.Body.String(), s.want) {
			t.Errorf("step %d, %s: got %d %.400s, want %d %s", i, s.request, response.Code, response.Body, s.status, s.want)
		}
	}
	return api
}

// body returns a request with a schema and further members.
func body(schema string, members ...string) string {
	return "{" + strings.Join(append(members, fmt.Sprintf(`"schema":%q`, schema)), ",") + "}"
}

func TestRegistrationAndLookup(t *testing.T) {
	play(t, []step{
		{"GET /v1/metadata/id", "", 200, `"kafka-cluster":"c1"`},
		{"GET /v1/metadata/version", "", 200, `{"version":"v7"}`},
		{"GET /subjects", "", 200, `[]`},
		{"POST /subjects/a/versions", body(`{ "type": "string" }`, `"newField":1`), 200, `"id":1,`},
		{"POST /subjects/a/versions", "\ufeff" + body(`"string"`), 200, `"version":1,"id":1,`},
		{"POST /subjects/a/versions", body(`"bytes"`), 200, `"version":2,"id":2,`},
		{"POST /subjects/dir%2Fb/versions", body(`"string"`, `"id":-1`), 200, `"id":1,`},
		{"GET /subjects/", "", 200, `["a","dir/b"]`},
		{"GET /subjects?subjectPrefix=d", "", 200, `["dir/b"]`},
		{"GET /subjects?subjectPrefix=:*:&offset=1&limit=1", "", 200, `["dir/b"]`},
		{"GET /contexts/./subjects/:.:a/versions", "", 200, `[1,2]`},
		{"GET /subjects/a/versions/-1", "", 200, `"subject":"a","version":2,"id":2,`},
		{"GET /subjects/a/versions/1/schema", "", 200, `"string"`},
		{"POST /subjects/a", body(`{"type":"bytes"}`), 200, `"version":2`},
		{"GET /schemas/ids/1?fetchMaxId=true", "", 200, `"maxId":2`},
		{"GET /schemas/ids/1/subjects", "", 200, `["a","dir/b"]`},
		{"GET /schemas/ids/2/versions", "", 200, `[{"subject":"a","version":2}]`},
		{"GET /schemas/guids/095D71CF-1255-6b9d-5e33-0ad575b3df5d", "", 200, `"schema":"\"string\""`},
		{"GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d/ids", "", 200, `[{"context":".","id":1}]`},
		{"GET /schemas?latestOnly=true", "", 200, `[{"subject":"a","version":2,`},
		{"POST /subjects/a", body(`"int"`), 404, `40403`},
		{"POST /subjects/c", body(`"int"`), 404, `40401`},
		{"GET /subjects/a/versions/3", "", 404, `40402`},
		{"GET /schemas/ids/3", "", 404, `40403`},
	})
}

func TestInvalidRequests(t *testing.T) {
	play(t, []step{
		{"GET /associations/resources/-/orders", "", 404, `{"error_code":404,`},
		{"PUT /subjects", "", 405, `{"error_code":405,`},
		{"GET /subjects/a/versions/0", "", 422, `42202`},
		{"GET /subjects/a/versions/2147483648", "", 422, `42202`},
		{"POST /subjects/:.other:a/versions", body(`"int"`), 422, `context '.other'`},
		{"GET /schemas/ids/1?subject=:.other:", "", 404, `40403`},
		{"POST /subjects/a%00/versions", body(`"int"`), 422, `42208`},
		{"POST /subjects/a/versions", body(`{`), 422, `42201`},
		{"POST /subjects/a/versions", body(`"int"`, `"schemaType":"XML"`), 422, `42201`},
		{"POST /subjects/a/versions", `{"schema":{"type":"int"}}`, 400, `must be a string`},
		{"POST /subjects/a/versions", "\xff\xfe{\x00", 400, `UTF-8`},
		{"POST /subjects/a/versions", body(strings.Repeat(" ", maxBodyBytes)), 413, `3 MiB`},
		{"PUT /config", `{"compatibility":"SIDEWAYS"}`, 422, `42203`},
		{"PUT /mode", `{"mode":1}`, 400, `mode cannot be a JSON number`},
		{"PUT /mode", `{"mode":"OFF"}`, 422, `42204`},
		{"GET /subjects?deleted=true", "", 200, `[]`},
	})
}

func TestCompatibilityLevels(t *testing.T) {
	play(t, []step{
		{"GET /config", "", 200, `"compatibilityLevel":"BACKWARD"`},
		{"GET /config/a", "", 404, `40408`},
		{"POST /subjects/a/versions", body(`"double"`), 200, `"id":1`},
		{"POST /subjects/a/versions", body(`"int"`), 409, `version 1: `},
		{"PUT /config", `{"compatibility":"FORWARD"}`, 200, `{"compatibility":"FORWARD"}`},
		{"GET /config/a?defaultToGlobal=true", "", 200, `FORWARD`},
		{"POST /subjects/a/versions", body(`"int"`), 200, `"id":2`},
		{"PUT /config/a", `{"compatibility":"BACKWARD_TRANSITIVE"}`, 200, ``},
		{"POST /compatibility/subjects/a/versions/latest", body(`"long"`), 200, `"is_compatible":true`},
		{"POST /compatibility/subjects/a/versions?verbose=true", body(`"long"`), 200, `false,"messages":["version 1: `},
		{"POST /compatibility/subjects/a/versions/3", body(`"long"`), 404, `40402`},
		{"DELETE /subjects/a/versions/1", "", 200, `1`},
		{"POST /subjects/a/versions", body(`"long"`), 200, `"id":3`},
		{"DELETE /config/a", "", 200, `BACKWARD_TRANSITIVE`},
		{"GET /config/a", "", 404, `40408`},
		{"PUT /config/b", `{"alias":"a"}`, 200, ``},
		{"GET /subjects/b/versions", "", 200, `[2,3]`},
	})
}

func TestSoftAndPermanentDeletion(t *testing.T) {
	play(t, []step{
		{"POST /subjects/a/versions", body(`"int"`), 200, `"id":1`},
		{"POST /subjects/a/versions", body(`"long"`), 200, `"id":2`},
		{"DELETE /subjects/a/versions/2?permanent=true", "", 404, `40407`},
		{"DELETE /subjects/a?permanent=true", "", 404, `40405`},
		{"DELETE /subjects/a/versions/latest", "", 200, `2`},
		{"DELETE /subjects/a/versions/2", "", 404, `40406`},
		{"GET /subjects/a/versions?deletedOnly=true", "", 200, `[2]`},
		{"GET /schemas/ids/2", "", 200, `long`},
		{"POST /subjects/a?deleted=true", body(`"long"`), 200, `"version":2`},
		{"POST /subjects/a/versions", body(`"long"`), 200, `"version":3,"id":2`},
		{"DELETE /subjects/a", "", 200, `[1,3]`},
		{"DELETE /subjects/a", "", 404, `40404`},
		{"GET /subjects", "", 200, `[]`},
		{"GET /subjects?deleted=true", "", 200, `["a"]`},
		{"DELETE /subjects/a?permanent=true", "", 200, `[1,3]`},
		{"GET /schemas/ids/2", "", 404, `40403`},
		{"POST /subjects/a/versions", body(`"string"`), 200, `"version":1,"id":3`},
	})
}

func TestModesAndImport(t *testing.T) {
	play(t, []step{
		{"POST /subjects/a/versions", body(`"int"`, `"id":50`), 422, `42205`},
		{"PUT /mode", `{"mode":"IMPORT"}`, 200, `IMPORT`},
		{"POST /subjects/a/versions", body(`"int"`), 422, `42205`},
		{"POST /subjects/a/versions", body(`"int"`, `"id":50,"version":4`), 200, `"version":4,"id":50`},
		{"POST /subjects/a/versions", body(`"string"`, `"id":9,"version":2`), 200, `"version":2,"id":9`},
		{"POST /subjects/b/versions", body(`"long"`, `"id":50`), 422, `42205`},
		{"POST /subjects/a/versions", body(`"long"`, `"id":60,"version":4`), 422, `42205`},
		{"PUT /mode", `{"mode":"READONLY"}`, 200, ``},
		{"POST /subjects/a/versions", body(`"int"`), 200, `"id":50`},
		{"POST /subjects/a/versions", body(`"long"`), 422, `42205`},
		{"DELETE /subjects/a", "", 422, `42205`},
		{"GET /mode/a", "", 404, `40409`},
		{"PUT /mode/a", `{"mode":"READWRITE"}`, 200, ``},
		{"POST /subjects/a/versions", body(`"long"`), 200, `"version":5,"id":51`},
		{"PUT /mode", `{"mode":"IMPORT"}`, 422, `force=true`},
		{"PUT /mode?force=true", `{"mode":"IMPORT"}`, 200, ``},
		{"POST /subjects/b/versions", body(`"null"`, `"id":2147483647`), 200, ``},
		{"POST /subjects/a/versions", body(`"double"`), 422, `highest possible id`},
	})
}

func TestReferences(t *testing.T) {
	const protobuf, references = `"schemaType":"PROTOBUF"`, `"references":[{"name":"b.proto","subject":"b","version":1}]`
	outer := body(`syntax="proto3"; import "b.proto"; import "google/type/date.proto"; message A { B b = 1; google.type.Date d = 2; }`, protobuf, references)
	play(t, []step{
		{"POST /subjects/a/versions", outer, 422, `42201`},
		{"POST /subjects/b/versions", body(`syntax="proto3"; message B {}`, protobuf), 200, `"id":1`},
		{"POST /subjects/a/versions", outer, 200, `"id":2`},
		{"GET /schemas/ids/2", "", 200, references + `,"schema":"syntax`},
		{"GET /schemas/ids/2?format=serialized", "", 200, references + `,"schema":"C`},
		{"GET /subjects/b/versions/1/referencedby", "", 200, `[2]`},
		{"POST /subjects/c/versions", body(`"int"`, references), 422, `PROTOBUF, not AVRO`},
		{"DELETE /subjects/b", "", 422, `42206`},
		{"DELETE /subjects/a", "", 200, `[1]`},
		{"DELETE /subjects/b", "", 200, `[1]`},
	})
}

func TestLookupFallsBackToTheNormalizedSchema(t *testing.T) {
	sorted, other := body(`{"title":"t","type":"null"}`, `"schemaType":"JSON"`), body(`{"type":"null","title":"t"}`, `"schemaType":"JSON"`)
	play(t, []step{
		{"POST /subjects/a/versions", sorted, 200, `"id":1`},
		{"POST /subjects/a", other, 200, `"id":1`},
		{"POST /subjects/a/versions", other, 200, `"id":2`},
		{"POST /subjects/a", sorted, 200, `"id":1`},
		{"POST /subjects/a", body(""), 404, `40403`},
	})
}

func TestImportedSubjectWithInvalidNamesCanEvolve(t *testing.T) {
	const enum = `{"type":"enum","name":"stock-level","symbols":`
	play(t, []step{
		{"PUT /mode/a", `{"mode":"IMPORT"}`, 200, ``},
		{"POST /subjects/a/versions", body(enum+`["A"]}`, `"id":1`), 200, ``},
		{"DELETE /mode/a", "", 200, ``},
		{"POST /subjects/a/versions", body(enum + `["A","B"]}`), 200, `"version":2`},
		{"POST /subjects/b/versions", body(`"int"`), 200, ``},
		{"POST /subjects/b/versions", body(enum + `["A"]}`), 422, `invalid enum name`},
	})
}

func TestMetadataIsStoredAndInherited(t *testing.T) {
	play(t, []step{
		{"POST /subjects/a/versions", body(`"int"`), 200, `"id":1`},
		{"POST /subjects/a/versions", body(`"int"`, `"metadata":{"properties":{"y":"2","x":"1"}}`), 200, `"id":2`},
		{"POST /subjects/a/versions", body(`"int"`, `"metadata":{"tags":null,"properties":{"x":"1","y":"2"}}`), 200, `"id":2`},
		{"POST /subjects/a/versions", body(`"long"`, `"ruleSet":{"domainRules":[{"name":"r"}]}`), 200, `"id":3`},
		{"GET /subjects/a/metadata?key=x&value=1", "", 200, `"ruleSet":{"domainRules":[{"name":"r"`},
	})
}

// BenchmarkLookupByID measures the handler without the network.
func BenchmarkLookupByID(b *testing.B) {
	schema := `{"type":"record","name":"r","doc":"` + strings.Repeat("x", 550) + `","fields":[]}`
	api := play(b, []step{{"POST /subjects/a/versions", body(schema), 200, `"id":1`}})
	request, response := httptest.NewRequest(http.MethodGet, "/schemas/ids/1", nil), httptest.NewRecorder()
	b.ReportAllocs()
	for b.Loop() {
		response.Body.Reset()
		request.Body = http.NoBody
		api.Serve(response, request, nil)
	}
	if response.Code != http.StatusOK {
		b.Fatal(response.Body)
	}
}
