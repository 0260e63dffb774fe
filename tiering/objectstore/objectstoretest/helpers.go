package objectstoretest

import (
	"errors"
	"strings"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
)

// PutText stores text under key, and fails the test on error.
func PutText(t *testing.T, bucket objectstore.Bucket, key, text string) {
	t.Helper()
	err := bucket.Put(t.Context(), key, strings.NewReader(text), int64(len(text)), objectstore.PutOptions{})
	if err != nil {
		t.Fatal(err)
	}
}

// WantNoMixedFolders checks that the bucket rejects a key that would make one path both an object and a folder, such as
// "a" or "a/b/c" when "a/b" exists.
func WantNoMixedFolders(t *testing.T, bucket objectstore.Bucket) {
	t.Helper()
	PutText(t, bucket, "a/b", "x")
	for _, key := range []string{"a", "a/b/c", "a/b/c/d"} {
		err := bucket.Put(t.Context(), key, strings.NewReader("x"), 1, objectstore.PutOptions{})
		_, ifAbsentErr := bucket.PutIfAbsent(t.Context(), key, []byte("x"))
		if !errors.Is(err, objectstore.ErrInvalidKey) || !errors.Is(ifAbsentErr, objectstore.ErrInvalidKey) {
			t.Errorf("%s beside a/b: %v, %v", key, err, ifAbsentErr)
		}
	}
}

// Keys returns all keys in the bucket.
func Keys(t *testing.T, bucket objectstore.Bucket) []string {
	t.Helper()
	keys := []string{}
	err := bucket.List(t.Context(), "", "", func(info objectstore.ObjectInfo) error {
		keys = append(keys, info.Key)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	return keys
}

// ReadText returns the contents of an object, or "" if it does not exist.
func ReadText(t *testing.T, bucket objectstore.Bucket, key string) string {
	t.Helper()
	info, err := bucket.Stat(t.Context(), key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return ""
	}
	data := make([]byte, info.Size)
	if err == nil {
		_, err = bucket.Get(t.Context(), key, 0, data)
	}
	if err != nil {
		t.Errorf("read %s: %v", key, err)
	}
	return string(data)
}
