package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Of two journals, one has the group "even" and the other one the group "odd".
const (
	even = "b"
	odd  = "a"
)

// coordinate has journals led by some brokers, one each, from the next leader epoch on.
func (w *world) coordinate(leaders ...kafka.BrokerID) {
	w.change(func(img *image.Image) (*image.Image, image.Delta) {
		before, _ := img.Topic(kafka.GroupMetadataTopic)
		next := *before
		next.Partitions = nil
		for _, leader := range leaders {
			next.Partitions = append(next.Partitions, &image.Partition{Leader: leader, Epoch: before.Partitions[0].Epoch + 1})
		}
		return img.WithTopic(&next), image.Delta{}
	})
}

// commitOffsets has the groups of a broker's journals commit offsets.
func (w *world) commitOffsets(offset int64, groups ...string) {
	w.meta.mu.Lock()
	defer w.meta.mu.Unlock()
	w.meta.groups = nil
	for _, group := range groups {
		w.meta.groups = append(w.meta.groups, Group{Name: group, Offsets: []Offset{{Topic: "t", Offset: offset}}})
	}
}

// committed are the groups of the newest checkpoint as text, with their settings.
func (w *world) committed() string {
	w.t.Helper()
	read := w.read()
	if len(read.Damaged) > 0 {
		w.t.Errorf("damaged: %v", read.Damaged)
	}
	var text []string
	for _, group := range read.Groups {
		for _, offset := range group.Offsets {
			text = append(text, fmt.Sprint(group.Name, "=", offset.Offset))
		}
		for key, value := range group.Configs {
			text = append(text, fmt.Sprint(group.Name, ":", key, "=", value))
		}
	}
	return strings.Join(text, " ")
}

func (w *world) expectCommitted(want string) {
	w.t.Helper()
	if got := w.committed(); got != want {
		w.t.Errorf("the checkpoint has %q, want %q", got, want)
	}
}

// withTwoCoordinators runs the controller, broker 1, which leads the journal of even, and broker 2 with that of odd.
func withTwoCoordinators(t *testing.T, body func(t *testing.T, w, other *world)) {
	t.Helper()
	inBubble(t, func(t *testing.T, w *world) {
		w.coordinate(1, 2)
		other := w.another(2, 1)
		defer other.end()
		w.followed(other)
		w.commitOffsets(1, even)
		other.commitOffsets(1, odd)
		w.begin()
		w.pass(w.interval / 2) // so that what it does comes between two checkpoints
		other.begin()
		body(t, w, other)
	})
}

func TestEachCoordinatorWritesTheOffsetsOfItsJournals(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		w.pass(2 * w.interval)
		w.expectCommitted("a=1 b=1")
		after := func(what string, shards, roots, byOther int, do func()) {
			t.Helper()
			w.puts, other.puts = nil, nil
			do()
			w.pass(2*w.interval + time.Second)
			got := map[string]int{}
			for _, key := range w.puts {
				got[key[strings.LastIndexByte(key, '.'):]]++
			}
			if got[shardSuffix] != shards || got[rootSuffix] != roots || len(other.puts) != byOther {
				t.Errorf("%s: %v, and by the other broker %v", what, w.puts, other.puts)
			}
		}
		after("nothing", 0, 0, 0, func() {})
		after("an offset that the controller coordinates", 1, 1, 0, func() { w.commitOffsets(2, even) })
		after("an offset that another broker coordinates", 0, 1, 1, func() { other.commitOffsets(3, odd) })
		after("a start of the other broker", 0, 0, 0, func() { other.end(); other.begin() })
		after("settings", 1, 1, 0, func() { w.setGroupConfig(odd, map[string]string{"x": "y"}) })
		w.expectCommitted("a=3 a:x=y b=2")
		after("a group that is gone", 0, 1, 1, func() { other.commitOffsets(0) })
		w.expectCommitted("a:x=y b=2")
	})
}

// Uploads may wait for checkpoints many times a minute, and each has all the offsets that have changed at most once.
func TestOffsetsAreWrittenOnceAnInterval(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		w.pass(2 * w.interval)
		w.puts, other.puts = nil, nil
		begun := time.Now()
		for i := range int64(120) {
			w.commitOffsets(2+i, even)
			other.commitOffsets(2+i, odd)
			w.writer.tracker.nudge()
			other.writer.tracker.nudge()
			w.pass(2 * time.Second)
		}
		shards := 0
		for _, key := range slices.Concat(w.puts, other.puts) {
			if strings.HasSuffix(key, shardSuffix) {
				shards++
			}
		}
		if passed := int(time.Since(begun) / w.interval); shards < 2*(passed-1) || shards > 2*(passed+1) {
			t.Errorf("%d shards were written in %d intervals", shards, passed)
		}
	})
}

// The controller is gone before it has written what it has heard. Its successor is told again.
func TestTheControllerDiesBetweenAReportAndItsCheckpoint(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		w.pass(2 * w.interval)
		heard := make(chan struct{})
		ask := other.meta.setAsk(nil)
		other.meta.setAsk(func(question []byte) error {
			defer close(heard)
			return ask(question)
		})
		other.commitOffsets(5, odd)
		<-heard
		w.end()
		w.expectCommitted("a=1 b=1")
		successor := w.another(3, 3)
		successor.meta.term, successor.random = 2, 0x40
		defer successor.end()
		successor.followed(other)
		successor.begin()
		w.pass(3 * w.interval)
		successor.expectCommitted("a=5 b=1")
	})
}

// A shard that no checkpoint names is deleted after a day. Its coordinator, which has been cut off, has written another
// one by then.
func TestACoordinatorIsCutOffForTwoDays(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		w.pass(2 * w.interval)
		ask := other.meta.setAsk(func([]byte) error { return errors.New("nobody is there") })
		other.commitOffsets(5, odd)
		w.pass(2*24*time.Hour + time.Hour)
		w.expectCommitted("a=1 b=1")
		other.meta.setAsk(ask)
		w.pass(3 * w.interval)
		w.expectCommitted("a=5 b=1")
		w.pass(2 * 24 * time.Hour)
		w.expectCommitted("a=5 b=1")
		used := named(w.writer.roots)
		for _, key := range w.keys(shardPrefix(ours)) {
			id, err := parseHex(strings.TrimSuffix(strings.TrimPrefix(key, shardPrefix(ours)), shardSuffix))
			must(t, err)
			if !used[id] {
				t.Errorf("%s is left over", key)
			}
		}
	})
}

// The leader of a journal has changed: what the former one has reported is out of date, also where the new one has
// nothing to report because it is the controller.
func TestAReportOfAFormerLeaderIsPassedOver(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		other.commitOffsets(4, odd)
		w.pass(2 * w.interval)
		w.expectCommitted("a=4 b=1")
		other.end()
		w.commitOffsets(7, odd, even)
		w.coordinate(1, 1)
		w.pass(w.interval)
		w.expectCommitted("a=7 b=7")
		w.writer.tracker.nudge() // it looks at what it has heard, and not yet at its own journals
		w.pass(time.Second)
		w.expectCommitted("a=7 b=7")
	})
}

// A message may be under way for long.
func TestAReportDoesNotTakeThePlaceOfTheNextLeaders(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, _ *world) {
		w.coordinate(1, 3)
		for _, reported := range []report{{from: 3, epoch: 2}, {from: 2, epoch: 1}, {from: 2, epoch: 2}, {from: 3, epoch: 1}} {
			reported.ref = shardRef{shardID: shardID{shardOfOffsets, 1}, bytes: 100}
			_, err := w.writer.HandleRequest(t.Context(), reported.from, encodeRequest(0, []report{reported}))
			must(t, err)
		}
		if reports := w.writer.tracker.reports(); len(reports) != 1 || reports[0].from != 3 || reports[0].epoch != 2 {
			t.Errorf("heard were %+v", reports)
		}
	})
}

// Whoever becomes the controller again has missed what others have heard meanwhile.
func TestAReportToAFormerControllerIsPassedOver(t *testing.T) {
	reign := func(w *world, controller kafka.BrokerID, term uint64) {
		w.meta.mu.Lock()
		w.meta.term = term
		w.meta.mu.Unlock()
		w.change(func(img *image.Image) (*image.Image, image.Delta) {
			return img.With(func(next *image.Image) { next.Controller = controller }), image.Delta{ControllerChanged: true}
		})
	}
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		other.commitOffsets(5, odd)
		w.pass(2 * w.interval)
		w.expectCommitted("a=5 b=1")
		reign(w, 3, 0)
		w.pass(w.interval)
		successor := w.another(3, 3)
		successor.meta.term, successor.random = 2, 0x40
		defer successor.end()
		successor.followed(other)
		successor.begin()
		other.commitOffsets(6, odd)
		w.pass(3 * w.interval)
		w.expectCommitted("a=6 b=1")
		successor.end()
		other.end()
		reign(w, 1, 3)
		w.pass(2 * w.interval)
		w.expectCommitted("a=6 b=1")
	})
}

// A checkpoint that names an object which is gone could not be read.
func TestAReportOfAnObjectThatIsGoneIsPassedOver(t *testing.T) {
	withTwoCoordinators(t, func(t *testing.T, w, other *world) {
		w.pass(2 * w.interval)
		other.commitOffsets(5, odd)
		ask := other.meta.setAsk(nil)
		other.meta.setAsk(func(question []byte) error {
			must(t, w.bucket.Delete(t.Context(), other.puts[len(other.puts)-1]))
			return ask(question)
		})
		w.pass(2 * w.interval)
		w.expectCommitted("a=1 b=1")
		other.meta.setAsk(ask)
		other.commitOffsets(6, odd)
		w.pass(2 * w.interval)
		w.expectCommitted("a=6 b=1")
	})
}
