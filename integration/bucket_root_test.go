//go:build integration

package integration

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// The volume of a file:// bucket is not mounted when the node restarts.
func TestOnlyTheFirstStartCreatesTheRootOfAFileBucket(t *testing.T) {
	for _, mountPoint := range []bool{false, true} {
		run(t, 155, []string{"firn.object.store=file:///mnt/bucket"}, func(s *scenario) {
			s.stop()
			s.wrapBucket = func(objectstore.Bucket) objectstore.Bucket { return nil } // the node opens the URL
			s.start()
			s.CreateTopic("events", 1, testbed.Tiered(nil))
			sent := s.produceTimed("events", 0, 500)
			s.sink("events")
			s.stop()

			files := s.disks.Files
			testbed.Must(t, files.Rename("/mnt/bucket", "/mnt/unmounted"))
			if mountPoint {
				testbed.Must(t, files.MkdirAll("/mnt/bucket"))
			}
			s.start()
			sent = append(sent, s.produceTimed("events", 500, 500)...)
			s.Sleep(3 * time.Minute)
			if names, err := files.List("/mnt/bucket"); len(names) > 0 || errors.Is(err, fs.ErrNotExist) == mountPoint {
				t.Fatalf("the bucket was created again: %v, %v", names, err)
			}

			testbed.Must(t, files.RemoveAll("/mnt/bucket"))
			testbed.Must(t, files.Rename("/mnt/unmounted", "/mnt/bucket"))
			s.Sleep(10 * time.Minute)
			s.sink("events")
			testbed.ExpectSame(t, s.ReadTo("events", 0, 0, 1000), sent)
		})
	}
}
