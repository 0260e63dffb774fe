//go:build integration

package tiering_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/manifest"
)

// A bulk read delivers what a consumer gets from the broker, under either isolation level, whatever has become of the
// log in the bucket since: sealed, written anew, cut. It takes no difference whether the broker or the bucket says
// what there is.
//
//suite:compat
func TestBulkReadsDeliverWhatConsumersGet(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		checkInBubble(t, func(t *testing.T) {
			s := usual()
			s.config.Shape, s.config.Grace = manifest.Shape{Head: 3, Leaf: 2, Node: 2}, time.Minute
			b := start(t, newDisks(t), s)
			defer b.close()
			sequences := map[int64]int32{}
			drawTransactions(rt, b, sequences)
			if rapid.Bool().Draw(rt, "checkpoint early") {
				b.checkpoint() // what comes is found by rolling forward
			}
			drawTransactions(rt, b, sequences)
			end := b.tierState().End
			if end != b.log().EndOffset() {
				rt.Fatalf("only [0, %d) of %d is remote: %q", end, b.log().EndOffset(), b.failures())
			}
			compacted := rapid.Bool().Draw(rt, "compact")
			if compacted {
				b.clean(cleanBy(rapid.Int64Range(500, 20_000).Draw(rt, "segment bytes"), time.Hour), nil)
				b.checkpoint() // else what was written anew is not in it, and may be gone
			}
			if rapid.Bool().Draw(rt, "cut") {
				must(t, b.tier.AdvanceStart(t.Context(), eventsID, rapid.Int64Range(0, end).Draw(rt, "log start")))
				must(t, b.log().MoveLogStart(b.tierState().Start))
				b.checkpoint()
			}
			if len(keysIn(b, "/meta/")) == 0 {
				b.checkpoint()
			}
			b.sleep(2 * time.Minute)                        // what is garbage has gone
			if compacted || rapid.Bool().Draw(rt, "drop") { // the local log is not compacted yet
				b.dropLocal()
			}
			start := b.tierState().Start
			for _, snapshot := range []*bulk.Snapshot{b.pinned(0, end), b.unpinned()} {
				if p := snapshot.Partitions[0]; p.Start != start || p.End != end || len(snapshot.Damaged) > 0 {
					rt.Fatalf("[%d, %d) instead of [%d, %d), %v", p.Start, p.End, start, end, snapshot.Damaged)
				}
				compareBulk(rt, b, snapshot)
			}
		})
	})
}

// A pin is made as the broker makes it: the borders are read, the pin is proposed, the manifest is read. Whatever
// happens to the log meanwhile, and whenever garbage is collected, what is listed then can be read until the pin
// ends.
func TestAPinIsSafeWheneverGarbageIsCollected(t *testing.T) {
	happenings := map[string]func(b *broker){
		"retention": func(b *broker) {
			must(b.t, b.tier.AdvanceStart(b.t.Context(), eventsID, 22))
			must(b.t, b.log().MoveLogStart(22))
		},
		"a rewrite": func(b *broker) { must(b.t, b.rewrite(5, 40, nil)) },
		"deletion":  func(b *broker) { b.propose(command.DeleteTopic{ID: testTopic, ElapsedMs: b.meta.ElapsedMs()}) },
	}
	for name, happen := range happenings {
		for step := range 3 {
			t.Run(fmt.Sprintf("%s at step %d", name, step), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					b, _ := sunk(t, 12)
					defer b.close()
					at := func(now int) {
						if now == step {
							happen(b)
							b.sleep(20 * time.Minute) // past the grace time
						}
					}
					bounds := b.tierState()
					at(0)
					id := kafka.UUID{1}
					_, err := b.meta.Propose(t.Context(), command.PinSnapshot{Pin: command.Pin{
						ID: id, TopicID: testTopic, DeadlineMs: b.meta.ElapsedMs() + (24 * time.Hour).Milliseconds(),
						Ranges: []command.PartitionRange{{From: bounds.Start, To: bounds.End}},
					}, ElapsedMs: b.meta.ElapsedMs()})
					if name == "deletion" && step == 0 {
						if err == nil {
							t.Error("a topic that is deleted was pinned")
						}
						return
					}
					must(t, err)
					if name == "deletion" && step == 1 {
						happen(b)
						if _, _, err := b.meta.Items(eventsID); err == nil {
							t.Error("a topic that is deleted has a manifest")
						}
						return
					}
					at(1)
					snapshot := b.pinned(bounds.Start, bounds.End)
					at(2)
					start := snapshot.Partitions[0].Start
					options := bulk.Options{Bucket: b.bucket, Snapshot: snapshot}
					got, next, err := bulkRead(t.Context(), options, start, bounds.End)
					if err != nil || next != bounds.End || len(got) != int(bounds.End-start) {
						t.Fatalf("%d records of [%d, %d), up to %d: %v", len(got), start, bounds.End, next, err)
					}
					b.propose(command.Unpin{ID: id})
					b.sleep(20 * time.Minute) // past the grace time
					_, _, err = bulkRead(t.Context(), options, start, bounds.End)
					var gone *bulk.GoneError
					if step == 2 && !errors.As(err, &gone) {
						t.Errorf("without the pin: %v", err)
					}
				})
			})
		}
	}
}
