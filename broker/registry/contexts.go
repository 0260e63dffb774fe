package registry

import (
	"maps"
	"math"
	"slices"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// globalContext is the prefix of the special context whose configuration provides the defaults for all contexts.
const globalContext = ":.__GLOBAL:"

// CheckContext returns an error if subject is outside the default context, the only one that accepts writes.
func CheckContext(subject string) error {
	if context, _ := subjectname.Split(subject); context != "" {
		return Errorf(InvalidSubject, "The context '%s' is read-only: write to the default context '.'.",
			subjectname.ContextName(context))
	}
	return nil
}

// Contexts returns the sorted prefixes of the contexts that have schemas, starting with "" for the default.
func (s *State) Contexts() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return append([]string{""}, slices.Sorted(maps.Keys(s.contexts))...)
}

// Locate qualifies a subject with the first context that has the given version of it. If there is none, it returns the
// subject unchanged. Soft-deleted versions count if deleted is set.
func (s *State) Locate(subject string, number int32, deleted bool) string {
	for _, context := range s.Contexts() {
		if _, err := s.Version(context+subject, number, deleted); err == nil {
			return context + subject
		}
	}
	return subject
}

// nextID returns the id for a new schema. It skips the ids that other contexts use, because records with such an id
// would become ambiguous.
func (s *State) nextID(lastID int64) int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	id := max(lastID, int64(s.stats.HighestID)) + 1
	for id <= math.MaxInt32 && len(s.byID[int32(id)]) > 0 {
		id++
	}
	return id
}

// idRange identifies a block of 100,000 schema ids in one context. Ids are assigned in order within a block. Confluent
// Cloud starts at 100001, and other registries at 1.
type idRange struct {
	context string
	block   int32
}

func rangeOf(context string, id int32) idRange { return idRange{context, id / 100_000} }

// mayBeDeleted reports whether a schema with the given id may have been permanently deleted from some context. That is
// the case if the context has used this or a higher id in the same idRange, but none of its versions has the id now.
// holders are the versions with that id in all contexts.
func (s *State) mayBeDeleted(id int32, holders []*Version) bool {
	contexts := s.Contexts()
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(contexts, func(context string) bool {
		return s.reached[rangeOf(context, id)] >= id && len(inContext(holders, context)) == 0
	})
}

// purge describes a permanently deleted version.
type purge struct {
	topic string // "" if the subject is not named after a topic
	id    int32  // or unknownID
}

// unknownID is the id of a deleted version of which compaction has left only the tombstone.
const unknownID = -1

// purges holds the permanently deleted versions of one context.
type purges struct {
	versions map[purge]bool
	ids      map[int32]bool
}

// notePurge records that a version of subject was deleted permanently. The caller must hold mu.
func (s *State) notePurge(subject string, id int32) {
	context, _ := subjectname.Split(subject)
	if _, found := s.purged[context]; !found {
		s.purged[context] = purges{map[purge]bool{}, map[int32]bool{}}
	}
	s.purged[context].versions[purge{subjectname.Topic(subject), id}] = true
	s.purged[context].ids[id] = true
}

// purgedFor returns the contexts with a permanently deleted version that could have matched a topic's lookup at least
// as well as best does. A version with an unknown id does not count against the topic's own subject: it would block all
// of the topic's ids.
func (s *State) purgedFor(l Lookup, best *Version) (contexts []string) {
	borrowed := !l.owns(best)
	anySubject := borrowed && len(s.contextsOf(l.Topic)) == 0
	s.mu.RLock()
	defer s.mu.RUnlock()
	for context, p := range s.purged {
		matches := func(id int32) bool {
			return p.versions[purge{l.Topic, id}] || borrowed && p.versions[purge{"", id}] || anySubject && p.ids[id]
		}
		if context != best.context && (matches(l.ID) || borrowed && matches(unknownID)) {
			contexts = append(contexts, context)
		}
	}
	return contexts
}

// contextsOf returns the contexts that have a subject for a topic's keys or values.
func (s *State) contextsOf(topic string) []string {
	return slices.DeleteFunc(s.Contexts(), func(context string) bool {
		return len(lookUp(s, s.subjects, context+topic+"-key"))+len(lookUp(s, s.subjects, context+topic+"-value")) == 0
	})
}

// usedElsewhere reports whether v's id also stands for a different schema in some context, under a subject for the same
// topic as the given subject.
func (s *State) usedElsewhere(v *Version, subject string) bool {
	return slices.ContainsFunc(lookUp(s, s.byID, v.ID), func(other *Version) bool {
		return subjectname.Topic(other.Subject) == subjectname.Topic(subject) && !s.sameMeaning(v, other)
	})
}

// Context returns the prefix of the schema's context, or "" for the default.
func (s *Schema) Context() string { return s.context }

// targets returns the references with their subjects qualified by the schema's context.
func (s *Schema) targets() []Reference {
	targets := slices.Clone(s.References)
	for i := range targets {
		targets[i].Subject = subjectname.Resolve(s.context, targets[i].Subject)
	}
	return targets
}
