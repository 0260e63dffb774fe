package directory

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// A root that is gone is an outage: it is not created again, and its objects are not reported as missing or deleted.
func TestADirectoryWhoseRootDisappearsIsUnavailable(t *testing.T) {
	mem := vfs.NewMem()
	bucket := openDirectory(t, mem, "bucket")
	objectstoretest.PutText(t, bucket, "a/b", "before")
	unmount := objectstore.PutOptions{Sent: func(int64) {
		if err := mem.Rename("bucket", "elsewhere"); err != nil {
			t.Error(err)
		}
	}}
	putErr := bucket.Put(t.Context(), "c/d", strings.NewReader("during"), 6, unmount)
	if _, err := mem.Stat("bucket"); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the root was created again: %v", err)
	}
	_, statErr := bucket.Stat(t.Context(), "a/b")
	for operation, err := range map[string]error{
		"put": putErr, "stat": statErr, "delete": bucket.Delete(t.Context(), "a/b"),
		"list": bucket.List(t.Context(), "a/", "", func(objectstore.ObjectInfo) error { return nil }),
	} {
		if !errors.Is(err, objectstore.ErrUnavailable) {
			t.Errorf("%s: %v", operation, err)
		}
	}
	if err := mem.Rename("elsewhere", "bucket"); err != nil {
		t.Fatal(err)
	}
	objectstoretest.PutText(t, bucket, "c/d", "after")
}

func TestADirectoryWhoseRootIsReplacedByAFileIsUnavailable(t *testing.T) {
	root := filepath.Join(t.TempDir(), "bucket")
	bucket, err := New(vfs.OS(), root)
	if err != nil {
		t.Fatal(err)
	}
	objectstoretest.PutText(t, bucket, "a/b", "before")
	if err := errors.Join(bucket.Close(), os.RemoveAll(root), os.WriteFile(root, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	_, statErr := bucket.Stat(t.Context(), "a/b")
	listErr := bucket.List(t.Context(), "a/", "", func(objectstore.ObjectInfo) error { return nil })
	if !errors.Is(statErr, objectstore.ErrUnavailable) || !errors.Is(listErr, objectstore.ErrUnavailable) {
		t.Errorf("stat: %v; list: %v", statErr, listErr)
	}
}

// The root is an unmounted mount point with a stray entry. A false declaration would make the node adopt it.
func TestDirectoryDoesNotTakeAnInterruptedOpeningForADeclaredLoss(t *testing.T) {
	for failAt, done := 1, false; !done; failAt++ {
		mem, operations := vfs.NewMem(), 0
		if err := vfs.MkdirAllDurable(mem, "bucket/lost+found"); err != nil {
			t.Fatal(err)
		}
		_, err := New(vfs.NewFaulty(mem, func(vfs.Op) error {
			operations++
			if operations >= failAt {
				return errors.New("no space left")
			}
			return nil
		}), "bucket")
		done = err == nil || operations < failAt
		for name, left := range map[string]*vfs.Mem{"kill": mem.KillClone(), "power loss": mem.CrashCloneStrict()} {
			d, _ := reopenDirectory(left, "bucket")
			objectstoretest.PutText(t, d, "a", "text")
			if (backend{Directory: d}).Replaced() {
				t.Errorf("a %s at operation %d declares the objects lost", name, failAt)
			}
		}
	}
}
