package registry

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema"
)

// storeVersion applies a record as another registry may have written it.
func storeVersion(state *registry.State, subject string, number int, value string) {
	key := fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, number)
	state.Apply(registry.Record{Key: key, Value: []byte(value)})
}

func expectID(t *testing.T, state *registry.State, subject, text string, want int32) {
	t.Helper()
	change := registry.Change{Operation: registry.Register, Subject: subject, Schema: registry.Schema{Text: text}}
	if result, err := (memoryStore{state}).Write(t.Context(), change); err != nil || result.ID != want {
		t.Errorf("%s in subject %s got id %d, want %d: %v", text, subject, result.ID, want, err)
	}
}

func TestASoftDeletedSchemaKeepsItsReferences(t *testing.T) {
	play(t, []step{
		{"POST /subjects/b/versions", body(`{"type":"enum","name":"B","symbols":["YES","NO"]}`), 200, `"id":1`},
		{"POST /subjects/a/versions", body(`["B"]`, `"references":[{"name":"B","subject":"b","version":1}]`), 200, `"id":2`},
		{"DELETE /subjects/a", "", 200, ``},
		{"DELETE /subjects/b", "", 200, ``},
		{"DELETE /subjects/b/versions/1?permanent=true", "", 422, `42206`},
		{"DELETE /subjects/b?permanent=true", "", 422, `42206`},
		{"POST /subjects/b/versions", body(`{"type":"enum","name":"B","symbols":["NO","YES"]}`), 200, ``},
		{"GET /schemas/ids/2/schema?format=resolved", "", 200, `["YES","NO"]`},
		{"DELETE /subjects/a?permanent=true", "", 200, ``},
		{"DELETE /subjects/b/versions/1?permanent=true", "", 200, ``},
	})
}

func TestTheIDOfASkippedRecordIsNotAssigned(t *testing.T) {
	state := registry.NewState()
	storeVersion(state, "", 1, body(`"int"`, `"id":1`))
	expectID(t, state, "a", `"long"`, 2)
	storeVersion(state, "b", 1, `{"schema":{"type":"int"},"id":3}`)
	expectID(t, state, "c", `"string"`, 4)
}

func TestAnIDWithTwoSchemasIsNotAssigned(t *testing.T) {
	state := registry.NewState()
	storeVersion(state, "a", 1, body(`"int"`, `"id":1`))
	storeVersion(state, "b", 1, body(`"string"`, `"id":1`))
	expectID(t, state, "c", `"string"`, 2)
	expectID(t, state, "d", `"string"`, 2)
}

func TestAnImportKeepsItsGUID(t *testing.T) {
	const guid = "0123abcd-0000-1111-2222-333344445555"
	const member = `"guid":"` + guid + `"`
	play(t, []step{
		{"POST /subjects/a/versions", body(`"null"`, member), 200, ``},
		{"GET /schemas/guids/" + guid, "", 404, `40403`},
		{"PUT /mode?force=true", `{"mode":"IMPORT"}`, 200, ``},
		{"POST /subjects/b/versions", body(`{"type": "int"}`, `"id":5`, member), 200, member},
		{"POST /subjects/c/versions", body(`"int"`, `"id":6`, member), 200, member},
		{"GET /schemas/guids/" + guid + "/ids", "", 200, `"id":5`},
		{"POST /subjects/d/versions", body(`"long"`, `"id":7`, member), 422, `42205`},
		{"POST /subjects/d/versions", body(`"long"`, `"id":7,"guid":"x"`), 422, `42201`},
	})
}

func TestDecodersResolveReferencesAsTheRegistryDoes(t *testing.T) {
	const references = `"references":[{"name":"C","subject":"c","version":2},{"name":"B","subject":"b","version":1}]`
	for kind, texts := range map[string][4]string{
		"AVRO": {
			`{"type":"enum","name":"C","symbols":["X"]}`, `{"type":"enum","name":"C","symbols":["X","Y"]}`,
			`{"type":"record","name":"B","fields":[{"name":"c","type":"C"}]}`, `["B","C"]`,
		},
		"PROTOBUF": {
			`message C {}`, `message C {} message D {}`,
			`import "C"; message B { optional C c = 1; }`, `import "B"; import "C"; message A { optional D d = 1; }`,
		},
	} {
		typed := `"schemaType":"` + kind + `"`
		source := source{NewReader(play(t, []step{
			{"POST /subjects/c/versions", body(texts[0], typed), 200, ``},
			{"POST /subjects/c/versions", body(texts[1], typed), 200, ``},
			{"POST /subjects/b/versions", body(texts[2], typed, `"references":[{"name":"C","subject":"c","version":1}]`), 200, ``},
			{"POST /subjects/a/versions", body(texts[3], typed, references), 200, ``},
		}).store, nil)}
		stored, err := source.Version(t.Context(), "a", 1)
		if err == nil {
			_, err = schema.Load(t.Context(), source, stored)
		}
		if err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
