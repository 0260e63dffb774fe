package tableoption

import (
	"slices"
	"testing"
)

func TestExclusionsAreNormalizedOrRejected(t *testing.T) {
	got, err := ParseExclusions(`items[].card, "a,b",ssn? ,items.card`)
	if want := []string{"a,b", "items.card", "ssn?"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, list := range []string{"", "a,,b", "?", "*", "[]", "a,KAFKA_KEY", "kafka_offset?", `"a`} {
		if got, err := ParseExclusions(list); err == nil {
			t.Errorf("%q gives %q", list, got)
		}
	}
}
