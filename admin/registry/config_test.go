package registry

import "testing"

func TestConfigurationLastsUntilPermanentDeletion(t *testing.T) {
	play(t, []step{
		{"PUT /config/a", `{"normalize":true}`, 200, `"compatibility":"BACKWARD"`},
		{"PUT /config/a", `{"compatibility":"none"}`, 200, `{"compatibility":"NONE"}`},
		{"POST /subjects/a/versions", body(`"int"`), 200, ``},
		{"POST /subjects/a/versions", body(`"null"`), 200, ``},
		{"DELETE /subjects/a", "", 200, ``},
		{"DELETE /subjects/a/versions/1?permanent=true", "", 200, ``},
		{"GET /config/a", "", 200, `NONE`},
		{"DELETE /subjects/a?permanent=true", "", 200, ``},
		{"GET /config/a", "", 404, `40408`},
	})
}

func TestValidateFieldsProtectsReservedNames(t *testing.T) {
	for kind, schema := range map[string]string{
		"AVRO":     `{"type":"record","name":"R","fields":[{"name":"price","type":"int"}]}`,
		"PROTOBUF": `message R { optional int32 price = 1; }`,
		"JSON":     `{"properties":{"price":{}}}`,
	} {
		reserving := func(names string) string {
			return body(schema, `"schemaType":"`+kind+`"`, `"metadata":{"properties":{"confluent:reserved":"`+names+`"}}`)
		}
		play(t, []step{
			{"PUT /config/a", `{"validateFields":true}`, 200, ``},
			{"POST /subjects/a/versions", reserving("cost, price"), 409, `rename the field`},
			{"POST /subjects/b/versions", reserving("cost, price"), 200, ``},
			{"POST /subjects/a/versions", reserving("cost"), 200, ``},
			{"POST /subjects/a/versions", reserving("tax"), 409, `cost removed`},
			{"POST /subjects/a/versions", reserving("tax,cost"), 200, `"version":2`},
		})
	}
}
