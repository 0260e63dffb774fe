package jsonscan

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestValidAgreesWithTheStandardLibrary(t *testing.T) {
	const signs = "\"\\,:{}[]\n\r\t\f 0-.eu\x00\xff"
	random := rand.New(rand.NewPCG(2, 2))
	for range 30000 {
		text := []byte(` [{"a":[-1.5e+3,"\u00e9\n",{}],"a longer name":null},0,true,false] `)
		for range 1 + random.IntN(3) {
			text[random.IntN(len(text))] = signs[random.IntN(len(signs))]
		}
		if Valid(text) != json.Valid(text) {
			t.Fatalf("%q: encoding/json says %v", text, json.Valid(text))
		}
	}
}

func TestNestingHasALimit(t *testing.T) {
	text := []byte(strings.Repeat(`[{"a":`, maxDepth) + "1" + strings.Repeat("}]", maxDepth))
	if err := Fault(text); Valid(text) || !strings.Contains(err.Error(), "depth") {
		t.Errorf("valid: %v; %v", Valid(text), err)
	}
}
