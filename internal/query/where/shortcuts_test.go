package where

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
)

// A list of constants is looked up, and one from a record is scanned.
func TestAConstantListGivesTheResultsOfAListInTheRecord(t *testing.T) {
	values := []string{
		`null`, `1`, `1.0`, `1.5`, `-0.0`, `0`, `9007199254740993`, `9007199254740992.0`, `true`, `"1"`, `"a"`,
		`"2026-03-01"`, `"2026-03-01T01:00:00+01:00"`, `"2026-03-02"`, `"2026-03-0x"`, `[]`, `[1.0,null]`, `[1,null]`,
		`["2026-03-01"]`, `[[1]]`, `{"a":1}`, `["a",1]`, `["b","1"]`, `["a"]`, `"9:00"`, `"09:00:00"`, `["9:00"]`,
		`["09:00:00.0"]`,
	}
	for _, operand := range []string{`v`, `(type(v) == string && size(v) > 9 ? timestamp(v) : v)`} {
		scanned := compiled(t, operand+` in l`, Options{})
		for _, first := range values {
			for _, second := range values {
				list := "[" + first + "," + second + "]"
				hashed := compiled(t, operand+` in `+list, Options{})
				for _, value := range values {
					record := `{"v":` + value + `,"l":` + list + `}`
					got, want := resultOf(hashed, record), resultOf(scanned, record)
					if got[:4] != want[:4] { // errors quote their expressions
						t.Fatalf("%s in %s for %s: %s, want %s", operand, list, value, got, want)
					}
				}
			}
		}
	}
}

// dyn() hides the origin of a value, so that it is converted as a whole.
func TestReadingAPartOfTheJSONGivesTheResultOfConvertingIt(t *testing.T) {
	for _, form := range []string{
		`%s.exists(i, i.a == 1)`, `%s.all(i, has(i.a) && i.a.b == 2)`, `%s.filter(i, i != null).map(i, i.a) == [1, null]`,
		`%s.exists_one(i, i == {"a": 1} || i[0] == 1)`, `%s.all(i, [1, 2].exists(n, i["a"] == n))`, `"a" in %s`,
		`type(%s) == map`, `type(%s) == list`,
	} {
		for _, place := range []string{"v", "record.value"} {
			direct := compiled(t, fmt.Sprintf(form, place), Options{})
			whole := compiled(t, fmt.Sprintf(form, "dyn("+place+")"), Options{})
			for _, value := range []string{
				`null`, `1`, `"a"`, `{}`, `{"a":null}`, `{"\u0061":1}`, `{"b":{"a":1}}`, `[]`, `["a"]`, `[ {"a":1} , null, {} ]`,
				`[{"a":2},{"b":1}]`, `[{"a":{"b":2}},{"a":{"b":2}}]`, `[[1],{"a":2,"a":1}]`, `[1,{"a":"1"}]`, `[{"a":1},`,
			} {
				if place == "v" {
					value = `{"v":` + value + `}`
				}
				if got, want := resultOf(direct, value), resultOf(whole, value); got[:4] != want[:4] {
					t.Errorf(form+" over %s: %s, want %s", place, value, got, want)
				}
			}
		}
	}
}

func TestAPatternFindsItsLiteralPartInAnyCase(t *testing.T) {
	for _, pattern := range []string{`(?i)task \d`, `TASK`, `(task)+|x`, `x(?:task)?`, `^(?i:t)ask`, `(?i)ſk`, `()`} {
		for _, text := range []string{"a Task 1", "TASK", "task", "Task", "x", "taſ\u212a 1", ""} {
			for _, options := range []Options{{}, {Limits: new(budget).limits()}} {
				got := resultOf(compiled(t, `record.value.matches(r"`+pattern+`")`, options), `"`+text+`"`)
				if got != strconv.FormatBool(regexp.MustCompile(pattern).MatchString(text)) {
					t.Errorf("%s in %q: %s", pattern, text, got)
				}
			}
		}
	}
}
