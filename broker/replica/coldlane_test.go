package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestColdReadReturnsForARetryIfTheQueueIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Manager{cold: newColdLane(nil)}
		for range maxColdReads {
			m.cold.jobs <- nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := m.awaitCold(ctx, coldRead{local: true}); err != nil {
			t.Error(err)
		}
	})
}
