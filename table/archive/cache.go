package archive

import (
	"slices"
	"sort"
)

const (
	// cacheBytes is the memory that the open objects of a Finder share equally, but each gets at least minShare.
	cacheBytes = 32 << 20
	minShare   = 2 * blockBytes
	// windowBytes is the most that is fetched ahead of a sequential reader. It yields about 400 MB/s; see blockBytes.
	windowBytes = 16 << 20
	// minRequestBytes is the smallest request, with which a thousand columns still fit into the cache.
	minRequestBytes = 16 << 10
	// staleBytes is how much may be read elsewhere before the unread rest of an extent counts as skipped.
	staleBytes = 8 * cacheBytes
)

// extent is a range of an object that has been requested.
type extent struct {
	start, end int64
	download   *download // nil once the bytes have been read and dropped
	served     int64     // bytes that reads have taken from it
	usedAt     int64     // cache.served at the request or the last read
}

func (e *extent) size() int64 { return e.end - e.start }

// cache decides which ranges of one object are requested and kept. It does no I/O, and is not safe for concurrent use.
//
// It assumes that the reader wants every byte about once, and reads from one position or, as in a Parquet file, from
// one for each column. Whenever a read enters a new extent, the cache requests the next one for that position, in a
// size that leaves room for all positions. Then it fills the window with whole blocks from there on. Both grow with the
// bytes read, so that a reader that stops early wastes little.
type cache struct {
	size    int64           // of the object
	request func(*download) // starts a download
	// extents are sorted and do not overlap. Dropped ones stay, merged, so that a column's read-ahead does not fetch the
	// beginning of the next column again.
	extents   []*extent
	served    int64 // bytes read
	eager     bool  // true if the window is fully open from the start
	positions int64 // the most positions that were read side by side
	repeated  int64 // bytes that were needed again after they had been dropped
}

// search returns the index of the first extent that ends after position, and whether it contains position.
func (c *cache) search(position int64) (int, bool) {
	i := sort.Search(len(c.extents), func(i int) bool { return c.extents[i].end > position })
	return i, i < len(c.extents) && c.extents[i].start <= position
}

// take returns the download that contains position, for a read of wanted bytes, and counts the bytes that it has for
// that read as served. share is the memory that the cache may use.
func (c *cache) take(position, wanted, share int64) *download {
	i, found := c.search(position)
	if !found || c.extents[i].download == nil {
		i = c.fetchMissing(position, wanted, share)
	}
	e := c.extents[i]
	entered, n := e.served == 0, min(wanted, e.end-position)
	e.served, e.usedAt = e.served+n, c.served
	if entered {
		c.readAhead(e, wanted-n, share)
	}
	c.served += n
	return e.download
}

// fetchMissing requests an extent that contains position, and returns its index.
func (c *cache) fetchMissing(position, wanted, share int64) int {
	start, end := position, position+min(max(wanted, c.requestBytes(share)), blockBytes)
	if position >= c.size-tailBytes {
		start, end = c.size-tailBytes, c.size
	}
	if i, dropped := c.search(position); dropped {
		start, end = position, min(end, c.extents[i].end)
		c.reopen(i, start, end)
	}
	i, _ := c.search(position)
	if i > 0 {
		start = max(start, c.extents[i-1].end)
	}
	c.fetch(i, max(start, 0), end)
	return i
}

// reopen cuts a range out of the dropped extent i. If that happens often, the reader has begun another pass, and all
// dropped extents are forgotten, so that they can be fetched ahead again.
func (c *cache) reopen(i int, start, end int64) {
	parts := []*extent{{start: c.extents[i].start, end: start}, {start: end, end: c.extents[i].end}}
	c.extents = slices.Replace(c.extents, i, i+1, slices.DeleteFunc(parts, func(e *extent) bool {
		return e.size() == 0
	})...)
	if c.repeated += end - start; c.repeated > 4*blockBytes {
		c.extents = slices.DeleteFunc(c.extents, func(e *extent) bool { return e.download == nil })
		c.repeated = 0
	}
}

// fetch requests a range as extent i. It shortens the range to the gap before the next extent, and returns its length.
func (c *cache) fetch(i int, start, end int64) int64 {
	end = min(end, c.size)
	if i < len(c.extents) {
		end = min(end, c.extents[i].start)
	}
	e := &extent{start: start, end: end, download: newDownload(start, end), usedAt: c.served}
	c.extents = slices.Insert(c.extents, i, e)
	c.request(e.download)
	return e.size()
}

// requestBytes returns the size of a request for one position. Two for each position take half of the share.
func (c *cache) requestBytes(share int64) int64 {
	return min(max(min(c.served, share/4)/max(c.positions, 1), minRequestBytes), blockBytes)
}

// readAhead makes the requests for a read that has entered the extent current, and wants more bytes beyond it.
func (c *cache) readAhead(current *extent, more, share int64) {
	var positions, unread int64
	for _, e := range c.extents {
		if e.download != nil && !c.isSpent(e) {
			unread += e.size()
			positions += min(e.served, 1)
		}
	}
	c.positions = max(c.positions, positions)
	window := min(windowBytes, share*3/4)
	distance := window
	if !c.eager {
		columns := c.positions - 2 // without the beginning and the footer
		distance = min(window, max(2*c.served, more, columns*blockBytes))
	}
	for position := current.end; position < min(c.size, current.end+distance); {
		i, found := c.search(position)
		switch {
		case found:
			position = c.extents[i].end
		case unread+blockBytes <= window && distance >= blockBytes:
			unread += c.fetch(i, position, position+blockBytes)
		case position == current.end:
			unread += c.fetch(i, position, position+max(c.requestBytes(share), min(more, blockBytes)))
		default:
			position = c.size
		}
	}
	c.trim(current, share)
}

// isSpent reports whether little or nothing of an extent will still be read. Files have gaps that no reader needs.
func (c *cache) isSpent(e *extent) bool {
	return e.served >= e.size()-e.size()/16 || c.served-e.usedAt > staleBytes
}

// trim drops the extents that have been read, and then those with the fewest unread bytes until the rest fit into
// share. It keeps current, and the object's beginning, which readers inspect more than once.
func (c *cache) trim(current *extent, share int64) {
	var held int64
	var candidates []*extent
	for _, e := range c.extents {
		if e.download != nil {
			held += e.size()
			if e != current && e.start > 0 {
				candidates = append(candidates, e)
			}
		}
	}
	unread := func(e *extent) int64 {
		if c.served-e.usedAt > staleBytes {
			return 0
		}
		return e.size() - e.served
	}
	if held > share {
		slices.SortFunc(candidates, func(a, b *extent) int { return int(unread(a) - unread(b)) })
	}
	for _, e := range candidates {
		if held > share || unread(e) <= 0 {
			held, e.download = held-e.size(), nil
		}
	}
	merged := c.extents[:0]
	for _, e := range c.extents {
		if last := len(merged) - 1; last >= 0 && e.download == nil && merged[last].download == nil &&
			merged[last].end == e.start {
			merged[last].end = e.end
		} else {
			merged = append(merged, e)
		}
	}
	clear(c.extents[len(merged):])
	c.extents = merged
}

// forget removes the extent of a download, so that the next read requests it again.
func (c *cache) forget(failed *download) {
	c.extents = slices.DeleteFunc(c.extents, func(e *extent) bool { return e.download == failed })
}
