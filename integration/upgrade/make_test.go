//go:build release

package upgrade

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/integration/launch"
)

var (
	releaseBinary = flag.String("release", "", "the firn of a release")
	releaseCommit = flag.String("make", "", "make its archives: the commit that it was built from")
)

// TestMakeTheArchivesOfARelease does so once, for each release.
func TestMakeTheArchivesOfARelease(t *testing.T) {
	if *releaseCommit == "" {
		t.Skip("`make released-data` makes archives")
	}
	for _, end := range []string{stopped, killed} {
		archive := archiveOf(*releaseCommit, end)
		if _, err := os.Stat(archive); err == nil {
			t.Fatalf("%s is there: what a release has stored does not change", archive)
		}
		dir := t.TempDir()
		if err := store(t.Context(), dir, end); err != nil {
			t.Fatal(err)
		}
		if err := pack(archive, filepath.Join(dir, "data")); err != nil {
			t.Fatal(errors.Join(err, os.Remove(archive)))
		}
	}
}

// TestMakeTheArchivesOfACluster fills three nodes of the release, and kills them.
func TestMakeTheArchivesOfACluster(t *testing.T) {
	if *releaseCommit == "" {
		t.Skip("`make released-data` makes archives")
	}
	archive := archiveOf(*releaseCommit, ofThree)
	if _, err := os.Stat(archive); err == nil {
		t.Fatalf("%s is there: what a release has stored does not change", archive)
	}
	f := newFleet(t)
	for i := range f.settings {
		f.settings[i] = append(f.settings[i], "default.replication.factor=3")
	}
	f.start(*releaseBinary, 1, 2, 3)
	u := connect(t, f.address(1))
	defer u.client.Close()
	u.awaitVoters(len(f.nodes))
	if err := fill(t.Context(), u.broker); err != nil {
		t.Fatal(err)
	}
	u.await("the history is in the bucket", func(ctx context.Context) bool {
		starts, _ := u.admin.ListLocalLogStartOffsets(ctx, historyTopic)
		first, _ := starts.Lookup(historyTopic, 0)
		return first.Offset >= historyRecords-1
	})
	u.awaitReplicas()
	for _, node := range f.nodes {
		node.Kill()
		if err := os.Remove(filepath.Join(node.Dir, "firn.out")); err != nil {
			t.Fatal(err)
		}
	}
	if err := pack(archive, f.root); err != nil {
		t.Fatal(errors.Join(err, os.Remove(archive)))
	}
}

// store fills a node of the release, waits until its history is in the bucket, and ends the node.
func store(ctx context.Context, dir, end string) error {
	broker, err := launch.Firn{Binary: *releaseBinary, Dir: dir, CPU: launch.AnyCPU, Settings: smallNode}.Start(ctx)
	if err != nil {
		return err
	}
	defer broker.Kill()
	if err := fill(ctx, broker.Address); err != nil {
		return err
	}
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for range again.C {
		var status view.TierStatus
		if err := httpapi.Get(ctx, broker.HTTP, view.PathTier, &status); err != nil {
			return err
		}
		waiting := 0
		for _, p := range status.Partitions {
			if p.Topic == historyTopic && p.LocalStart < historyRecords-1 || p.End < p.LogEnd-latestKeys {
				waiting++
			}
		}
		if waiting == 0 && len(status.Partitions) == 2 {
			break
		}
	}
	if end == stopped {
		return broker.Stop()
	}
	return nil
}

// pack writes a folder as an archive.
func pack(name, dir string) (err error) {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	compressed, err := gzip.NewWriterLevel(file, gzip.BestCompression)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(compressed)
	err = archive.AddFS(os.DirFS(dir))
	if err := errors.Join(err, archive.Close(), compressed.Close(), file.Close()); err != nil {
		return fmt.Errorf("pack %s: %w", dir, err)
	}
	return nil
}
