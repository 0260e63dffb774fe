package export

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/table/iceberg"
)

func layoutWithTypes(t *testing.T, list string) (layout Layout) {
	must(t, layout.Set(tableoption.Types, list))
	return layout
}

func TestADeclaredTypeTakesTheValuesThatConvertExactly(t *testing.T) {
	for _, test := range []struct{ kind, fit, misfit, want string }{
		{"text", `10341 "01569" 1.50 true`, `[1] {"a":1}`, `string: "10341" "01569" "1.50" "true" -`},
		{"long", `1 "2" "-3.0"`, `"01569" 1.5 "1.5" "" true "9223372036854775808"`, `long: 1 2 -3 -`},
		{"double", `0.5 "19.99"`, `"NaN" "9007199254740993" "0.10000000000000000001"`, `double: 0.5 19.99 -`},
		{"boolean", `"true" false true "false"`, `1 "yes" "TRUE"`, `boolean: true false true false -`},
		{"decimal(4,2)", `19.99 "-0.5" 7 1e1`, `0.001 100 "n/a"`, `decimal(4, 2): 19.99 -0.50 7.00 10.00 -`},
		{"date", `"2027-01-09"`, `"2027-02-30" 20270109 "2027-01-09T10:00:00Z"`, `date: "2027-01-09" -`},
	} {
		t.Run(test.kind, func(t *testing.T) {
			var values []string
			for value := range strings.FieldsSeq(test.fit + " " + test.misfit) {
				values = append(values, `{"v":`+value+`}`)
			}
			w := inferredTable(t, layoutWithTypes(t, "v="+test.kind), values...)
			w.checkColumn("v", test.want)
			w.checkInOther(int64(len(strings.Fields(test.misfit))))
		})
	}
}

func TestNestedFieldsAreConvertedInLaterRuns(t *testing.T) {
	w := inferredTable(t, layoutWithTypes(t, "to.zip=text,prices[]=decimal(20,2)"), `{"n":1}`)
	w.request.Layout.Types = nil
	w.add(0, `{"to":{"zip":10341},"prices":[1,"2.5"],"n":"2"}`)
	w.export()
	w.checkJoined(map[string]string{"to.zip": "10341", "other": `{"n":"2"}`})
	w.checkColumn("prices", "list: - [1.00,2.50]")
}

// The columns that release 0.8 has declared do not differ from inferred ones.
func TestDeclaringTheTypeOfAnExistingColumnConvertsItsMisfits(t *testing.T) {
	w := inferredTable(t, Layout{}, `{"zip":"01569"}`)
	w.add(0, `{"zip":10341}`)
	w.export()
	w.checkInOther(1)
	w.request.Layout.Types = layoutWithTypes(t, "zip=text").Types
	w.add(0, `{"zip":20095}`)
	w.export()
	w.checkColumn("zip", `string: "01569" "10341" "20095"`)
	w.checkInOther(0)
}

func TestADeclaredDecimalMustFitTheExistingColumn(t *testing.T) {
	w := newTableWorld(t, 1)
	w.request.Layout.Schema = SchemaInfer
	w.createAsOwner(iceberg.Field{Name: "amount", Type: iceberg.Decimal(14, 2)})
	w.add(0, `{"amount":1.5}`)
	for _, kind := range []string{"decimal(15,2)", "decimal(14,3)", "double"} {
		w.request.Layout.Types = layoutWithTypes(t, "amount="+kind).Types
		_, err := w.try(w.bucket)
		rejected(t, err, "amount has the type decimal(14,2), not "+kind)
	}
	w.request.Layout.Types = layoutWithTypes(t, "amount=decimal(12,2)").Types // as before the owner widened it
	w.export()
	w.checkColumn("amount", "decimal(14, 2): 1.50")
}
