package coordinator

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
)

func TestALongStringMakesNeitherATombstoneNorAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		defer h.stop()
		h.lead(0)
		long := strings.Repeat("x", wirestring.MaxBytes+1)
		if _, err := h.runtime.Find(long); !errors.Is(err, wirestring.ErrTooLong) {
			t.Errorf("a long id: %v", err)
		}
		if _, err := h.runtime.Find(long[1:]); err != nil {
			t.Errorf("the longest id: %v", err)
		}
		s := h.find(kafka.None)
		s.Lock()
		defer s.Unlock()
		before := s.End()
		_, err := s.Append(nil, set("a", "1"), NewRecord([]byte("b"), &kmsg.GroupMetadataValue{ProtocolType: long}))
		if !errors.Is(err, wirestring.ErrTooLong) || s.End() != before {
			t.Errorf("%d records were appended, with error %v", s.End()-before, err)
		}
	})
}
