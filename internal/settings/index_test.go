package settings

import (
	"strings"
	"testing"
)

func TestIndexAcceptsOnlyKeysAndNamedHeaders(t *testing.T) {
	for value, valid := range map[string]bool{
		"": true, "key": true, "key, header:trace-id,header:a:b": true,
		`value:customer.id,value:["a.b"].c`: true, "value:": false, "value:a[0]": false, `value:["a"]`: false,
		"keys": false, "value": false, "header": false, "header:": false, "header: a": false, "key,": false,
		"header:" + strings.Repeat("a", 201):                                          false,
		"key,header:1,header:2,header:3,header:4,header:5,header:6,header:7,header:8": false,
	} {
		if err := indexTerms(value); (err == nil) != valid {
			t.Errorf("%q: %v", value, err)
		}
	}
}
