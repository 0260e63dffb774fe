package registry

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestValuesAreDecodedAsByEncodingJSON(t *testing.T) {
	for _, text := range []string{
		`{}`, ` { "schema" : "a\"\\\\n\né" , "id" : 1 } `, `{"id":1,"schema":"\u00e9\ud83d\ude00\t\/"}`, "{\"schema\":\"\xff\"}",
		`{"schema":""}`, `{"schema":null}`, `{"schema":1}`, `{"schema":"a\"}`, `{"schema":"a"}x`, `{"id":"1"}`, `[]`, ` `,
		`{"metadata":{"schema":"a"},"schema":"b","references":[{"name":"n","subject":"s","version":1}],"deleted":true}`,
	} {
		var got, want schemaValue
		err := json.Unmarshal([]byte(text), &want)
		if valid := got.decode([]byte(text)); valid != (err == nil) || valid && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %t, want %+v, %v", text, got, valid, want, err)
		}
	}
}
