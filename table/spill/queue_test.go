package spill

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

func TestQueuesKeepTheirOrderAndReuseSpace(t *testing.T) {
	const blockBytes = 4 << 10
	pool, err := NewPool(File{FS: vfs.OS(), Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	bits := rand.NewChaCha8([32]byte{})
	random, reader := rand.New(bits), Reader{BlockBytes: blockBytes}
	writers, want := make([]Writer, 5), make([][][]byte, 5)
	for i := range writers {
		writers[i] = Writer{Queue: pool.NewQueue(), BlockBytes: blockBytes}
	}
	var most, stored int64
	for range 2000 {
		i := random.IntN(len(writers))
		w := &writers[i]
		for range random.IntN(8) {
			entry := make([]byte, random.IntN([]int{1, 100, 3000, 30_000}[random.IntN(4)]))
			_, _ = bits.Read(entry)
			want[i] = append(want[i], entry)
			if w.Add(entry) != nil {
				t.Fatal("Add failed")
			}
		}
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		most, stored, w.Stored = max(most, pool.Used()), stored+w.Stored, 0
		for keep := random.IntN(8); len(want[i]) > keep; want[i] = want[i][1:] {
			if got, err := reader.Next(w.Queue); err != nil || !bytes.Equal(got, want[i][0]) {
				t.Fatalf("queue %d returns another entry: %v", i, err)
			}
		}
		if cap(w.Queue.block) > blockBytes {
			t.Fatalf("queue %d keeps a block of %d bytes", i, cap(w.Queue.block))
		}
	}
	if size := int64(pool.pages) * pageBytes; size != most || size > stored/20 {
		t.Errorf("the file has %d bytes, although the queues held at most %d of %d", size, most, stored)
	}
}

func TestQueuesNeedAUsableDirectory(t *testing.T) {
	_, err := NewPool(File{FS: vfs.OS(), Dir: t.TempDir() + "/missing"})
	if err == nil || !strings.Contains(err.Error(), "--scratch") {
		t.Errorf("got %v", err)
	}
}
