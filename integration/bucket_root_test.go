//go:build integration

package integration

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// The volume of a file:// bucket is not mounted when the node restarts.
func TestOnlyTheFirstStartCreatesTheRootOfAFileBucket(t *testing.T) {
	for _, mountPoint := range []bool{false, true} {
		run(t, 155, []string{"firn.object.store=file:///mnt/bucket"}, func(s *scenario) {
			s.stop()
			s.wrapBucket = func(objectstore.Bucket) objectstore.Bucket { return nil } // the node opens the URL
			s.start()
			s.createTopic("events", 1, tiered(nil))
			sent := s.produceTimed("events", 0, 500)
			s.sink("events")
			s.stop()

			files := s.disks.Files
			must(t, files.Rename("/mnt/bucket", "/mnt/unmounted"))
			if mountPoint {
				must(t, files.MkdirAll("/mnt/bucket"))
			}
			s.start()
			sent = append(sent, s.produceTimed("events", 500, 500)...)
			s.sleep(3 * time.Minute)
			if names, err := files.List("/mnt/bucket"); len(names) > 0 || errors.Is(err, fs.ErrNotExist) == mountPoint {
				t.Fatalf("the bucket was created again: %v, %v", names, err)
			}

			must(t, files.RemoveAll("/mnt/bucket"))
			must(t, files.Rename("/mnt/unmounted", "/mnt/bucket"))
			s.sleep(10 * time.Minute)
			s.sink("events")
			expectSame(t, s.readTo("events", 0, 0, 1000), sent)
		})
	}
}
