package registry

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/schema/format"
)

func TestOnlyLargeSchemasWaitToBeParsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, large := NewState(), &Schema{Text: strings.Repeat(" ", largeBytes+1)}
		var started atomic.Int32
		slow := func(string, string, []format.Reference) (*format.Schema, error) {
			started.Add(1)
			<-t.Context().Done()
			return nil, t.Context().Err()
		}
		for range 10 {
			go func() { _, _ = state.parse(large, slow) }()
		}
		synctest.Wait()
		if _, err := state.Parse(&Schema{Text: `"int"`}); err != nil || started.Load() != maxLargeParses {
			t.Errorf("%d large schemas are being parsed, and a small one got %v", started.Load(), err)
		}
	})
}
