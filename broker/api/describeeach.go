package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
)

// describeEach calls describe for each named group, or reject if the caller is not authorized or the response is full.
// It skips names that are repeated too often. It returns the names to include in the response, and a promise of the
// result for each.
func (h *Handlers) describeEach(c caller, names []string, describe func(group string) *promise,
	reject func(error) kmsg.Response,
) (described []string, promised []*promise) {
	results := h.newGroupResults()
	for _, name := range names {
		if results.tooMany(name) {
			continue
		}
		described, name = append(described, name), h.groupNamed(name)
		denied := c.need(access.Describe, acl.Group(name))
		full := results.full() // also accounts for the previous result
		if err := cmp.Or(denied, full); err != nil {
			results.add(kept(reject(err)))
		} else {
			results.add(describe(name))
		}
	}
	return described, results.promised
}

// visibleTopics returns a copy of names without the topics that the caller may not describe.
func (c caller) visibleTopics(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !c.SeesTopic(name) })
}
