//go:build integration

package tiering_test

import (
	"testing"
	"testing/synctest"
)

//suite:compat
func TestACrashAtAnyStepOfARewriteLosesNothing(t *testing.T) {
	count := &counter{}
	synctest.Test(t, func(t *testing.T) {
		r := startRewritten(t, count.step)
		r.live()
		checkCleaned(r.broker, r.history)
		r.close()
	})
	if len(count.steps) < rewrittenSteps {
		t.Fatalf("only %d steps: %q", len(count.steps), count.steps)
	}
	for number := 1; number <= len(count.steps) && !t.Failed(); number++ {
		synctest.Test(t, func(t *testing.T) { crashOfARewrite(t, number) })
		if t.Failed() {
			t.Logf("at step %d, %q", number, count.steps[number-1])
		}
	}
}
