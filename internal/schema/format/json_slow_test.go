//go:build integration

package format

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestACompatibleReaderAcceptsTheWritersValues(t *testing.T) {
	var values []string
	for _, shape := range strings.Fields(`V [V] [1,V] {"a":V} {"b":V} {"a":1,"ab":V}`) {
		for _, value := range strings.Fields(`null 0 1 1.5 2 "" "a" "ab" [] {}`) {
			values = append(values, strings.Replace(shape, "V", value, 1))
		}
	}
	random, schemas := rand.New(rand.NewPCG(1, 2)), make([]*Schema, 400)
	accepted, compatible := make([]uint64, len(schemas)), 0
	for i := range schemas {
		schemas[i] = mustParse(t, JSON, randomSchema(random, 1+i%2))
		for bit, value := range values {
			if schemas[i].ValidateJSON([]byte(value)) == nil {
				accepted[i] |= 1 << bit
			}
		}
	}
	for w, writer := range schemas {
		for r, reader := range schemas {
			if Check(reader, writer, Rules{Backward: true}) != nil {
				continue
			}
			compatible++
			if accepted[w]&^accepted[r] != 0 {
				t.Fatalf("%s is compatible with %s, but rejects some of its values", reader.Text(), writer.Text())
			}
		}
	}
	if compatible < 10*len(schemas) {
		t.Errorf("only %d pairs are compatible", compatible)
	}
}
