package registry

import (
	"slices"
	"strings"
)

func isDeleted(v *Version) bool { return v.Deleted }
func isLive(v *Version) bool    { return !v.Deleted }

// Stats returns the current counts.
func (s *State) Stats() Stats {
	s.mu.RLock()
	defer s.mu.RUnlock()
	stats := s.stats
	stats.Subjects = len(s.subjects)
	return stats
}

// Subjects returns the subjects that start with prefix, sorted. It includes soft-deleted subjects if deleted is set.
func (s *State) Subjects(prefix string, deleted bool) []string {
	subjects := []string{}
	s.mu.RLock()
	for subject, versions := range s.subjects {
		if strings.HasPrefix(subject, prefix) && (deleted || slices.ContainsFunc(versions, isLive)) {
			subjects = append(subjects, subject)
		}
	}
	s.mu.RUnlock()
	slices.Sort(subjects)
	return subjects
}

// Versions returns the versions of a subject, oldest first, or an error if there are none. It includes soft-deleted
// versions if deleted is set.
func (s *State) Versions(subject string, deleted bool) ([]*Version, error) {
	versions := lookUp(s, s.subjects, subject)
	if !deleted {
		versions = slices.DeleteFunc(versions, isDeleted)
	}
	if len(versions) == 0 {
		return nil, noSubject(subject)
	}
	return versions, nil
}

// Version returns the version of a subject with the given number, which may be Latest. It ignores soft-deleted versions
// unless deleted is set.
func (s *State) Version(subject string, number int32, deleted bool) (*Version, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	versions := s.subjects[subject]
	if i, found := search(versions, number); found && (deleted || !versions[i].Deleted) {
		return versions[i], nil
	}
	for _, v := range slices.Backward(versions) {
		switch {
		case v.Deleted && !deleted:
		case number == Latest:
			return v, nil
		default:
			return nil, Errorf(VersionNotFound, "Version %d not found.", number)
		}
	}
	return nil, noSubject(subject)
}

// ByID returns the versions with the given schema id in the default context, including soft-deleted ones.
func (s *State) ByID(id int32) []*Version { return inContext(lookUp(s, s.byID, id), "") }

// ByGUID returns the versions whose primary GUID is guid or, if there are none, those that have it as an alternative
// (see Version.GUIDs). It includes soft-deleted versions.
func (s *State) ByGUID(guid string) []*Version {
	guid = strings.ToLower(guid)
	all := lookUp(s, s.byGUID, guid)
	if own := filter(all, func(v *Version) bool { return v.guid == guid }); len(own) > 0 {
		return own
	}
	return all
}

// Referrers returns the versions that refer directly to a version, including soft-deleted ones.
func (s *State) Referrers(v *Version) []*Version { return lookUp(s, s.referrers, v.key()) }

// identical returns the versions of all subjects that have exactly this schema.
func (s *State) identical(schema *Schema) []*Version {
	return slices.DeleteFunc(lookUp(s, s.byDigest, schema.digest()), func(v *Version) bool { return !v.equal(schema) })
}

func lookUp[K comparable](s *State, in map[K][]*Version, k K) []*Version {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Clone(in[k])
}
