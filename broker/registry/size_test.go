package registry

import (
	"strings"
	"testing"
)

func TestTheSizeCountsASharedSchemaOnceAndReturnsToZero(t *testing.T) {
	s, text := NewState(), `{"title":"`+strings.Repeat("x", 100_000)+`"}`
	subjects := []string{"a", "b", "c"}
	for _, subject := range subjects {
		commitChange(t, s, registerJSON(subject, text))
		for range 2 {
			commitChange(t, s, Change{Operation: SetConfig, Subject: subject + "2", Config: Config{Group: text[:10_000]}})
			commitChange(t, s, Change{Operation: SetMode, Subject: subject + "3", Mode: ReadOnly})
		}
	}
	if s.bytes < 130_000 || s.bytes > 140_000 {
		t.Errorf("one schema of 100 KB and three configurations of 10 KB count as %d bytes", s.bytes)
	}
	for _, subject := range subjects {
		if s.bytes < 100_000 {
			t.Errorf("%d bytes while subject %s has the schema", s.bytes, subject)
		}
		commitChange(t, s, Change{Operation: DeleteSubject, Subject: subject})
		commitChange(t, s, Change{Operation: DeleteSubject, Subject: subject, Permanent: true})
		commitChange(t, s, Change{Operation: DeleteConfig, Subject: subject + "2"})
		commitChange(t, s, Change{Operation: DeleteMode, Subject: subject + "3"})
	}
	if s.bytes != 0 {
		t.Errorf("an empty registry counts %d bytes", s.bytes)
	}
}
