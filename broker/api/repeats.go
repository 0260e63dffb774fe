package api

import "slices"

// maxRepeats is how many repeated names of one request the response describes again. Kafka has no limit, so a few bytes
// of a request can copy a whole group each.
const maxRepeats = 1000

// repeats counts the entries of a request that name a resource again.
type repeats[K comparable] struct {
	seen  map[K]bool
	count int
}

// tooMany counts one more entry, and reports whether the response omits it.
func (r *repeats[K]) tooMany(key K) bool {
	if r.seen[key] {
		r.count++
		return r.count > maxRepeats
	}
	if r.seen == nil {
		r.seen = map[K]bool{}
	}
	r.seen[key] = true
	return false
}

// limitRepeats removes the names that the response omits.
func limitRepeats(names []string) []string {
	return slices.DeleteFunc(names, new(repeats[string]).tooMany)
}
