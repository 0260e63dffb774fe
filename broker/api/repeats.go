package api

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

// The limits on the number and size of response entries for names that a request repeats. Kafka has no limit, so a few
// request bytes can add a whole group's description to the response.
const maxRepeats, maxRepeatedBytes = 1000, 1 << 20

// repeats limits the number and size of the duplicate response entries that result when a request names a resource more
// than once.
type repeats[K comparable] struct {
	seen  map[K]bool
	again bool // the latest entry is a repetition
	count int
	bytes int64
}

// tooMany records an occurrence of key, and reports whether it is a duplicate that exceeds the limits and must be
// omitted from the response.
func (r *repeats[K]) tooMany(key K) bool {
	if r.again = r.seen[key]; r.again {
		r.count++
		return r.count > maxRepeats || r.bytes > maxRepeatedBytes
	}
	if r.seen == nil {
		r.seen = map[K]bool{}
	}
	r.seen[key] = true
	return false
}

// described counts the size of the entry that tooMany has just allowed against maxRepeatedBytes, if that entry is a
// duplicate.
func (r *repeats[K]) described(entry any) {
	if r.again {
		r.assume(memory.SizeOf(entry))
	}
}

// assume is like described, with an estimated size for an entry that is not built yet.
func (r *repeats[K]) assume(bytes int64) {
	if r.again {
		r.bytes, r.again = r.bytes+bytes, false
	}
}

// errResponseFull is the retriable error for the groups that do not fit within a response's size limit.
var errResponseFull = fmt.Errorf("the response has reached its size limit; ask for this group again: %w",
	kafka.CoordinatorLoadInProgress)

// groupResults collects the coordinator's results for the groups of one request, within the limits of a response.
type groupResults struct {
	repeats[string]
	promised []*promise
	room     int64
}

func (h *Handlers) newGroupResults() *groupResults {
	return &groupResults{room: h.options.Memory.MaxRequest() / 8}
}

// full subtracts the size of the most recently added result from g.room, and returns errResponseFull if no space
// remains. Call it once before adding each group. The last result is never measured, which keeps single-group requests
// cheap.
func (g *groupResults) full() error {
	const unknownBytes = 64 << 10 // assumed size of a result that waits for a commit
	if len(g.promised) > 0 && g.room > 0 {
		select {
		case <-g.promised[len(g.promised)-1].Done():
			g.room -= memory.SizeOf(g.promised[len(g.promised)-1].Value())
		default:
			g.room -= unknownBytes
		}
	}
	if g.room <= 0 {
		return errResponseFull
	}
	return nil
}

func (g *groupResults) add(response *promise) {
	g.promised = append(g.promised, response)
	select {
	case <-response.Done():
		g.described(response.Value())
	default:
		g.assume(maxRepeatedBytes / 2)
	}
}
