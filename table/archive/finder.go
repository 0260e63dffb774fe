package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Finder expands arguments to files. The zero value is ready. It is not safe for concurrent use, but its files are.
type Finder struct {
	buckets   map[string]*bucket // by URL, without a key
	tables    managedTables      // of the local disk
	reading   atomic.Int64       // the number of open objects that share cacheBytes
	transport http.RoundTripper  // nil, except in tests
	skipped   []string           // see TakeSkipped
}

var errNoFiles = errors.New("no files found")

// IsURL reports whether an argument begins with a scheme, such as s3://.
func IsURL(arg string) bool {
	scheme, _, found := strings.Cut(arg, "://")
	return found && scheme != "" && strings.Trim(strings.ToLower(scheme), "abcdefghijklmnopqrstuvwxyz0123456789") == ""
}

// Find returns the files that a path or URL names, in byte order of Name. It may name a file, a directory or a pattern.
// Find fails if there are no files, or if a directory or pattern includes files of a Delta Lake, Hudi or Iceberg table.
// A file of such a table that is named explicitly only gets a warning.
func (f *Finder) Find(ctx context.Context, arg string) (files []*File, warning string, err error) {
	before := len(f.skipped)
	files, warning, err = f.find(ctx, arg)
	if errors.Is(err, errNoFiles) && len(f.skipped) > before {
		err = fmt.Errorf("%w; %s", err, DescribeSkipped(sortedSet(f.skipped[before:])))
	}
	return files, warning, err
}

// TakeSkipped returns the sorted names of the files and directories that Find has left out since the last call,
// although they match its argument. The name of a directory ends with a slash.
func (f *Finder) TakeSkipped() []string {
	names := sortedSet(f.skipped)
	f.skipped = nil
	return names
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// DescribeSkipped returns a message that counts the names from TakeSkipped, and quotes the first few.
func DescribeSkipped(names []string) string {
	const listed = 5
	list := strings.Join(names[:min(len(names), listed)], ", ")
	if len(names) > listed {
		list += ", …"
	}
	return fmt.Sprintf("skipped %d as hidden, special or rejected rows: %s; to import one, name it as an argument",
		len(names), list)
}

func (f *Finder) find(ctx context.Context, arg string) (files []*File, warning string, err error) {
	if !IsURL(arg) {
		return f.findLocal(ctx, arg, "")
	}
	where, err := parseLocation(arg)
	if err != nil {
		return nil, "", err
	}
	files, warning, err = f.findAt(ctx, where, where.key)
	// The tools of the stores take a key literally, and the directories of Hive and Spark contain escapes such as %3A. So
	// the key counts as percent-encoded only if it names nothing otherwise.
	if decoded, invalid := url.PathUnescape(where.key); err != nil && invalid == nil && decoded != where.key &&
		isAbsent(err) {
		if files, warning, other := f.findAt(ctx, where, decoded); !isAbsent(other) {
			return files, warning, other
		}
	}
	return files, warning, err
}

func (f *Finder) findAt(ctx context.Context, where location, key string) ([]*File, string, error) {
	if where.store.Scheme == storeurl.File {
		return f.findLocal(ctx, "/"+key, fileScheme)
	}
	b, err := f.bucket(ctx, where)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", where.written+key, err)
	}
	return b.find(ctx, key)
}

// Close closes the stores. Their files must not be read afterwards.
func (f *Finder) Close() {
	for _, b := range f.buckets {
		_ = b.store.Close() // nothing was written
	}
	f.buckets = nil
}

// location is a parsed URL argument.
type location struct {
	store   storeurl.URL // the root of the bucket, with the options
	written string       // the argument up to the key, such as s3://archive/
	key     string       // a key, prefix or pattern, as it was written
}

// parseLocation splits the key off a URL before it parses the rest, because a key need not be valid in a URL. Its
// errors do not quote the argument, which may contain a secret.
func parseLocation(arg string) (location, error) {
	scheme, rest, _ := strings.Cut(arg, "://")
	address, options, hasOptions := strings.Cut(rest, "?")
	host, key, _ := strings.Cut(address, "/")
	if strings.Contains(host, ":") && strings.Contains(rest, "@") {
		return location{}, errors.New("a URL must not contain credentials: use environment variables, such as " +
			"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the machine's role")
	}
	where := location{written: strings.ToLower(scheme) + "://" + host + "/", key: key}
	store, err := storeurl.Parse(where.written)
	if hasOptions {
		store, err = storeurl.Parse(where.written + "?" + options)
	}
	where.store = store
	switch {
	case hasOptions && !strings.Contains(options, "="):
		return where, errors.New("a question mark in a URL begins the store's options, such as ?region=eu-west-1: use * " +
			"or [...] in a pattern, and %3F for a question mark in a key")
	case err == nil && store.Scheme == storeurl.File && hasOptions:
		return where, errors.New("a file:// URL has no options: remove the question mark and what follows it")
	}
	return where, err
}

// isSkipped reports whether directories and patterns skip a file or directory of this name. Like Spark, they skip names
// that begin with a dot or with _, except for those of partitions, such as _day=1.
func isSkipped(name string) bool {
	return strings.HasPrefix(name, "_") && !strings.Contains(name, "=") || strings.HasPrefix(name, ".") ||
		strings.HasSuffix(name, RejectedSuffix)
}

// sortByName sorts files, and removes those that a pattern has matched more than once.
func sortByName(files []*File) []*File {
	slices.SortFunc(files, func(a, b *File) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(files, func(a, b *File) bool { return a.Name == b.Name })
}

// isAbsent reports whether err may mean that an argument names nothing. S3 denies access to a missing object unless the
// caller may list the bucket.
func isAbsent(err error) bool {
	return errors.Is(err, errNoFiles) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, objectstore.ErrDenied)
}
