package where

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"cel.dev/cel-go/common/stdlib"
	"github.com/twmb/franz-go/pkg/kgo"
)

// checkLimits compiles and evaluates an expression as a broker does. Unpaid work shows as allocations without a pause,
// or never ends.
func checkLimits(t *testing.T, expression string) {
	const mostBytes, objectsPerPause, longestError = 8 * maxBytes, 10 * pauseSteps, 2 * MaxLength
	record := order()
	record.Value = fmt.Appendf(nil, `{"l":[%s0],"s":"%s","day":"2026-03-01 1:2:3 +04x",%s`, strings.Repeat("0,", 299),
		strings.Repeat(`\u0000`, 20_000), record.Value[2:])
	var used budget
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	e := New(Options{Limits: used.limits()})
	err := e.SetExpression(expression)
	if err == nil {
		_, err = e.Match(record)
	}
	message := fmt.Sprint(err, e.first)
	runtime.ReadMemStats(&after)
	allocated, objects := after.TotalAlloc-before.TotalAlloc, int64(after.Mallocs-before.Mallocs)
	if allocated > mostBytes || objects > (used.pauses+1)*objectsPerPause || used.kept > maxBytes {
		t.Errorf("%s: allocated %d MiB in %d objects; %+v", expression, allocated>>20, objects, used)
	}
	if len(message) > longestError {
		t.Errorf("%s: the error has %d bytes", expression, len(message))
	}
}

// shared returns a list that takes little memory, and has 2^40 leaves.
func shared(leaf string) string { return "[" + leaf + "]" + strings.Repeat(".map(x,[x,x])", 40) }

func FuzzExpressionsStayWithinTheLimits(f *testing.F) {
	for _, body := range []string{
		`{v: 1} == {1: 1}`, `to[v] == 1`, `l[v] == 1`, `v in to`, `v in [v]`, `v in [[1]]`, `string(v) == ""`, `v + v == v`,
		`{"a": v} == {"a": v}`, `v < v`, `v`, `v ? v : v`, `record.time.getHours(v) > 0`,
	} {
		f.Add(shared("1") + ".all(v, " + body + ")")
		f.Add(shared("s") + ".all(v, " + body + ")")
	}
	for _, body := range []string{
		`day < day`, `double("1e-320" + string(b)) > 0.0`, `timestamp(s) > day`, `duration(s) == null`, `b / 0 == 1`,
		`record.time.getHours(status) > 0`, `record.value.exists(k, true)`, `l[b + 999] == null`, `b == status`,
		`string(record.time) != ""`, `size(record.headers) > 0`, `status.matches("(a|f)+x") || true`, `[a, b] in [[1, 1]]`,
	} {
		f.Add("l.all(a, l.all(b, l.all(c, " + body + ")))")
	}
	f.Add("count in " + shared("1"))
	f.Add(strings.Repeat(`s.matches(r"^\pL{990}$")||`, 39) + "ok")
	f.Add(`s.matches(r"(?i)` + strings.Repeat(`[B-\x{1E942}]`, 70) + `")`)
	f.Add(strings.Repeat("l.all(a,", 100) + "true" + strings.Repeat(")", 100))
	f.Add(strings.Repeat("[(", 500))
	f.Add(strings.Repeat("a+", 500) + "a")
	f.Fuzz(checkLimits)
}

func TestEveryFunctionTakesAnyOperands(t *testing.T) {
	operands := []string{
		`1`, `1u`, `1.5`, `true`, `""`, `":"`, `b"a"`, `null`, `timestamp(0)`, `duration("1s")`, `type(1)`, `{"a": 1}`, `v`,
	}
	forms := []string{`A[B]`, `-A`, `!A`, `{A: B}`, `A.map(i, B)`, `A ? B : 1`}
	for _, operator := range strings.Fields(`+ - * / % < <= > >= == != in && ||`) {
		forms = append(forms, "A "+operator+" B")
	}
	for _, function := range stdlib.Functions() {
		if name := function.Name(); name[0] >= 'a' {
			forms = append(forms, name+"(A)", "(A)."+name+"(B)")
		}
	}
	list := "[1]" + strings.Repeat(".map(x,[x,x])", 12)
	for _, form := range forms {
		for _, a := range operands {
			for _, b := range operands {
				expression := list + ".all(v, has(" + strings.NewReplacer("A", a, "B", b).Replace(form) + "))"
				if !strings.Contains(a+b, "v") {
					expression = strings.Replace(expression, list, "[1]", 1)
				}
				if err := New(Options{}).SetExpression(expression); err != nil && len(err.Error()) > MaxLength {
					t.Fatalf("%s: the error has %d bytes", expression, len(err.Error()))
				}
			}
		}
	}
}

func TestAnExpressionStopsWhenItsClientLeaves(t *testing.T) {
	for _, list := range []string{"l", "[0,1,2,3,4,5,6,7,8,9]"} { // the second is evaluated by the compiler
		pauses, limits := 0, new(budget).limits()
		limits.Pause = func() error { pauses++; return context.Canceled }
		e := New(Options{Limits: limits})
		err := e.SetExpression(fmt.Sprintf("%s.all(a, %[1]s.all(b, %[1]s.all(c, %[1]s.all(d, %[1]s.all(e, a+b+c+d+e >= 0)))))", list))
		if list == "l" {
			must(t, err)
			_, err = e.Match(&kgo.Record{Value: []byte(`{"l":[0,1,2,3,4,5,6,7,8,9]}`)})
		}
		if !errors.Is(err, context.Canceled) || pauses != 1 || e.steps > 2*pauseSteps {
			t.Errorf("%s: %v after %d pauses and %d steps", list, err, pauses, e.steps)
		}
	}
}

func TestNumbersThatAreSlowToParseCountAgainstTheLimit(t *testing.T) {
	for number, slow := range map[string]bool{
		"4.9e-324": true, "0." + strings.Repeat("0", 323) + "49": true, "-1.2345678901234567e-05": false, "100": false,
	} {
		e := compiled(t, `l.exists(n, n > 1000)`, Options{Limits: new(budget).limits()})
		_, err := e.Match(&kgo.Record{Value: []byte(`{"l":[` + strings.Repeat(number+",", 10_000) + `0]}`)})
		if errors.Is(err, ErrLimit) != slow {
			t.Errorf("%.30s: %v after %d steps", number, err, e.steps)
		}
	}
}
