package pattern

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func TestAWholePatternMatchesOnlyWholeTexts(t *testing.T) {
	names := make([]string, 1000)
	for i := range names {
		names[i] = fmt.Sprintf(`(^%d\.orders\.by-region$)`, i)
	}
	for pattern, text := range map[string]string{
		`a|ab`: "ab", `\Qa`: "a", `\Qa\`: `a\`, `\Q(\E.\Q)`: "(x)", `\\Qa`: `\Qa`, `\Qa\\E`: `a\`, `\pL{2}`: "äß",
		strings.Join(names, "|"): "999.orders.by-region",
	} {
		compiled, err := CompileWhole(pattern)
		if err != nil || !compiled.MatchString(text) || compiled.MatchString(text+"x") || compiled.MatchString("x"+text) {
			t.Errorf("%.40s with %q: %v", pattern, text, err)
		}
	}
}

func TestAPatternThatIsInvalidOrTooLargeIsRejectedWithLittleMemory(t *testing.T) {
	for pattern, want := range map[string]string{
		`a)(b`:                                "unexpected )",
		`a\`:                                  "trailing backslash",
		strings.Repeat("a", maxBytes+1):       "too long",
		strings.Repeat("a{1000}", 3000):       "too many repetitions",
		strings.Repeat(`\pL`, 7000):           "only ASCII",
		"(?i)" + strings.Repeat("[B-𞥂]", 200): "only ASCII",
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := CompileWhole(pattern)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), want) || used > 8<<20 {
			t.Errorf("%.40s: %v, with %d bytes", pattern, err, used)
		}
	}
}

func TestAPatternAtTheNestingLimitDoesNotPanicWhenItIsWrapped(t *testing.T) {
	deepest := strings.Repeat("(", 999) + "a" + strings.Repeat(")", 999)
	if _, err := Compile(deepest); err != nil {
		t.Fatal(err)
	}
	if _, err := CompileWhole(deepest); err == nil {
		t.Error("the pattern is not at the limit")
	}
}
