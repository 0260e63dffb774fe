//go:build integration

package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/firnlog/firn/tiering/objectstore"
)

func TestPurgeLeavesOnlyCurrentObjects(t *testing.T) {
	s3 := ServeVersionedS3(t, testBucket)
	setS3Environment(t, s3)
	rights, owner, ctx := policiesOfThePage(t, testBucket)[0], s3.owner(t), t.Context()
	if err := owner.SetObjectLockConfig(ctx, testBucket, nil, nil, nil); err != nil {
		t.Fatal(err)
	}
	for _, scheme := range schemes {
		folder := s3Folder + "/" + scheme
		store, err := openBucket(t, fmt.Sprintf("%s://%s/%s?endpoint=%s", scheme, testBucket, folder, s3.Endpoint), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		for _, action := range []string{"s3:ListBucketVersions", "s3:DeleteObjectVersion", "s3:ListBucketMultipartUploads"} {
			s3.allow(t, rights, action)
			if err := objectstore.CheckPurge(ctx, store); !errors.Is(err, objectstore.ErrDenied) || !strings.Contains(err.Error(), action) {
				t.Errorf("%s without %s: %v", scheme, action, err)
			}
		}
		s3.allow(t, rights, "")
		for _, key := range []string{"live", "live", "deleted", "deleted"} {
			s3.put(t, folder+"/t/"+key, "text")
		}
		s3.beginUpload(t, folder+"/t/unfinished")
		held, err := owner.StatObject(ctx, testBucket, folder+"/t/deleted", minio.StatObjectOptions{})
		hold := func(status minio.LegalHoldStatus) error {
			return owner.PutObjectLegalHold(ctx, testBucket, held.Key, minio.PutObjectLegalHoldOptions{VersionID: held.VersionID, Status: &status})
		}
		if err := errors.Join(err, objectstore.CheckPurge(ctx, store), store.Delete(ctx, "t/deleted"), hold(minio.LegalHoldEnabled)); err != nil {
			t.Fatal(err)
		}
		if _, err := objectstore.Purge(ctx, store, "t/", nil); !errors.Is(err, objectstore.ErrLocked) {
			t.Errorf("%s with a legal hold: %v", scheme, err)
		}
		if err := hold(minio.LegalHoldDisabled); err != nil {
			t.Fatal(err)
		}
		if _, err := objectstore.Purge(ctx, store, "t/", nil); err != nil {
			t.Fatal(err)
		}
		var left []string
		for version := range owner.ListObjectsIter(ctx, testBucket, minio.ListObjectsOptions{Prefix: folder + "/t/", Recursive: true, WithVersions: true}) {
			left = append(left, version.Key)
		}
		for upload := range owner.ListIncompleteUploads(ctx, testBucket, folder, true) {
			left = append(left, upload.Key)
		}
		if !slices.Equal(left, []string{folder + "/t/live"}) {
			t.Errorf("%s left %q", scheme, left)
		}
	}
}

// A request that was canceled or has timed out may still delete its version, after the next purge has listed it.
func TestPurgeMayDeleteAVersionTwice(t *testing.T) {
	s3 := ServeVersionedS3(t, testBucket)
	setS3Environment(t, s3)
	for _, scheme := range schemes {
		folder := s3Folder + "/" + scheme
		store, err := openBucket(t, fmt.Sprintf("%s://%s/%s?endpoint=%s", scheme, testBucket, folder, s3.Endpoint), io.Discard)
		orFail(t, err)
		s3.put(t, folder+"/t/key", "old")
		s3.put(t, folder+"/t/key", "new")
		var listed []objectstore.Version
		versions := objectstore.VersionsOf(store)
		orFail(t, versions.ListVersions(t.Context(), "t/", func(v objectstore.Version) error {
			listed = append(listed, v)
			return nil
		}))
		if len(listed) != 1 {
			t.Fatalf("%s lists %v", scheme, listed)
		}
		orFail(t, versions.DeleteVersion(t.Context(), listed[0]))
		orFail(t, versions.DeleteVersion(t.Context(), listed[0]))
	}
}

func TestPurgeReadsAllPagesOfVersions(t *testing.T) {
	s3 := ServeVersionedS3(t, testBucket)
	setS3Environment(t, s3)
	store, err := openBucket(t, s3.URL(testBucket, s3Folder), io.Discard)
	orFail(t, err)
	s3.put(t, s3Folder+"/t/-live", "kept") // so a page of 1000 ends between a marker and its version
	var keys []string
	for i := range 510 {
		keys = append(keys, fmt.Sprint("t/", i))
		s3.put(t, s3Folder+"/"+keys[i], "secret")
	}
	orFail(t, store.Delete(t.Context(), keys...))
	deleted, err := objectstore.Purge(t.Context(), store, "t/", nil)
	if left := filesWith(t, "secret", s3.Dir, s3.Versions); deleted != 2*len(keys) || err != nil || len(left) > 0 {
		t.Errorf("deleted %d versions, and left %v: %v", deleted, left, err)
	}
}

// Each deletion adds a delete marker. Removing the newest makes the next one current, and versitygw brings the object
// back if that one is removed at the same time.
func TestPurgeBringsBackNoObjectThatWasDeletedTwice(t *testing.T) {
	s3 := ServeVersionedS3(t, testBucket)
	setS3Environment(t, s3)
	store, err := openBucket(t, s3.URL(testBucket, s3Folder), io.Discard)
	orFail(t, err)
	var keys []string
	for i := range 200 {
		keys = append(keys, fmt.Sprint("t/", i))
		s3.put(t, s3Folder+"/"+keys[i], "secret")
	}
	orFail(t, store.Delete(t.Context(), keys...))
	orFail(t, store.Delete(t.Context(), keys...))
	deleted, err := objectstore.Purge(t.Context(), store, "t/", nil)
	if left := filesWith(t, "secret", s3.Dir, s3.Versions); deleted != 3*len(keys) || err != nil || len(left) > 0 {
		t.Errorf("deleted %d versions, and left %d files: %v", deleted, len(left["plain"]), err)
	}
}

func TestADefaultRetentionKeepsTheBackupOff(t *testing.T) {
	s3 := ServeVersionedS3(t, testBucket)
	err := s3.owner(t).SetObjectLockConfig(t.Context(), testBucket, new(minio.Compliance), new(uint(1)), new(minio.Days))
	if err != nil {
		t.Fatal(err)
	}
	node := Serve(t, Options{Env: append(s3.OwnerEnvironment(), "FIRN_OBJECT_STORE="+s3.URL(testBucket, s3Folder))})
	Eventually(t, "health names the lock", func(context.Context) bool {
		words := strings.Fields(node.CLI("cluster", "health").Run(t).Stdout)
		return strings.Contains(strings.Join(words, " "), "(Object Lock)")
	})
}
