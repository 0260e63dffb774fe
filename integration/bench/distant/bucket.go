package distant

import (
	"slices"
	"strings"
)

// object is immutable. It keeps the parts in which it was uploaded, because joining them would copy it.
type object struct {
	key    string
	parts  [][]byte
	size   int64
	etag   string
	upload string // the metadata by which firn recognizes its multipart upload
}

// slice returns the bytes from position start up to end, without copying them.
func (o *object) slice(start, end int64) (pieces [][]byte) {
	for _, part := range o.parts {
		size := int64(len(part))
		if start < size && end > 0 {
			pieces = append(pieces, part[max(start, 0):min(end, size)])
		}
		start, end = start-size, end-size
	}
	return pieces
}

// bucket is sorted by key, so that a listing costs only what it returns.
type bucket []*object

func (b bucket) search(key string) (index int, found bool) {
	return slices.BinarySearchFunc(b, key, func(o *object, key string) int { return strings.Compare(o.key, key) })
}

// get returns nil for a missing object.
func (b bucket) get(key string) *object {
	if i, found := b.search(key); found {
		return b[i]
	}
	return nil
}

func (b bucket) with(o *object) bucket {
	i, found := b.search(o.key)
	if !found {
		return slices.Insert(b, i, o)
	}
	b[i] = o
	return b
}

func (b bucket) without(key string) bucket {
	if i, found := b.search(key); found {
		return slices.Delete(b, i, i+1)
	}
	return b
}

// list returns the first objects with a prefix that follow a key, and whether there are more.
func (b bucket) list(prefix, after string, most int) (page []*object, more bool) {
	start, _ := b.search(max(prefix, after+"\x00"))
	for _, o := range b[start:] {
		if !strings.HasPrefix(o.key, prefix) {
			break
		}
		if len(page) == most {
			return page, true
		}
		page = append(page, o)
	}
	return page, false
}
