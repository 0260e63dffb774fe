package call

import (
	"strings"
	"testing"
)

func TestElementsAreCountedWithoutFieldsAndStrings(t *testing.T) {
	for text, want := range map[string]int{
		`{"acls":[{},{},{}]}`: 4, `{"acls":[{"a":1,"b":2}]}`: 2, `{"set":{"a":"","b":""},"set":{"c":""}}`: 5,
		`{"value":"[,,\",{"}`: 1, `{"a":"\\","b":[1,2]}`: 4, "{\"a\":\"\xff\\ud800\",\"b\":[1,2]}": 4, `]]}[1,2]`: 2,
	} {
		if got, tooDeep := countElements([]byte(text)); got != want || tooDeep {
			t.Errorf("%s: %d elements, want %d; too deep: %t", text, got, want, tooDeep)
		}
	}
	if _, tooDeep := countElements([]byte(strings.Repeat("[", maxDepth+1))); !tooDeep {
		t.Error("the depth has no limit")
	}
}
