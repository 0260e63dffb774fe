package api

import "slices"

// maxDescriptions is how often one response describes the same resource. Kafka has no limit, so a few bytes of a
// request can copy a whole group each. Two keeps Kafka's response for a name that is repeated by accident.
const maxDescriptions = 2

// repeats counts how often a request has named each resource.
type repeats[K comparable] map[K]int

// tooMany counts one more entry, and reports whether the response omits it.
func (r repeats[K]) tooMany(key K) bool {
	r[key]++
	return r[key] > maxDescriptions
}

// limitRepeats removes the names that the response omits.
func limitRepeats(names []string) []string {
	return slices.DeleteFunc(names, repeats[string]{}.tooMany)
}
