package registry

import "slices"

func (s *State) deleteVersion(c Change) (Decision, error) {
	v, err := s.Version(c.Subject, c.Version, c.Permanent || c.Version != Latest)
	switch {
	case err != nil:
		return Decision{}, err
	case v.Deleted && !c.Permanent:
		return Decision{}, Errorf(VersionSoftDeleted, "Version %d of subject '%s' is already soft-deleted: use "+
			"permanent=true to delete it permanently.", v.Number, c.Subject)
	}
	if err := s.checkDeletable(c, []*Version{v}); err != nil {
		return Decision{}, err
	}
	result := Result{Versions: []int32{v.Number}}
	if c.Permanent && !v.Deleted {
		return Decision{}, Errorf(VersionNotSoftDeleted, "Version %d of subject '%s' must be soft-deleted before it is "+
			"deleted permanently.", v.Number, c.Subject)
	}
	if c.Permanent {
		return Decision{s.purge([]*Version{v}), result}, nil
	}
	records := []Record{v.softDeleted().record()}
	if live, _ := s.Versions(c.Subject, false); len(live) == 1 {
		records = append(records, s.dropMode(c.Subject)...)
	}
	return Decision{records, result}, nil
}

func (s *State) deleteSubject(c Change) (Decision, error) {
	versions, err := s.Versions(c.Subject, true)
	if err != nil {
		return Decision{}, err
	}
	if err := s.checkDeletable(c, versions); err != nil {
		return Decision{}, err
	}
	var result Result
	for _, v := range versions {
		if c.Permanent || !v.Deleted {
			result.Versions = append(result.Versions, v.Number)
		}
	}
	switch live := slices.ContainsFunc(versions, isLive); {
	case c.Permanent && live:
		return Decision{}, Errorf(SubjectNotSoftDeleted, "Subject '%s' must be soft-deleted before it is deleted "+
			"permanently.", c.Subject)
	case c.Permanent:
		return Decision{s.purge(versions), result}, nil
	case !live:
		return Decision{}, Errorf(SubjectSoftDeleted, "Subject '%s' is already soft-deleted: use permanent=true to "+
			"delete it permanently.", c.Subject)
	}
	// Use the highest version, even if it is already deleted: compaction replaces the record of an earlier deletion of the
	// subject with this one.
	value := smallValue{Subject: c.Subject, Version: versions[len(versions)-1].Number}
	records := []Record{key{Type: keyDeleteSubject, Subject: c.Subject}.record(value)}
	return Decision{append(records, s.dropMode(c.Subject)...), result}, nil
}

// checkDeletable returns an error if the subject is read-only, or if a remaining schema refers to one of versions. A
// soft-deleted referrer prevents only a permanent deletion: it is still served by id, and its meaning would change if
// the version number that it refers to were reused.
func (s *State) checkDeletable(c Change, versions []*Version) error {
	if err := s.checkWritable(c.Subject); err != nil {
		return err
	}
	for _, v := range versions {
		for _, referrer := range s.Referrers(v) {
			switch {
			case c.Operation == DeleteSubject && referrer.Subject == c.Subject:
			case !referrer.Deleted:
				return Errorf(ReferenceExists, "The schema with id %d has a reference to version %d of subject '%s': delete "+
					"that schema first.", referrer.ID, v.Number, c.Subject)
			case c.Permanent:
				return Errorf(ReferenceExists, "The soft-deleted schema with id %d has a reference to version %d of subject "+
					"'%s': delete that schema permanently first.", referrer.ID, v.Number, c.Subject)
			}
		}
	}
	return nil
}

// purge returns the records that permanently delete versions of one subject. The first is a NOOP record with the
// highest schema id, so that compaction cannot lose that id. The subject's configuration is deleted with its last
// version.
func (s *State) purge(versions []*Version) []Record {
	records := []Record{key{Type: keyNoop}.record(smallValue{HighestID: s.Stats().HighestID})}
	for _, v := range slices.Backward(versions) {
		records = append(records, s.tombstones(v.key())...)
	}
	subject := versions[0].Subject
	all, _ := s.Versions(subject, true)
	if _, err := s.Config(subject); err == nil && len(all) == len(versions) {
		records = append(records, s.tombstones(key{Type: keyConfig, Subject: subject})...)
	}
	return records
}

// dropMode returns the records that remove a subject's own mode.
func (s *State) dropMode(subject string) []Record {
	if _, err := s.Mode(subject); err != nil {
		return nil
	}
	return s.tombstones(key{Type: keyMode, Subject: subject})
}
