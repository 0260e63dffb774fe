package format

import (
	"runtime"
	"strings"
	"testing"
)

func measure(work func()) (allocated, kept int64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	work()
	runtime.GC()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc - before.HeapAlloc)
}

// fuzzCost looks for a schema that takes more memory than a node would reserve for it. Most of what the parsers allocate
// is garbage at once, so that has a wider bound than what they keep.
func fuzzCost(f *testing.F, kind, other string, shapes []shape) {
	const garbage, slack = 8, 1 << 20
	old, err := Parse(kind, other, nil)
	if err != nil {
		f.Fatal(err)
	}
	for _, s := range shapes {
		f.Add(s.template, s.count)
	}
	f.Fuzz(func(t *testing.T, template string, count uint16) {
		text := expand(template, int(count))
		estimate := Memory(kind, text, nil) + slack
		if estimate > 96<<20 {
			return // the registry rejects it
		}
		var s *Schema
		allocated, kept := measure(func() { s, _ = ParseStored(kind, text, nil) })
		t.Logf("%d bytes: estimated %d KiB, kept %d, allocated %d", len(text), estimate>>10, kept>>10, allocated>>10)
		if kept > estimate || allocated > garbage*estimate {
			t.Fatal("parsing takes more than estimated")
		}
		if s == nil {
			return
		}
		allocated, _ = measure(func() {
			s.Normalized()
			Check(s, old, Rules{Backward: true, Forward: true})
		})
		if estimate += CheckMemory(kind, text, nil); allocated > garbage*estimate {
			t.Fatalf("printing and checking allocate %d KiB, with an estimate of %d", allocated>>10, estimate>>10)
		}
	})
}

const oneProperty = `{"type":"object","properties":{"id":{"type":"string"}}}`

func TestOnlyCostlyPatternsAreNotEvaluated(t *testing.T) {
	for pattern, evaluated := range map[string]bool{
		`^.{1,1000}$`: true, `^[\\p{L}\\p{N} ]{1,255}$`: true, `(?i)^[a-zà-ÿ]+$`: true, `^[ -\\uFFFF]*$`: true, `x|^a`: true,
		`(?:` + strings.Repeat("a?", 100) + `){1000}`: false, `(?si)` + strings.Repeat("[B-\U0001E942]?", 5): false,
	} {
		s, err := Parse(JSON, `{"pattern":"`+pattern+`"}`, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.ValidateJSON([]byte(`"abc"`)); (err == nil) != evaluated {
			t.Errorf("%.40s: %v", pattern, err)
		}
	}
}
