package columns

import (
	"fmt"
	"strings"
	"testing"
)

func TestNamesFollowTheRulesOfTheWarehouses(t *testing.T) {
	long := strings.Repeat("a", maxColumnNameBytes)
	for value, want := range map[string]string{
		`{"1st":1,"_2":1,"a":{"3":1}}`:                      "field_1st:long field_2:long a<field_3:long> …",
		`{"OID":1,"current_user":1,"box":{"xmin":1}}`:       "OID_2:long current_user_2:long box<xmin:long> …",
		`{"order":1,"名前":1}`:                                "order:long 名前:long …",
		fmt.Sprintf(`{"%sx":1,"%[1]s":1,"%[1]sy":1}`, long): fmt.Sprintf("%s_2:long %s:long %[1]s_3:long …", long[2:], long),
		fmt.Sprintf(`{"%sü":1}`, long[1:]):                  long[1:] + ":long …",
	} {
		inferred := extended(t, Typed(String), value)
		if got := describe(inferred); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
	declared := Typed(String).Merge(Schema{{Field: "ctid", Type: Long}}, true)
	if got := describe(declared); got != "ctid_2:long …" {
		t.Errorf("from a record's schema: %s", got)
	}
}

func TestNamesOfExistingColumnsStay(t *testing.T) {
	existing := append(Schema{
		{ID: 1, Name: "1st", Field: "1st", Type: Long}, {ID: 2, Name: "oid", Field: "oid", Type: Long},
		{ID: 3, Name: "año", Field: "año", Type: Long},
	}, Typed(String)...)
	if got := describe(extended(t, existing, `{"1st":1,"oid":1,"año":1}`).WithASCIINames()); got != "1st:long oid:long año:long …" {
		t.Error(got)
	}
	for name, field := range map[string]string{"1st_place": "1st-place", "field_1st": "1st", "ano": "año"} {
		if column := (Column{Name: name}); !column.IsNamed(field) {
			t.Errorf("the field %s does not fill the owner's column %s", field, name)
		}
	}
}

func TestNamesCanBeLimitedToASCII(t *testing.T) {
	schema := extended(t, Typed(String), `{"Größe":1,"año":1,"ano":1,"l":[{"名前":1}],"cafe\u0301":1,"óid":1}`).WithASCIINames()
	if got := describe(schema); got != "Grosse:long ano_2:long ano:long l<element<u540du524d:long>> cafe:long oid_2:long …" {
		t.Error(got)
	}
}
