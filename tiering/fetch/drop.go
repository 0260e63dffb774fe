package fetch

import "github.com/firnlog/firn/tiering/cache"

// Objects returns the objects of which chunks are in memory, in use or being downloaded.
func (r *Reader) Objects() map[cache.Object]struct{} {
	r.chunks.mu.Lock()
	defer r.chunks.mu.Unlock()
	objects := map[cache.Object]struct{}{}
	for _, known := range r.chunks.known {
		objects[known.object()] = struct{}{}
	}
	return objects
}

// Drop evicts the chunks of some objects from memory, except those that are in use or being downloaded.
func (r *Reader) Drop(objects map[cache.Object]struct{}) {
	c := &r.chunks
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, known := range c.known {
		if _, found := objects[known.object()]; found && known.loaded && known.list != nil && known.holders == 0 {
			c.evict(known)
		}
	}
	c.dispatch()
}

func (c *chunk) object() cache.Object { return cache.Object{Upload: c.id.upload, Origin: c.origin} }
