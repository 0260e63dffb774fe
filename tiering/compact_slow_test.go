//go:build integration

package tiering_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/verify"
)

// Whatever run of segments is written anew, in the head, in leaves, in nodes or across their borders: the log reads the
// same, the manifest fits the bucket, and what was replaced is collected.
//
//suite:compat
func TestAnyRunOfSegmentsCanBeWrittenAnew(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 5))
				b, whole := sunk(t, 25)
				if seed%3 == 1 { // the log start lies in a sealed part
					must(t, b.tier.AdvanceStart(t.Context(), eventsID, 15))
					must(t, b.log().MoveLogStart(15))
					whole = b.readAll(15)
				}
				times := b.lookUps()
				for range 5 {
					entries := get[[]command.SegmentEntry](t)(get[*rewrite.Log](t)(b.rewriter(nil).Log(eventsID)).Segments())
					first := random.IntN(len(entries))
					last := min(first+random.IntN(6), len(entries)-1)
					before := b.tailAt(entries[last].BaseOffset)
					must(t, b.rewrite(entries[first].BaseOffset, entries[last].EndOffset, nil))
					after := b.tailAt(entries[first].BaseOffset)
					if !slices.Equal(after.LeaderEpochs, before.LeaderEpochs) || after.LastAppendedAt != before.LastAppendedAt ||
						!bytes.Equal(after.ProducerSnapshot, before.ProducerSnapshot) || len(after.ProducerSnapshot) == 0 {
						t.Errorf("the tail says %+v instead of %+v", after, before)
					}
					if diff := cmp.Diff(times, b.lookUps()); diff != "" {
						t.Errorf("look-ups by time (-before +after):\n%s", diff)
					}
					start := b.tierState().Start
					if got := b.readAll(start); !bytes.Equal(got, whole) {
						t.Fatalf("[%d, %d): %d bytes instead of %d", entries[first].BaseOffset, entries[last].EndOffset, len(got),
							len(whole))
					}
					if found := b.verified(verify.Data); len(found.Findings) > 0 {
						t.Fatalf("%+v", found.Findings)
					}
				}
				b.sleep(2 * time.Hour)
				tier, kept := b.tierState(), int64(len(ofKind(b.keys(), "/seg/")))
				if hidden := kept - tier.Segments; hidden != 0 {
					t.Errorf("%d segments in the bucket, %d in the manifest", kept, tier.Segments)
				}
				if found := b.verified(verify.Data); len(found.Findings) > 0 {
					t.Errorf("%+v", found.Findings)
				}
				b.close()
			})
		})
	}
}

// An error in the place of any answer, or of any deed, leaves the old segments or the new one.
//
//suite:compat
func TestAnErrorAtAnyStepOfARewriteIsGotOver(t *testing.T) {
	const first, end = 5, 30
	for number := 1; ; number++ {
		over := false
		inBubble(t, func(t *testing.T) {
			b, whole := sunk(t, 12)
			count := 0
			err := b.rewrite(first, end, func(string) error {
				count++
				if count == number {
					return errInjected
				}
				return nil
			})
			over = count < number
			if over && err != nil {
				t.Error(err)
			}
			if err != nil && !errors.Is(err, errInjected) {
				t.Errorf("step %d: %v", number, err)
			}
			if got := b.readAll(0); !bytes.Equal(got, whole) {
				t.Errorf("step %d: %d bytes instead of %d", number, len(got), len(whole))
			}
			b.sleep(time.Hour)
			if found := b.verified(verify.Data); len(found.Findings) > 0 {
				t.Errorf("step %d: %+v", number, found.Findings)
			}
			if err != nil { // it is done again, by another pass
				must(t, b.rewrite(first, end, nil))
			}
			b.close()
		})
		if over || t.Failed() {
			if number < 8 {
				t.Errorf("there were only %d steps", number-1)
			}
			return
		}
	}
}
