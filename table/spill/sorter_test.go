package spill

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

func TestSorterIsStableWithAnyMemory(t *testing.T) {
	type entry struct{ key, value string }
	for _, memoryBytes := range []int{1 << 10, 100 << 10, 200 << 10, 16 << 20} { // many passes, two, one, and no file
		fs := vfs.NewMem()
		if err := fs.MkdirAll("scratch"); err != nil {
			t.Fatal(err)
		}
		s, random := NewSorter(fs, "scratch", memoryBytes), rand.New(rand.NewPCG(1, 2))
		var want []entry
		for i := range 20_000 {
			e := entry{strings.TrimPrefix(fmt.Sprint(random.IntN(3000)), "1"), fmt.Sprint(i)}
			if i%7000 == 0 {
				e.value = strings.Repeat("v", blockBytes+1)
			} else if i%10 == 0 {
				e.value = ""
			}
			if err := s.Add([]byte(e.key), []byte(e.value)); err != nil {
				t.Fatal(err)
			}
			want = append(want, e)
			if cap(s.memory) > max(memoryBytes, blockBytes+10) {
				t.Fatalf("it holds %d bytes with a limit of %d", cap(s.memory), memoryBytes)
			}
		}
		slices.SortStableFunc(want, func(a, b entry) int { return strings.Compare(a.key, b.key) })
		for pass := range 2 {
			c, err := s.Open(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if width := len(c.heap); width > max(memoryBytes/blockBytes, 2) {
				t.Errorf("it merges %d runs at once within %d bytes", width, memoryBytes)
			}
			var got []entry
			for c.Next() {
				got = append(got, entry{string(c.Key), string(c.Value)})
			}
			if c.Err() != nil || !slices.Equal(got, want) || s.Len() != int64(len(want)) {
				t.Errorf("memory %d, pass %d: %d entries, or a wrong order; error %v", memoryBytes, pass, len(got), c.Err())
			}
		}
		s.Close()
	}
}

func TestSorterNamesTheFlagWhenItCannotSpill(t *testing.T) {
	s := NewSorter(vfs.NewMem(), "missing", 4)
	_ = s.Add([]byte("key"), nil)
	if err := s.Add([]byte("key"), nil); err == nil || !strings.Contains(err.Error(), "--scratch") {
		t.Fatalf("got %v", err)
	}
}
