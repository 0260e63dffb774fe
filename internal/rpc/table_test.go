package rpc

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"testing"
)

func TestNoNewKindTakesALetterThatEitherTransportUses(t *testing.T) {
	taken := map[Kind]string{}
	for _, spec := range Table() {
		if other, used := taken[spec.Kind]; used && (other != "Heartbeat" || spec.Name != "LogSizes") {
			t.Errorf("%s takes the letter %c of %s", spec.Name, spec.Kind, other)
		}
		taken[spec.Kind] = spec.Name
	}
}

func TestEveryKindHasARow(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "table.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var declared, listed []string
	ast.Inspect(file, func(node ast.Node) bool {
		if constant, ok := node.(*ast.ValueSpec); ok && len(constant.Values) == 1 {
			if letter, ok := constant.Values[0].(*ast.BasicLit); ok && letter.Kind == token.CHAR {
				declared = append(declared, constant.Names[0].Name+letter.Value)
			}
		}
		return true
	})
	for _, spec := range Table() {
		listed = append(listed, spec.Name+"'"+string(rune(spec.Kind))+"'")
	}
	if !slices.Equal(declared, listed) {
		t.Errorf("the constants are\n%v\nbut the table has\n%v", declared, listed)
	}
}

func TestReleasedKindsKeepTheirLetterTransportAndEncoding(t *testing.T) {
	for _, want := range []struct {
		since     string
		transport Transport
		encoding  Encoding
		letters   string
	}{
		{"0.3", ToController, Binary, "RBITQFCMG"}, {"0.3", ToBroker | ToController, JSON, "VH"},
		{"0.3", ToBroker, JSON, "KLB"}, {"0.3", ToBroker, Binary, "k"}, {"0.3", ToBroker, Gob, "ahcdefg"},
		{"0.4", ToController, Binary, "S"}, {"0.4", ToController, JSON, "AN"},
		{"0.4", ToBroker, JSON, "UPXr"}, {"0.4", ToBroker, Binary, "x"}, {"0.4", ToBroker, Gob, "noOEqjw"},
		{"0.5", ToController, Binary, "Z"}, {"0.5", ToBroker, JSON, "Y"},
	} {
		var letters []byte
		for _, spec := range Table() {
			if spec.Since == want.since && spec.Transport == want.transport && spec.Encoding == want.encoding {
				letters = append(letters, spec.Kind)
			}
		}
		if string(letters) != want.letters {
			t.Errorf("%+v: the table has %s", want, letters)
		}
	}
}
