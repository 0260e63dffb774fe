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

// These are the RPCs of the latest release.
func TestReleasedKindsKeepTheirLetterTransportAndEncoding(t *testing.T) {
	for _, want := range []struct {
		transport Transport
		encoding  Encoding
		letters   string
	}{
		{ToController, Binary, "RBSITZQFCMG"},
		{ToController, JSON, "AN"},
		{ToBroker, Gob, "noOEDpqahjcdefgyw"},
		{ToBroker | ToController, JSON, "VH"},
		{ToBroker, JSON, "KsUPiYXLBr"},
		{ToBroker, Binary, "xk"},
		{ToController, Gob, "Wbv"},
		{ToBroker | ToController, Gob, "u"},
	} {
		for _, letter := range []Kind(want.letters) {
			if !slices.ContainsFunc(Table(), func(spec Spec) bool {
				return spec.Kind == letter && spec.Transport == want.transport && spec.Encoding == want.encoding
			}) {
				t.Errorf("%+v: the table lacks %c", want, letter)
			}
		}
	}
}
