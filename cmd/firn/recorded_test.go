//go:build integration

package main

import (
	"archive/zip"
	"os"
	"testing"

	node "github.com/firnlog/firn"
)

// recordedBucket unpacks a bucket of testdata/buckets into a new directory.
func recordedBucket(t *testing.T, name string) string {
	t.Helper()
	archive, err := zip.OpenReader("testdata/buckets/" + name + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	folder := t.TempDir()
	if err := os.CopyFS(folder, archive); err != nil {
		t.Fatal(err)
	}
	return folder
}

// restoredWindowRig returns a node that is restored from a recorded bucket, without a gap in its offsets.
func restoredWindowRig(t *testing.T, name string) *windowRig {
	t.Helper()
	r := &windowRig{t: t, bucketShell: bucketShell{folder: recordedBucket(t, name)}}
	sources := r.sources()
	cfg, err := node.LoadConfig(sources)
	r.must(err)
	_, err = node.Restore(t.Context(), cfg, node.Dependencies{}, node.RestoreOptions{ReuseOffsets: true})
	r.must(err)
	r.start(sources)
	return r
}
