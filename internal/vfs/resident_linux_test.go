package vfs

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestNothingBeforeTheEndIsNotInMemory(t *testing.T) {
	size := func() (int64, error) { return 100, nil }
	unknown := func() (int64, error) { return 0, unix.EIO }
	for _, c := range []struct {
		name string
		n    int
		err  error
		off  int64
		size func() (int64, error)
		want bool
	}{
		{name: "something was read", n: 1, off: 99, size: size},
		{name: "Linux says that it would wait", err: unix.EAGAIN, off: 0, size: size, want: true},
		{name: "Linux 5.9 and 5.10 say it with 0", off: 99, size: size, want: true},
		{name: "0 at the end is the end", off: 100, size: size},
		{name: "0 behind the end", off: 101, size: size},
		{name: "the end is not known", off: 0, size: unknown},
		{name: "another error", err: errors.ErrUnsupported, off: 0, size: size},
	} {
		if got := wouldWait(c.n, c.err, c.off, c.size); got != c.want {
			t.Errorf("%s: it would wait: %v", c.name, got)
		}
	}
}

func TestBlocksAreCountedInFragments(t *testing.T) {
	const large, small = 1 << 20, 4 << 10 // as a network file system may say it
	stat := unix.Statfs_t{Bsize: large, Frsize: small, Blocks: 1000, Bfree: 600, Bavail: 500}
	if got, want := spaceOf(&stat), (Space{TotalBytes: 1000 * small, FreeBytes: 500 * small}); got != want {
		t.Errorf("%+v instead of %+v", got, want)
	}
	stat.Frsize = 0 // some leave it out
	if got, want := spaceOf(&stat), (Space{TotalBytes: 1000 * large, FreeBytes: 500 * large}); got != want {
		t.Errorf("%+v instead of %+v", got, want)
	}
}

func TestARangeWithAHoleIsNotCached(t *testing.T) {
	dir := t.TempDir()
	var system unix.Statfs_t
	if unix.Statfs(dir, &system) == nil && system.Type == unix.TMPFS_MAGIC {
		t.Skip("this file system keeps everything in memory")
	}
	file, err := OS().Create(filepath.Join(dir, "f"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	const part = 2 << 20 // the largest page of the cache
	if _, err := file.WriteAt(bytes.Repeat([]byte{1}, 3*part), 0); err != nil {
		t.Fatal(err)
	}
	tells := file.(osFile).cached(0, 0)
	if err := errors.Join(file.Sync(), unix.Fadvise(int(file.OSFile().Fd()), part, part, unix.FADV_DONTNEED)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		first, last int64
		want        bool
	}{
		{1, part - 1, tells}, {2 * part, 3*part - 1, tells},
		{1, part, false}, {2*part - 1, 2 * part, false}, {0, 2 * part, false},
	} {
		if got := file.(osFile).cached(c.first, c.last); got != c.want {
			t.Errorf("bytes %d to %d are cached: %t", c.first, c.last, got)
		}
	}
}
