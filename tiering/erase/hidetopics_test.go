package erase

import (
	"slices"
	"testing"
)

func TestAReceiptNamesOnlyVisibleTopics(t *testing.T) {
	stored := []string{"backups", deadLetterPrefix + "dlq.a, dlq.b"}
	got := HideTopics(stored, func(topic string) bool { return topic == "dlq.b" })
	if want := []string{"backups", deadLetterPrefix + "dlq.b, those that you may not describe"}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if got := HideTopics(stored, func(string) bool { return true }); got[1] != deadLetterPrefix+"dlq.a, dlq.b" {
		t.Errorf("an administrator got %q", got)
	}
}
