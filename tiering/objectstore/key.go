package objectstore

import (
	"fmt"
	"strings"
)

// Key length limits that every known store accepts.
const (
	maxKeyBytes       = 1024 // S3's key length limit
	maxComponentBytes = 255  // the file name limit of stores backed by a file system
)

// CheckKey rejects a key that some store or file system cannot hold. A key is 1 to 1024 bytes of printable ASCII, with
// components of at most 255 bytes between single slashes. No component starts with a dot, which excludes "." and ".."
// and reserves names for the stores. Callers must also never use both "a" and "a/b"; Memory and Directory reject the
// second one.
func CheckKey(key string) error {
	if key == "" || len(key) > maxKeyBytes {
		return fmt.Errorf("%w: %d bytes, but 1 to %d are allowed", ErrInvalidKey, len(key), maxKeyBytes)
	}
	for component := range strings.SplitSeq(key, "/") {
		if component == "" {
			return fmt.Errorf("%w: %q starts or ends with a slash, or has two consecutive slashes", ErrInvalidKey, key)
		}
		if component[0] == '.' {
			return fmt.Errorf("%w: a component of %q starts with a dot", ErrInvalidKey, key)
		}
		if len(component) > maxComponentBytes {
			return fmt.Errorf("%w: a component of %q is longer than %d bytes", ErrInvalidKey, key, maxComponentBytes)
		}
	}
	return CheckPrintable(key)
}

// CheckPrintable returns ErrInvalidKey unless text is printable ASCII. Use it for partial keys, such as a listing
// prefix.
func CheckPrintable(text string) error {
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return fmt.Errorf("%w: %q has a byte that is not printable ASCII", ErrInvalidKey, text)
		}
	}
	return nil
}

// Parents returns the parent directories of a key, outermost first. For "a/b/c" they are "a" and "a/b".
func Parents(key string) []string {
	var dirs []string
	for i := range len(key) {
		if key[i] == '/' {
			dirs = append(dirs, key[:i])
		}
	}
	return dirs
}

// CheckPut validates the key and size of a write. Backends call it before they write.
func CheckPut(operation Operation, bucket, key string, size int64) error {
	err := CheckKey(key)
	kind := ErrInvalidKey
	if err == nil && size <= 0 {
		err, kind = fmt.Errorf("invalid object size %d: empty objects are not supported, because stores handle them "+
			"differently", size), nil
	}
	if err == nil {
		return nil
	}
	return &Error{Operation: operation, Bucket: bucket, Key: key, Status: "invalid", Kind: kind, Err: err}
}

// CheckGet validates the key and offset of a read. Backends also use it, with offset 0, for Stat and Delete.
func CheckGet(operation Operation, bucket, key string, offset int64) error {
	err := CheckKey(key)
	kind := ErrInvalidKey
	if err == nil && offset < 0 {
		err, kind = fmt.Errorf("negative offset %d", offset), nil
	}
	if err == nil {
		return nil
	}
	return &Error{Operation: operation, Bucket: bucket, Key: key, Status: "invalid", Kind: kind, Err: err}
}

// Below returns the listing prefix for the keys in dir: dir plus a slash, or "" (the whole bucket) if dir is empty.
func Below(dir string) string {
	if dir == "" {
		return ""
	}
	return dir + "/"
}
