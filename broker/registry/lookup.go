package registry

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// Lookup is a query for the schema that a serialized record refers to. An id alone can be ambiguous, because each
// registry context has its own ids and a record does not name its context.
type Lookup struct {
	ID   int32
	GUID string // used instead of ID if it is set
	// Subject is a deserializer's hint: a subject name, a context, or both. The schema need not be registered under that
	// subject.
	Subject string
	// Topic is the record's topic, if known. If it is set, equally good matches in several contexts count as ambiguous
	// unless their schemas are equivalent.
	Topic string
}

// String returns the id or the GUID.
func (l Lookup) String() string { return cmp.Or(l.GUID, strconv.Itoa(int(l.ID))) }

// Match is the result of a Lookup.
type Match struct {
	Versions []*Version // equivalent versions from a single context, including soft-deleted ones
	// Final is false if a _schemas record that has not been applied yet could provide a better match.
	Final bool
	// Provisional is true if even a Final match could change once a link has copied further contexts from its source.
	Provisional bool
}

// Resolve returns the versions that best match a lookup, or an empty Match if there are none. It fails with AmbiguousID
// if the id could stand for different schemas.
func (s *State) Resolve(l Lookup) (Match, error) {
	all := lookUp(s, s.byID, l.ID)
	if l.GUID != "" {
		all = s.ByGUID(l.GUID)
	}
	best, final := s.narrow(l, sortedByContext(all))
	if len(best) == 0 {
		return Match{}, nil
	}
	first := best[0]
	differs := func(v *Version) bool { return !s.sameMeaning(first, v) }
	if i := slices.IndexFunc(best, differs); i >= 0 && best[i].context != first.context {
		return Match{}, Errorf(AmbiguousID, "The id %s stands for different schemas in several contexts: append "+
			"/contexts/NAME to the registry's URL.", l)
	} else if i >= 0 && l.GUID == "" { // a GUID does not cover the type, so an Avro and a JSON schema can share one
		return Match{}, Errorf(AmbiguousID, "The id %s stands for different schemas in several subjects: add the "+
			"parameter subject, or permanently delete the wrong version.", l)
	}
	if !final && l.Topic != "" && len(s.contextsOf(l.Topic)) == 0 && s.mayBeDeleted(l.ID, all) {
		return Match{}, Errorf(AmbiguousID, "The topic has no subject, and the id %s may stand for a deleted schema of "+
			"another context: append /contexts/NAME to the registry's URL, or register the topic's schema.", l)
	}
	if err := s.checkPurges(l, first, all); err != nil {
		return Match{}, err
	}
	if err := s.checkOverwrites(l, best, all); err != nil {
		return Match{}, err
	}
	return Match{slices.DeleteFunc(inContext(all, first.context), differs), final, s.provisional(l, first)}, nil
}

// checkPurges fails with AmbiguousID if a topic's record may have been written with a permanently deleted schema of
// another context than best's. holders are the versions with the id in all contexts.
func (s *State) checkPurges(l Lookup, best *Version, holders []*Version) error {
	if _, name := subjectname.Split(l.Subject); l.Topic == "" || l.GUID != "" || name != l.Subject {
		return nil
	}
	for _, context := range s.purgedFor(l, best) {
		if !slices.ContainsFunc(inContext(holders, context), func(v *Version) bool { return s.sameMeaning(best, v) }) {
			return Errorf(AmbiguousID, "The id %s may stand for a permanently deleted schema of another context: append "+
				"/contexts/NAME to the registry's URL.", l)
		}
	}
	return nil
}

// provisional reports whether a context that a link has yet to copy could hold a better match than best. It is false
// for a lookup by GUID, with an explicit context, or with neither subject nor topic. It is also false if best belongs
// to the lookup's subject or topic, unless a topic is given and there are several contexts. The common lookup therefore
// does not depend on a link's source.
func (s *State) provisional(l Lookup, best *Version) bool {
	if _, name := subjectname.Split(l.Subject); l.GUID != "" || name != l.Subject || name+l.Topic == "" {
		return false
	}
	return !l.owns(best) || l.Topic != "" && len(s.Contexts()) > 1
}

// owns reports whether v is registered under the lookup's subject or a subject of its topic, in any context.
func (l Lookup) owns(v *Version) bool {
	_, name := subjectname.Split(l.Subject)
	return v.Subject[len(v.context):] == name || l.Topic != "" && subjectname.Topic(v.Subject) == l.Topic
}

// narrow returns the versions in all that best match a lookup, and the value for Match.Final. all must be sorted by
// context.
func (s *State) narrow(l Lookup, all []*Version) (best []*Version, final bool) {
	context, name := subjectname.Split(l.Subject)
	named := name != l.Subject
	if within := inContext(all, context); (named || name+l.Topic == "") && (l.GUID == "" || len(within) > 0) {
		all, final = within, true
	}
	own := filter(all, l.owns)
	switch {
	case len(own) > 0 && l.Topic != "":
		return own, true
	case len(own) > 0:
		return inContext(own, own[0].context), true
	case final || len(all) == 0 || len(s.Contexts()) == 1 || l.GUID != "" && l.Topic != "":
		return all, true
	case l.GUID != "":
		return inContext(all, all[0].context), true
	case l.Topic == "":
		return inContext(all, ""), false
	}
	return preferContexts(all, s.contextsOf(l.Topic)), false
}

// preferContexts returns the versions in all that belong to one of contexts. It returns all unfiltered if contexts is
// empty, or if those versions are all under subjects named after topics while another context has one under a subject
// that any topic may use.
func preferContexts(all []*Version, contexts []string) []*Version {
	within := filter(all, func(v *Version) bool { return slices.Contains(contexts, v.context) })
	general := func(v *Version) bool { return subjectname.Topic(v.Subject) == "" }
	foreign := len(within) > 0 && !slices.ContainsFunc(within, general)
	if len(contexts) == 0 || foreign && slices.ContainsFunc(all, general) {
		return all
	}
	return within
}

// sortedByContext sorts versions in place, and returns them.
func sortedByContext(versions []*Version) []*Version {
	slices.SortStableFunc(versions, func(a, b *Version) int { return cmp.Compare(a.context, b.context) })
	return versions
}

func filter(versions []*Version, keep func(*Version) bool) (kept []*Version) {
	for _, v := range versions {
		if keep(v) {
			kept = append(kept, v)
		}
	}
	return kept
}

func inContext(versions []*Version, context string) []*Version {
	return filter(versions, func(v *Version) bool { return v.context == context })
}

// sameMeaning reports whether two versions differ at most in their text formatting, metadata and rules.
func (s *State) sameMeaning(a, b *Version) bool {
	if a.Type != b.Type {
		return false
	}
	if a.Text != b.Text {
		if x, y := s.printedOf(a), s.printedOf(b); x == nil || y == nil || x.normalized != y.normalized {
			return false
		}
	}
	if a.context == b.context && slices.Equal(a.References, b.References) {
		return true
	}
	x, errA := s.resolve(nil, sortedReferences(a.targets()), map[string]bool{})
	y, errB := s.resolve(nil, sortedReferences(b.targets()), map[string]bool{})
	return errA == nil && errB == nil && slices.Equal(x, y)
}
