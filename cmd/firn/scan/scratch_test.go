package scan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

type smallDisk struct {
	vfs.FS
	free int64
}

func (d smallDisk) Space(string) (vfs.Space, error) { return vfs.Space{FreeBytes: d.free}, nil }

func TestScratchTakesAtMostHalfOfTheFreeSpace(t *testing.T) {
	for _, c := range []struct {
		partitions int
		free, want int64
		says       string
	}{
		{3, 1 << 40, 24 << 20, ""},
		{2000, 1 << 40, maxScratchBytes, ""},
		{100, 100 << 20, 50 << 20, "may download records several times"},
		{500, 100 << 20, 0, "has only 100.0 MiB free, and merging 500 partitions needs 125.0 MiB"},
	} {
		found, said, err := scratchIn(smallDisk{vfs.OS(), c.free}, t.TempDir(), c.partitions)
		if err != nil {
			found, said = &Scratch{}, fmt.Sprint(err)
		}
		if found.bytes != c.want || !strings.Contains(said, c.says) || (said == "") != (c.says == "") {
			t.Errorf("%+v: got %d bytes and %q", c, found.bytes, said)
		}
	}
}
