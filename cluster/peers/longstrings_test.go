package peers

import (
	"errors"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/wirestring"
)

func TestARequestWithALongStringFailsAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, h *harness) {
		h.serve(9092, echo)
		long := strings.Repeat("k", wirestring.MaxBytes+1)
		if err := h.ask(t.Context(), long); !errors.Is(err, wirestring.ErrTooLong) {
			t.Errorf("on the shared connection: %v", err)
		}
		if err := h.ask(t.Context(), "short"); err != nil {
			t.Errorf("the next request: %v", err)
		}
		line := h.open()
		defer line.Close()
		if _, err := line.ask(t.Context(), long); !errors.Is(err, wirestring.ErrTooLong) {
			t.Errorf("on a line: %v", err)
		}
	})
}
