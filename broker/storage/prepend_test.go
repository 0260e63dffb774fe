package storage

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

// beginPrepend deletes the first local segment, and writes its batches again without committing them.
func beginPrepend(t *testing.T, l *Log) *Rewrite {
	t.Helper()
	end := l.Segments()[1].BaseOffset
	batches, err := l.ReadBytes(ReadRequest{MaxBytes: 1 << 20, UpTo: end})
	if err == nil {
		_, err = l.MoveLocalStart(end, "test")
	}
	if err != nil {
		t.Fatal(err)
	}
	w, err := l.Prepend(0, end)
	if err == nil {
		err = w.Append(batches)
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestAPrependedSegmentSurvivesAPowerCut(t *testing.T) {
	for seed := range 20 {
		rng := rand.New(rand.NewPCG(uint64(seed), 9))
		mem, store := vfs.NewMem(), newMemoryStore()
		m, l := (&disk{fs: mem, store: store}).open(t, rewriteConfig)
		fillForRewrite(t, l, 20)
		want := basesFrom(t, l, 0)
		if err := beginPrepend(t, l).Commit(); err != nil {
			t.Fatal(err)
		}
		again, result := (&disk{fs: mem.CrashClone(rng), store: store.crashClone(rng)}).start(t, rewriteConfig)
		if len(result.Offline) > 0 {
			t.Fatal(result.Offline[0].Err)
		}
		for _, log := range []*Log{l, again.Logs()[0]} {
			if got := basesFrom(t, log, 0); !slices.Equal(got, want) {
				t.Errorf("the log has the batches %v", got)
			}
		}
		_, _ = again.Close(), m.Close()
	}
}

func TestAPrependedSegmentIsNotCompactedYet(t *testing.T) {
	m, l := (&disk{fs: vfs.NewMem(), store: newMemoryStore()}).open(t, rewriteConfig)
	defer m.Close()
	fillForRewrite(t, l, 20)
	w, start := beginPrepend(t, l), l.LocalLogStartOffset()
	pass := func() error { return l.SetCleanedFrom(LocalCopy, start, Cleaned{Offset: 30}) }
	if err := errors.Join(pass(), w.Commit(), pass()); err != nil || l.Cleaned(LocalCopy).Offset != 0 {
		t.Errorf("the log is compacted up to %d, %v", l.Cleaned(LocalCopy).Offset, err)
	}
}

func TestAPrependLeavesNoGap(t *testing.T) {
	m, l := (&disk{fs: vfs.NewMem(), store: newMemoryStore()}).open(t, rewriteConfig)
	defer m.Close()
	fillForRewrite(t, l, 20)
	w := beginPrepend(t, l)
	defer w.Abort()
	if _, err := l.MoveLocalStart(l.Segments()[1].BaseOffset, "test"); err != nil {
		t.Fatal(err)
	}
	if err := w.Commit(); !errors.Is(err, ErrSegmentsChanged) {
		t.Errorf("the commit returns %v", err)
	}
}
