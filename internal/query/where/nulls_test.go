package where

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// resultOf returns true, false, null or the record's error.
func resultOf(e *Evaluator, value string) string {
	before := e.Counts()
	e.SetStrict(true)
	matches, err := e.Match(&kgo.Record{Value: []byte(value)})
	switch {
	case err != nil:
		return err.Error()
	case e.Counts().Missing > before.Missing:
		return "null"
	}
	return fmt.Sprint(matches)
}

// DuckDB gives the same results, with IN, CASE, and subqueries over unnest() for the macros.
func TestNullFollowsSQL(t *testing.T) {
	const rest = `"one":1,"none":[],"some":[null,1,9],"items":[{"p":null},{"p":9},{}]}`
	for want, expressions := range map[string][]string{
		"true": {
			`x > 1 || one == 1`, `one == 1 || x > 1`, `x == null`, `!has(x)`, `x + 1 == null`, `(x > 1) == null`,
			`1 in [x, one]`, `1 in [one, x]`, `one in [null, 1]`, `9 in some`, `9 in items.map(i, i.p)`,
			`size([x, x]) == 2`, `[x, one][1] == 1`, `[x, one] == [null, 1]`, `{"a": x, "b": one}.b == 1`,
			`some.exists(i, i > 5)`, `[x, one].exists(i, i == 1)`, `none.all(i, i > x)`, `some.exists_one(i, i > 5)`,
			`some.filter(i, i > 5) == [9]`, `size(items.filter(i, !(i.p > 5))) == 0`, `some.filter(i, i == null) == [null]`,
			`some.map(i, i + 1) == [null, 2, 10]`, `some.map(i, i > 5, i + 1) == [10]`, `size(some + [x]) == 4`,
			`(x > 1 ? 1 : 2) == 2`, `(one == 1 ? x : 2) == null`,
		},
		"false": {
			`x > 1 && one == 2`, `one == 2 && x > 1`, `x != null`, `has(x)`, `x in []`, `x in none`, `one in [2, 3]`,
			`some.all(i, i > 5)`, `none.exists(i, i > x)`, `some.exists_one(i, i > 9)`, `[x, one] == [1, 1]`,
		},
		"null": {
			`x == 1`, `x != 1`, `x == x`, `!(x > 1)`, `x > 1 || one == 2`, `x > 1 && one == 1`, `x`, `size(x) == 0`,
			`x in [1]`, `x in [null]`, `x in some`, `one in x`, `2 in [x, one]`, `!(2 in some)`, `one in [null, 2]`,
			`some.exists(i, i > 9)`, `some.all(i, i > 0)`, `items.all(i, i.p > 5)`, `x.exists(i, true)`,
			`size(x.filter(i, true)) == 0`, `some[0] == 1`, `some[x] == 1`, `some[one + 5] == 1`, `{x: 1} == {}`,
		},
	} {
		for _, expression := range expressions {
			for _, start := range []string{`{"x":null,`, `{`} {
				if got := resultOf(compiled(t, expression, Options{}), start+rest); got != want {
					t.Errorf("%s over %s…: %s, want %s", expression, start, got, want)
				}
			}
		}
	}
}
