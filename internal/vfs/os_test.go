package vfs

import (
	"io/fs"
	"os"
	"path"
	"syscall"
	"testing"
)

func TestNewDirectoriesAreClosedToOthers(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	for fsys, want := range map[FS]fs.FileMode{OS(): 0o750, Shared(): 0o755} {
		parent := path.Join(t.TempDir(), "data")
		must(t, MkdirAllDurable(fsys, path.Join(parent, "metadata")))
		for _, dir := range []string{parent, path.Join(parent, "metadata")} {
			info, err := os.Stat(dir)
			must(t, err)
			if got := info.Mode().Perm(); got != want {
				t.Errorf("%s has mode %o, want %o", dir, got, want)
			}
		}
	}
}
