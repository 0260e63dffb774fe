package settings

import (
	"testing"
	"time"
)

func TestResetAge(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"latest":                              0,
		"by_duration:P1DT2H3M4.5S":            26*time.Hour + 3*time.Minute + 4500*time.Millisecond,
		"by_duration:pt+0,25s":                250 * time.Millisecond,
		"by_duration:P999999999999999999999D": 36525 * 24 * time.Hour,
	} {
		if got, ok := (&Delivery{OffsetReset: text}).ResetAge(); got != want || ok != (want > 0) {
			t.Errorf("%s: got %v, %v, want %v", text, got, ok, want)
		}
	}
}
