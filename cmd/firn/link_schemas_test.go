package main

import (
	"fmt"
	"testing"
)

func TestRecordsOfACopiedContextGetTheirOwnSchema(t *testing.T) {
	source := startRegistry(t)
	store := func(subject string, id int, field string) {
		text := `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"long"}]}`
		source.ok(t, fmt.Sprintf(`{"key":{"keytype":"SCHEMA","subject":%q,"version":1},"value":{"id":%d,"schema":%q}}`,
			subject, id, text), "produce _schemas -f json")
	}
	expect(t, 0, "topic create _schemas -p 1 -c cleanup.policy=compact")
	store("both-value", 1, "quantity")
	store(":.eu:both-value", 1, "cents")
	store(":.eu:own-value", 1, "cents")
	for _, topic := range []string{"own", "both"} {
		expect(t, 0, "topic create -p 1 "+topic)
		source.ok(t, "\x00\x00\x00\x00\x01\x64", "produce -f raw "+topic)
	}
	const apicurio = `","value_encoding":"base64","headers":[{"key":"apicurio.value.globalId","value":"AAAAAAAAAAE=","value_encoding":"base64"}]}` + "\n"
	source.ok(t, `{"value":"Ag==`+apicurio+`{"value":"AAAAAAEE`+apicurio, "produce own -f json")
	startRegistry(t)
	expect(t, 1, "link check old -f json --from "+source.broker, "schema-contexts", "schema-ids", ":.eu:both-value:1 (id 1)")
	expect(t, 0, "link create old --from "+source.broker)
	expect(t, 0, "link status --wait")
	expect(t, 0, "consume own --decode", `{"cents":50} {"cents":1} {"cents":2}`)
	expect(t, 1, "consume both --decode", "/contexts/NAME")
	expect(t, 1, "export both --to both --schema registry", "/contexts/NAME")
	expect(t, 0, "schema list", ":.eu:own-value")
}
