//go:build integration

package tiering_test

import (
	"errors"
	"testing"
)

// Each step fails once, or loses its answer; and a copy of disks and bucket has its power cut there.
func TestAFailureOrCrashAtAnyStepOfAMergeLosesNothing(t *testing.T) {
	number := 0
	for reached := true; reached && !t.Failed(); {
		number++
		inBubble(t, func(t *testing.T) {
			b, batches := startQuiet(t)
			var left *disks
			count := &counter{number: number, do: func(string) error {
				left = b.disks.crash(uint64(number))
				left.bucket = b.disks.bucket.Clone()
				return errors.New("no answer")
			}}
			b.merge(keptForEver(), 3, func(name string) error {
				if name == "file" {
					return nil
				}
				return count.step(name)
			})
			b.expectMerged(batches)
			b.kill()
			if reached = left != nil; reached {
				b = start(t, left, b.setup)
				b.merge(keptForEver(), 1, nil)
				b.expectMerged(batches)
			}
		})
	}
	if t.Failed() || number < 14 {
		t.Errorf("it ended at step %d", number)
	}
}
