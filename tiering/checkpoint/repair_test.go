package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

func TestRepairReplacesEveryObjectOfAnIdleClusterWithinAnHour(t *testing.T) {
	for name, damage := range map[string]func(w *world, key string){
		"lost":      func(w *world, key string) { must(w.t, w.bucket.Delete(w.t.Context(), key)) },
		"truncated": func(w *world, key string) { put(w.t, w.bucket, key, object(w.t, w.bucket, key)[:9]) },
		"corrupt": func(w *world, key string) {
			data := object(w.t, w.bucket, key)
			data[3] ^= 1
			put(w.t, w.bucket, key, data)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoCoordinators(t, func(t *testing.T, w, _ *world) {
				w.createTopic(1, "t", 2)
				w.pass(2 * w.interval)
				for i := range len(w.read().Root.shards) + 1 {
					before := w.read().Root
					key := append(before.Shards(), ShardName{Key: before.Key()})[i].Key
					damage(w, key)
					w.pass(time.Hour)
					w.expectCommitted("a=1 b=1")
					if after := w.read(); after.Root.Key() <= before.Key() || len(after.Topics) != 1 {
						t.Fatalf("after damage to %s: %+v", key, after)
					}
				}
				w.puts = nil
				w.pass(3 * time.Hour)
				if len(w.puts) > 0 {
					t.Errorf("wrote %v for an intact checkpoint", w.puts)
				}
			})
		})
	}
}

func TestRepairAtStartupDoesNotHoldUpCheckpoints(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.createTopic(1, "t", 1)
		w.begin()
		for _, wait := range []time.Duration{0, checkRetry} {
			w.end()
			key := w.read().Root.Shards()[0].Key
			must(t, w.bucket.Delete(t.Context(), key))
			w.fail(func(call objectstoretest.Call) bool { return wait > 0 && call.Key == key })
			w.puts = nil
			w.begin()
			if len(w.puts) == 0 {
				t.Error("no checkpoint was written")
			}
			w.fail(nil)
			w.pass(wait)
			w.expectCommitted("")
		}
	})
}

// laggingQuorum is the metadata of a node that was paused. It lists old checkpoints until it catches up.
type laggingQuorum struct {
	Quorum
	listed, current []command.CheckpointID
}

func (q *laggingQuorum) Checkpoints() ([]command.CheckpointID, error) { return q.listed, nil }

func (q *laggingQuorum) WaitReady(context.Context) error {
	q.listed = q.current
	return nil
}

func TestVerifyReportsOnlyDamageOfACheckpointThatIsStillRecorded(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		w.createTopic(1, "t", 1)
		w.begin()
		old := w.read().Root
		w.createTopic(2, "u", 1)
		w.pass(2 * w.interval)
		w.end()
		must(t, w.bucket.Delete(t.Context(), old.Key()))
		listed := []command.CheckpointID{old.id()}

		w.writer.options.Quorum = &laggingQuorum{w.meta, listed, []command.CheckpointID{w.read().Root.id()}}
		if damage, err := w.writer.Verify(t.Context()); len(damage) > 0 || !errors.Is(err, errRemoved) {
			t.Errorf("for a checkpoint that the controller has removed: %v, %v", damage, err)
		}
		w.writer.options.Quorum = &laggingQuorum{w.meta, listed, listed}
		if damage, err := w.writer.Verify(t.Context()); damage[old.Key()] == nil || err != nil {
			t.Errorf("for a checkpoint that is still recorded: %v, %v", damage, err)
		}
	})
}

func TestRebuildTakesTheLongestRun(t *testing.T) {
	for name, c := range map[string]struct {
		start        int64
		listed, want [][2]int64
	}{
		"nothing":             {},
		"a merge":             {0, [][2]int64{{0, 5}, {0, 9}, {5, 9}, {9, 12}}, [][2]int64{{0, 9}, {9, 12}}},
		"an abandoned upload": {0, [][2]int64{{0, 5}, {5, 7}, {5, 9}, {12, 15}}, [][2]int64{{0, 5}, {5, 9}}},
		"expired segments":    {52, [][2]int64{{0, 50}, {50, 55}, {55, 60}}, [][2]int64{{50, 55}, {55, 60}}},
		"a dead end":          {0, [][2]int64{{0, 5}, {3, 9}, {5, 9}}, [][2]int64{{0, 5}, {5, 9}}},
	} {
		var objects []found
		for _, r := range c.listed {
			objects = append(objects, found{key: segment.Key{BaseOffset: r[0], EndOffset: r[1]}})
		}
		var got [][2]int64
		for _, o := range longestRun(objects, c.start) {
			got = append(got, [2]int64{o.key.BaseOffset, o.key.EndOffset})
		}
		if fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
