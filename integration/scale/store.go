package scale

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Part is what a request is for.
type Part string

// The parts of a bucket. Tail and Repeated are told apart from Data only in made-up segments.
const (
	Data     Part = "data"
	Repeated Part = "repeated" // data that was read before; it also counts as Data
	Tail     Part = "tail"
	Manifest Part = "manifest"
	Shard    Part = "shard"
	Other    Part = "other"
)

func partOf(key string) Part {
	switch {
	case strings.Contains(key, "/seg/"):
		return Data
	case strings.Contains(key, "/leaf/"), strings.Contains(key, "/node/"):
		return Manifest
	case strings.Contains(key, "shard"):
		return Shard
	}
	return Other
}

// Request is a class of requests.
type Request struct {
	Operation objectstore.Operation
	Part      Part
}

// Count sums up requests.
type Count struct{ Requests, Bytes int64 }

// Usage is what a store was asked for.
type Usage map[Request]Count

// Reads returns the GET requests for a part.
func (u Usage) Reads(part Part) Count { return u[Request{objectstore.OpGet, part}] }

// Store is a bucket in memory that counts requests, and also has made-up objects.
type Store struct {
	*objectstore.Memory

	mu     sync.Mutex // guards the fields below, and madeUp.read
	usage  Usage
	madeUp map[string]*madeUp
}

// madeUp is an object whose bytes are computed when they are read.
type madeUp struct {
	io.ReaderAt
	size      int64
	chunkEnds []int64 // of a segment's stored data
	read      []bool  // for each chunk
}

// NewStore returns an empty store.
func NewStore() *Store {
	return &Store{Memory: objectstore.NewMemory(), usage: Usage{}, madeUp: map[string]*madeUp{}}
}

// TakeUsage returns the requests since its last call.
func (s *Store) TakeUsage() (usage Usage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	usage, s.usage = s.usage, Usage{}
	return usage
}

func (s *Store) makeUp(key string, object *madeUp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.madeUp[key], object.read = object, make([]bool, len(object.chunkEnds))
}

// count counts a request for a range of an object, and returns the object if it is made up.
func (s *Store) count(operation objectstore.Operation, key string, position, bytes int64) *madeUp {
	s.mu.Lock()
	defer s.mu.Unlock()
	add := func(part Part, bytes int64) {
		sum := s.usage[Request{operation, part}]
		s.usage[Request{operation, part}] = Count{sum.Requests + 1, sum.Bytes + bytes}
	}
	object, part := s.madeUp[key], partOf(key)
	if object != nil && part == Data && operation == objectstore.OpGet {
		i, _ := slices.BinarySearch(object.chunkEnds, position+1)
		if i == len(object.chunkEnds) {
			part = Tail
		}
		for end := position + bytes; i < len(object.chunkEnds) && position < end; i++ {
			if object.read[i] {
				add(Repeated, object.chunkEnds[i]-position)
			}
			object.read[i], position = true, object.chunkEnds[i]
		}
	}
	add(part, bytes)
	return object
}

// Get implements objectstore.Bucket.
func (s *Store) Get(ctx context.Context, key string, position int64, dst []byte) (int, error) {
	if object := s.count(objectstore.OpGet, key, position, int64(len(dst))); object != nil {
		return io.ReadFull(io.NewSectionReader(object, position, object.size-position), dst)
	}
	return s.Memory.Get(ctx, key, position, dst)
}

// Stat implements objectstore.Bucket.
func (s *Store) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	if object := s.count(objectstore.OpStat, key, 0, 0); object != nil {
		return objectstore.ObjectInfo{Key: key, Size: object.size, ETag: "made-up"}, nil
	}
	return s.Memory.Stat(ctx, key)
}

// Put implements objectstore.Bucket.
func (s *Store) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions) error {
	s.count(objectstore.OpPut, key, 0, size)
	return s.Memory.Put(ctx, key, body, size, o)
}

// PutIfAbsent implements objectstore.Bucket. It counts as a Put.
func (s *Store) PutIfAbsent(ctx context.Context, key string, data []byte) (bool, error) {
	s.count(objectstore.OpPut, key, 0, int64(len(data)))
	return s.Memory.PutIfAbsent(ctx, key, data)
}

// List implements objectstore.Bucket.
func (s *Store) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	s.count(objectstore.OpList, prefix, 0, 0)
	var found []objectstore.ObjectInfo
	err := s.Memory.List(ctx, prefix, after, func(info objectstore.ObjectInfo) error {
		found = append(found, info)
		return nil
	})
	s.mu.Lock()
	for key, object := range s.madeUp {
		if strings.HasPrefix(key, prefix) && key > after {
			found = append(found, objectstore.ObjectInfo{Key: key, Size: object.size, ETag: "made-up"})
		}
	}
	s.mu.Unlock()
	slices.SortFunc(found, func(a, b objectstore.ObjectInfo) int { return cmp.Compare(a.Key, b.Key) })
	for ; err == nil && len(found) > 0; found = found[1:] {
		err = visit(found[0])
	}
	if errors.Is(err, fs.SkipAll) {
		return nil
	}
	return err
}

// Delete implements objectstore.Bucket.
func (s *Store) Delete(ctx context.Context, keys ...string) error {
	s.count(objectstore.OpDelete, "", 0, 0)
	s.mu.Lock()
	for _, key := range keys {
		delete(s.madeUp, key)
	}
	s.mu.Unlock()
	return s.Memory.Delete(ctx, keys...)
}
