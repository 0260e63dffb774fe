package registry

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema"
)

func withContexts() memoryStore {
	state := registry.NewState()
	const refers = `"id":3,"references":[{"name":"E","subject":"e","version":1}]`
	for _, v := range [][3]string{
		{"orders-value", `"int"`, `"id":1`}, {":.eu:refunds-value", `"long"`, `"id":1`},
		{"e", `{"type":"enum","name":"E","symbols":["HOME"]}`, `"id":2`}, {":.eu:e", `{"type":"enum","name":"E","symbols":["EU"]}`, `"id":2`},
		{"a-value", `["E"]`, refers}, {":.eu:b-value", `["E"]`, refers},
		{"both-value", `"float"`, `"id":4`}, {":.eu:both-value", `"double"`, `"id":4`},
		{"same-value", `"string"`, `"id":5`}, {":.eu:same-value", `{"type": "string"}`, `"id":5`},
		{"x-value", `"null"`, `"id":6`}, {"y-value", `"boolean"`, `"id":6`},
		{":.eu:c-value", `["null","E"]`, `"id":7,"references":[{"name":"E","subject":":.:e","version":1}]`},
	} {
		storeVersion(state, v[0], 1, body(v[1], v[2]))
	}
	state.Apply(registry.Record{Key: []byte(`{"keytype":"CONFIG","subject":":.eu:"}`), Value: []byte(`{"compatibilityLevel":"FULL"}`)})
	return memoryStore{state}
}

func TestContextsAreServedForReads(t *testing.T) {
	playOn(t, withContexts(), []step{
		{"GET /contexts", "", 200, `[".",".eu"]`},
		{"GET /schemas/ids/1", "", 200, `\"int`},
		{"GET /schemas/ids/1?subject=other-value", "", 200, `\"int`},
		{"GET /schemas/ids/1?subject=refunds-value", "", 200, `long`},
		{"GET /schemas/ids/1?subject=:.eu:", "", 200, `long`},
		{"GET /schemas/ids/4?subject=both-value", "", 200, `float`},
		{"GET /contexts/.eu/schemas/ids/4?subject=both-value", "", 200, `double`},
		{"GET /contexts/eu/schemas/ids/1/subjects", "", 200, `[":.eu:refunds-value"]`},
		{"GET /contexts/.eu/schemas/ids/6", "", 404, `40403`},
		{"GET /schemas/ids/7", "", 404, `40403`},
		{"GET /schemas/ids/3?subject=b-value&format=resolved", "", 200, `EU`},
		{"GET /schemas/ids/6", "", 422, `42290`},
		{"GET /schemas/ids/6?subject=y-value", "", 200, `boolean`},
		{"GET /subjects", "", 200, `":.eu:same-value","a-value"`},
		{"GET /subjects?subjectPrefix=:.:", "", 200, `["a-value"`},
		{"GET /subjects?subjectPrefix=:*:e", "", 200, `[":.eu:e","e"]`},
		{"GET /contexts/.eu/subjects", "", 200, `":.eu:same-value"]`},
		{"GET /subjects/refunds-value/versions/latest", "", 200, `":.eu:refunds-value"`},
		{"GET /subjects/:.eu:e/versions/1/referencedby", "", 200, `[3]`},
		{"GET /config/:.eu:e?defaultToGlobal=true", "", 200, `FULL`},
		{"GET /contexts/.eu/mode", "", 200, `READONLY`},
		{"POST /contexts/.eu/subjects/b-value", body(`["E"]`, `"references":[{"name":"E","subject":"e","version":1}]`), 200, `"id":3`},
		{"PUT /contexts/.eu/config", `{"compatibility":"NONE"}`, 422, `read-only`},
		{"DELETE /subjects/:.eu:same-value", "", 422, `read-only`},
		{"POST /subjects/new/versions", body(`"long"`), 200, `"id":8`},
		{"POST /subjects/refunds-value/versions", body(`"int"`), 200, `"id":9`}, // the topic has records with id 1
	})
}

func TestARecordIsDecodedInTheContextOfItsTopicOrNotAtAll(t *testing.T) {
	for _, c := range []struct {
		topic      string
		id         int32
		data, want string
		err        error
	}{
		{"a", 3, "\x00\x00", `"HOME"`, nil},
		{"b", 3, "\x00\x00", `"EU"`, nil},
		{"c", 7, "\x02\x00", `"HOME"`, nil},
		{"refunds", 2, "\x00", `"EU"`, nil},
		{"same", 5, "\x00", `""`, nil},
		{"y", 6, "\x01", `true`, nil},
		{"refunds", 6, "", "", schema.ErrNotFound},
		{"both", 4, "1234", "", schema.ErrAmbiguous},
		{"unknown", 3, "\x00\x00", "", schema.ErrAmbiguous},
	} {
		decoder := schema.New(source{&Reader{store: withContexts(), topic: c.topic}})
		got, err := decoder.Decode(t.Context(), schema.Frame{ID: schema.ID{Number: c.id}, Payload: []byte(c.data)})
		if string(got.JSON) != c.want || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %s, %v", c, got.JSON, err)
		}
	}
}
