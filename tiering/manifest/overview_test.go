package manifest_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

func TestAnOverviewAddsUpAndListsTheItemsAtTheStartOffsets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		entries, apart := segments(rapid.IntRange(1, 200).Draw(t, "segments")), rapid.Int64Range(1, 90).Draw(t, "minutes")
		for i := range entries {
			entries[i].LastAppendedAt = int64(i) * apart * time.Minute.Milliseconds()
		}
		s := newStore(t)
		s.set(entries)
		s.seal(manifest.Shape{Head: 60, Leaf: 4, Node: 8})
		offsets := rapid.SliceOfN(rapid.Int64Range(1, s.tier.End), 1, 1+image.MaxHiddenRanges).Draw(t, "offsets")
		slices.Sort(offsets)
		s.tier.Start = offsets[0]
		for i, end := range offsets[1:] {
			s.tier.Undo.Hidden[i].End = end
		}
		overview, err := s.manifests(0).Overview(tp)
		if err != nil || len(overview.Ranges) > 40 {
			t.Fatal(len(overview.Ranges), err)
		}
		rest := s.items
		for _, got := range overview.Ranges {
			count := 1 + slices.IndexFunc(rest, func(item command.Item) bool { return item.Summary().EndOffset == got.EndOffset })
			want := rest[0].Summary()
			if count > 1 {
				want = command.Summarize(rest[:count])
				want.Level = manifest.LevelRun
			}
			rest = rest[count:]
			if got != want {
				t.Fatalf("%+v is not %+v", got, want)
			}
		}
		for _, offset := range append(offsets, 0, s.tier.End-1) {
			if after, _ := overview.After(offset); len(rest) > 0 || len(after) > 0 && after[0].Level == manifest.LevelRun {
				t.Fatalf("offset %d is in a run, or %d items are missing: %+v", offset, len(rest), overview.Ranges)
			}
		}
	})
}

type countedStore struct {
	*store
	reads atomic.Int64
}

func (s *countedStore) Items(asked kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	s.reads.Add(1)
	return s.store.Items(asked)
}

func TestAnOverviewIsReadOnceForEachChangeBeforeItIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &countedStore{store: newStore(t)}
		m := manifest.New(manifest.Options{Source: s})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go m.Run(ctx)
		for i, delta := range []image.Delta{{Reset: true}, {TierChanged: []kafka.TopicIDPartition{tp}}, {Reset: true}} {
			s.set(segments(5 + i))
			if delta.Reset {
				s.tier.Version = 1
			}
			m.Apply(s.Image(), delta)
			time.Sleep(time.Minute)
			ahead := s.reads.Load()
			overview, err := m.Overview(tp)
			if err != nil || overview.Tier.End != s.tier.End || ahead != int64(i+1) || s.reads.Load() != ahead {
				t.Fatalf("change %d: %+v after %d and %d reads: %v", i, overview.Tier, ahead, s.reads.Load(), err)
			}
		}
	})
}
