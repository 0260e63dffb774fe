package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	metadataPrefix = "metadata/"
	// maxMetadataBytes bounds the memory for one metadata file. Manifests are usually under 8 MiB.
	maxMetadataBytes = 256 << 20
)

// ErrOutside is the error for a path that is not below the table's location.
var ErrOutside = errors.New("outside the table's location")

// Storage gives access to the files below a table's location. It is safe for concurrent use.
type Storage struct {
	Location string             // such as s3://bucket/table or file:///table, without a final slash
	Bucket   objectstore.Bucket // its keys are relative to Location

	mu        sync.Mutex          // guards the fields below
	manifests map[string]*decoded // cache of decoded manifests by path; manifest files never change
	cached    int                 // total size of the cache, in the units of maxCachedEntries
	listPath  string
	list      []Manifest // the cached manifest list at listPath
}

// NewStorage returns the storage of the table at location, which is the root of bucket.
func NewStorage(location string, bucket objectstore.Bucket) *Storage {
	return &Storage{Location: strings.TrimRight(location, "/"), Bucket: bucket, manifests: map[string]*decoded{}}
}

// Path returns the absolute path by which the table refers to a key.
func (s *Storage) Path(key string) string { return s.Location + "/" + key }

// Key returns the key of an absolute path, or ErrOutside.
func (s *Storage) Key(path string) (string, error) {
	key, ok := strings.CutPrefix(Canonical(path), Canonical(s.Location)+"/")
	if !ok {
		return "", fmt.Errorf("%s is %w %s", path, ErrOutside, s.Location)
	}
	return key, nil
}

// Canonical returns one spelling for the paths that engines write differently: file:///a for /a and file:/a, s3:// for
// s3a:// and s3n://, and abfss:// for Azure's schemes. Iceberg's paths have no percent escapes.
func Canonical(path string) string {
	path = strings.TrimRight(path, "/")
	scheme, rest, _ := strings.Cut(path, ":")
	switch {
	case strings.HasPrefix(path, "/"):
		return "file://" + path
	case scheme == "file" && !strings.HasPrefix(rest, "//"):
		return "file://" + rest
	case scheme == "s3a" || scheme == "s3n":
		return "s3:" + rest
	}
	return storeurl.CanonicalAzure(path)
}

// Read returns the content of a small file.
func (s *Storage) Read(ctx context.Context, key string) ([]byte, error) {
	info, err := s.Bucket.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	return s.readSized(ctx, key, info.Size)
}

func (s *Storage) readSized(ctx context.Context, key string, size int64) ([]byte, error) {
	if size < 0 || size > maxMetadataBytes {
		return nil, fmt.Errorf("%s has %d bytes, but the limit is %d", s.Path(key), size, maxMetadataBytes)
	}
	data := make([]byte, size)
	_, err := s.Bucket.Get(ctx, key, 0, data)
	return data, err
}

// Write stores a small file.
func (s *Storage) Write(ctx context.Context, key string, data []byte) error {
	return s.Bucket.Put(ctx, key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
}

// Delete removes files by their absolute paths. It skips those that are outside the table's location, or that have no
// valid key: the table does not own them.
func (s *Storage) Delete(ctx context.Context, paths ...string) error {
	var keys []string
	for _, path := range paths {
		if key, err := s.Key(path); err == nil && objectstore.CheckKey(key) == nil {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return s.Bucket.Delete(ctx, keys...)
}

// Manifests returns the manifest list of snapshot, or nil if snapshot is nil. The result must not be modified.
func (s *Storage) Manifests(ctx context.Context, snapshot *Snapshot) ([]Manifest, error) {
	if snapshot == nil {
		return nil, nil
	}
	s.mu.Lock()
	path, list := s.listPath, s.list
	s.mu.Unlock()
	if path != "" && path == snapshot.ManifestList {
		return list, nil
	}
	key, err := s.Key(snapshot.ManifestList)
	if err != nil {
		return nil, fmt.Errorf("the manifest list of snapshot %d: %w", snapshot.ID, err)
	}
	data, err := s.Read(ctx, key)
	if err == nil {
		list, err = decodeList(data)
	}
	if err != nil {
		return nil, fmt.Errorf("read the manifest list %s: %w", snapshot.ManifestList, err)
	}
	return list, nil
}

// rememberList caches the newest manifest list, and evicts the cached manifests that are not in it.
func (s *Storage) rememberList(path string, list []Manifest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := make(map[string]*decoded, len(list))
	s.listPath, s.list, s.cached = path, list, 0
	for _, m := range list {
		if d := s.manifests[m.Path]; d != nil {
			kept[m.Path], s.cached = d, s.cached+d.weight
		}
	}
	s.manifests = kept
}
