package logfiles

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAnObjectIsReadInBlocks(t *testing.T) {
	content := make([]byte, 2*blockBytes+100)
	for i := range content {
		content[i] = byte(i >> 8)
	}
	gets := 0
	reader := &blockReader{size: int64(len(content)), get: func(position int64, dst []byte) error {
		gets++
		copy(dst, content[position:])
		return nil
	}}
	for _, step := range []struct{ position, size, gets int }{
		{0, 10, 1}, {blockBytes - 10, 30, 2}, {100, blockBytes, 2}, {blockBytes + 5, 100, 2},
		{2*blockBytes - 50, 150, 3}, {blockBytes + 5, 10, 3}, {0, 10, 4},
	} {
		got := make([]byte, step.size)
		if n, err := reader.ReadAt(got, int64(step.position)); n != step.size || err != nil {
			t.Fatalf("%d bytes at %d: %d, %v", step.size, step.position, n, err)
		}
		if !bytes.Equal(got, content[step.position:][:step.size]) || gets != step.gets {
			t.Errorf("%d bytes at %d are others, or took %d requests, not %d", step.size, step.position, gets, step.gets)
		}
	}
	if n, err := reader.ReadAt(make([]byte, 10), int64(len(content))-4); n != 4 || err == nil {
		t.Errorf("past the end: %d, %v", n, err)
	}
}

func TestAURLWithAFragmentIsRejected(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"c", "c#"} {
		if err := os.CopyFS(dir+"/"+name, fstest.MapFS{"a.seg": {}}); err != nil {
			t.Fatal(err)
		}
	}
	for place, rejected := range map[string]bool{
		"file://" + dir + "/c#/": true, "file://" + dir + "/c#": true, "file://" + dir + "/c%23/": false, dir + "/c#": false,
	} {
		found, err := eachObject(t.Context(), place, func(object bucketObject) error {
			if !strings.Contains(object.name, "c#") {
				t.Errorf("%s leads to %s", place, object.name)
			}
			return nil
		})
		if rejected && (err == nil || !strings.Contains(err.Error(), "must not contain #")) || !rejected && found != 1 {
			t.Errorf("%s: %d objects, %v", place, found, err)
		}
	}
}
