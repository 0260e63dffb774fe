//go:build integration

package guards

import (
	"fmt"
	"strings"
	"testing"
)

func schemaBody(kind, text string, members ...string) string {
	return "{" + strings.Join(append(members, fmt.Sprintf(`"schemaType":%q,"schema":%q`, kind, text)), ",") + "}"
}

func wideJSON(fields int) string {
	return `{"type":"object","properties":{` + numbered(`"field_@":{"type":"string","description":"What it means."}`, fields) + `}}`
}

// registerParts registers schemas, and returns the member of a request that refers to them all.
func registerParts(t *testing.T, api endpoint, count int) string {
	for i := range count {
		api.must(t, fmt.Sprintf("POST /subjects/part%d/versions", i), schemaBody("JSON", wideJSON(20)))
	}
	return `"references":[` + numbered(`{"name":"p@","subject":"part@","version":1}`, count) + `]`
}

func registryRows(stored, references string) []routeRow {
	metadata := func(count int) string { return `{"a":[` + numbered(`{"a":0}`, count) + `]}` }
	schemas := []string{
		stored,
		schemaBody("JSON", `{"$ref":"p0"}`, references),
		schemaBody("JSON", `{}`, `"references":[`+numbered(`{"name":"p@","subject":"private","version":1}`, 200)+`]`),
		schemaBody("JSON", strings.Repeat(`{"not":`, 398)+`{}`+strings.Repeat(`}`, 398)),
		schemaBody("JSON", `{"allOf":[`+numbered(`{}`, scaled(110_000))+`]}`),
		schemaBody("JSON", `{"allOf":[`+numbered(`{}`, 300_000)+`]}`),
		schemaBody("JSON", `{"type":"object","patternProperties":{"(?:`+strings.Repeat("a", 3200)+`){1000}":{}}}`),
		schemaBody("JSON", `false`, `"metadata":`+metadata(scaled(32_000))),
		schemaBody("JSON", `false`, `"metadata":`+metadata(49_000)),
		schemaBody("AVRO", `{"type":"record","name":"R","fields":[`+numbered(`{"name":"f@","type":"int"}`, scaled(30_000))+`]}`),
		schemaBody("PROTOBUF", `syntax="proto3"; message M {`+strings.ReplaceAll(numbered(`M f@=3@0000;`, scaled(9000)), ",", "")+`}`),
	}
	configs := []string{`{"defaultMetadata":` + metadata(8000) + `}`, `{"defaultMetadata":` + metadata(49_000) + `}`}
	modes := []string{`{"mode":"READWRITE","ignored":"` + strings.Repeat("x", scaled(3_000_000)) + `"}`}
	parser := int64(scaled(320))
	return []routeRow{
		{pattern: "GET /", stranger: 200},
		{pattern: "POST /", bodies: modes, stranger: 200},
		{pattern: "GET /v1/metadata/id", stranger: 200},
		{pattern: "GET /v1/metadata/version", stranger: 200},
		{pattern: "GET /contexts", stranger: 200},
		{pattern: "GET /schemas/types", stranger: 200},
		{pattern: "GET /schemas", stranger: 200, returns: 1},
		{pattern: "GET /subjects", repeat: "subjectPrefix=p", stranger: 200},
		{pattern: "GET /schemas/ids/{id}", query: "format=resolved", repeat: "subject=private", allocates: parser, returns: 1},
		{pattern: "GET /schemas/ids/{id}/schema", returns: 1},
		{pattern: "GET /schemas/ids/{id}/subjects"},
		{pattern: "GET /schemas/ids/{id}/versions"},
		{pattern: "GET /schemas/guids/{guid}", returns: 1},
		{pattern: "GET /schemas/guids/{guid}/ids"},
		{pattern: "GET /subjects/{subject}/metadata", repeat: "key=a&value=", returns: 1},
		{pattern: "GET /subjects/{subject}/versions"},
		{pattern: "GET /subjects/{subject}/versions/{version}", query: "format=resolved", allocates: parser, returns: 1},
		{pattern: "GET /subjects/{subject}/versions/{version}/schema", returns: 1},
		{pattern: "GET /subjects/{subject}/versions/{version}/referencedby"},
		{pattern: "POST /compatibility/subjects/{subject}/versions", query: "verbose=true", bodies: schemas, allocates: parser},
		{pattern: "POST /compatibility/subjects/{subject}/versions/{version}", query: "normalize=true", bodies: schemas, allocates: parser},
		{pattern: "POST /subjects/{subject}", bodies: schemas, allocates: 2 * parser},          // a 404 is confirmed by a second search
		{pattern: "POST /subjects/{subject}/versions", bodies: schemas, allocates: 2 * parser}, // the leader parses again
		{pattern: "PUT /config", bodies: configs},
		{pattern: "GET /config", stranger: 200},
		{pattern: "DELETE /config"},
		{pattern: "PUT /config/{subject}", bodies: configs},
		{pattern: "GET /config/{subject}"},
		{pattern: "DELETE /config/{subject}"},
		{pattern: "PUT /mode", bodies: modes},
		{pattern: "GET /mode", stranger: 200},
		{pattern: "DELETE /mode"},
		{pattern: "PUT /mode/{subject}", bodies: modes},
		{pattern: "GET /mode/{subject}"},
		{pattern: "DELETE /mode/{subject}"},
		{pattern: "DELETE /subjects/{subject}/versions/{version}", allocates: 8},
		{pattern: "DELETE /subjects/{subject}", allocates: 8},
	}
}

func TestAnAliasDoesNotRevealItsTarget(t *testing.T) {
	node := startNode(t)
	api := endpoint(node.RegistryAddr())
	api.must(t, "POST /subjects/private/versions", schemaBody("AVRO", `"int"`))
	api.must(t, "PUT /config/alias", `{"alias":"private"}`)
	endpoint(node.HTTPAddr()).must(t, "POST /api/v1/acls", `{"acls":[{"principal":"alice","operation":"ALL","resource_type":"TOPIC","resource":"alias"}]}`)
	for line, status := range map[string]int{"GET /subjects/alias/versions/1": 403, "DELETE /subjects/alias": 403, "GET /config/alias": 200} {
		if r := api.call(t, alice, line, ""); r.status != status || strings.Contains(r.start, private) {
			t.Errorf("%s: %d %s", line, r.status, r.start)
		}
	}
}
