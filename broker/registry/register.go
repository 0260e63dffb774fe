package registry

import (
	"encoding/hex"
	"math"
	"slices"
	"strings"
)

// Registered reports whether the subject already has the schema that change registers, so that no write is needed. If
// so, it also returns the result of the registration.
func (s *State) Registered(change Change) (Result, bool) {
	live, err := s.Versions(change.Subject, false)
	if err != nil {
		return Result{}, false
	}
	c, err := s.prepare(change.Subject, change.Schema, change.Normalize, true)
	if err != nil {
		return Result{}, false
	}
	if v := s.existing(change, c, live); v != nil {
		return v.result(), true
	}
	return Result{}, false
}

func (v *Version) result() Result {
	return Result{ID: v.ID, GUID: v.guid, Schema: v.Schema, Versions: []int32{v.Number}}
}

// existing returns the version in live that already satisfies a registration, or nil. If it returns nil and the change
// is not an import, it has also added the inherited metadata and rules to c.
func (s *State) existing(change Change, c *candidate, live []*Version) *Version {
	eligible := slices.DeleteFunc(slices.Clone(live), func(v *Version) bool {
		return change.ID > 0 && v.ID != change.ID || change.Version > 0 && v.Number != change.Version
	})
	if v := s.find(eligible, c); v != nil || change.ID > 0 { // an import is stored as it is
		return v
	}
	c.inherit(s.EffectiveConfig(change.Subject), live)
	return s.find(eligible, c)
}

// inherit copies the candidate's missing metadata or rule set from the last of versions, and then merges in the
// defaults and overrides of config.
func (c *candidate) inherit(config Config, versions []*Version) {
	if len(versions) > 0 && c.Metadata == nil {
		c.Metadata = versions[len(versions)-1].Metadata
	}
	if len(versions) > 0 && c.RuleSet == nil {
		c.RuleSet = versions[len(versions)-1].RuleSet
	}
	if config.ruleBytes() == 0 { // the configuration has no metadata or rules to add
		return
	}
	c.Metadata = merge(config.DefaultMetadata, c.Metadata, config.OverrideMetadata)
	c.RuleSet = merge(config.DefaultRuleSet, c.RuleSet, config.OverrideRuleSet)
}

// examine parses and checks a registration. It returns either the candidate to store, or the existing version that
// already has the schema.
func (s *State) examine(change Change) (*candidate, *Version, error) {
	live, _ := s.Versions(change.Subject, false)
	own, imports := &change.Schema, change.ID > 0
	if own.Text == "" && len(live) > 0 && own.ruleBytes() <= maxRuleBytes && merge(own.Metadata, own.RuleSet) != nil {
		latest := live[len(live)-1] // only metadata or rules change
		own.Type, own.Text, own.References = latest.Type, latest.Text, latest.References
	}
	c, err := s.prepare(change.Subject, *own, change.Normalize, imports)
	if err != nil {
		return nil, nil, err
	}
	if v := s.existing(change, c, live); v != nil {
		return nil, v, nil
	}
	if err := c.checkInherited(own); err != nil {
		return nil, nil, err
	}
	if err := s.checkRegistration(change.Subject, imports, c, live); err != nil {
		return nil, nil, err
	}
	all, _ := s.Versions(change.Subject, true)
	_, _ = s.identify(change, c, all, 0) // caches the hashes that register compares, so that it parses nothing
	c.parsed = nil                       // drop the parsed schema, whose memory reservation ends here
	return c, nil, nil
}

// register assigns a schema id and a version number to a candidate from examine, and returns the records that store it.
func (s *State) register(change Change, c *candidate, lastID int64) (Decision, error) {
	all, _ := s.Versions(change.Subject, true)
	v, err := s.identify(change, c, all, lastID)
	if err != nil {
		return Decision{}, err
	}
	if v.Number, err = nextNumber(change, all); err != nil {
		return Decision{}, err
	}
	records := []Record{v.record()}
	for _, old := range all {
		if old.Deleted && old.ID == v.ID && old.Number < v.Number && len(s.Referrers(old)) == 0 {
			records = append(records, s.tombstones(old.key())...) // the new version replaces the soft-deleted one
		}
	}
	return Decision{records, v.result()}, nil
}

func (s *State) checkRegistration(subject string, imports bool, c *candidate, live []*Version) error {
	if subject == "" || subject == "__GLOBAL" || subject == "__EMPTY" {
		return Errorf(InvalidSubject, "The subject %q is reserved: use another name.", subject)
	}
	if err := s.checkWritable(subject); err != nil {
		return err
	}
	switch importing := s.EffectiveMode(subject) == Import; {
	case imports && !importing:
		return Errorf(NotPermitted, "Subject %s is not in import mode: omit the id, or set the mode IMPORT.", subject)
	case importing && !imports:
		return Errorf(NotPermitted, "Subject %s is in import mode: specify an id, or set the mode READWRITE.", subject)
	case imports:
		return nil
	}
	config := s.EffectiveConfig(subject)
	if reasons := s.conflicts(c, config, live); len(reasons) > 0 {
		return Errorf(Incompatible, "The schema is incompatible with an earlier schema of subject %q at level %s: %s",
			subject, config.Level, strings.Join(reasons, "; "))
	}
	return nil
}

// identify returns a new Version for c, with its id and GUID but no version number. The id is the requested one, if
// any. Otherwise it reuses the id of an equal schema under any subject, unless that id is ambiguous, or takes the next
// free id. own is the subject's existing versions.
func (s *State) identify(change Change, c *candidate, own []*Version, lastID int64) (*Version, error) {
	id, known := int64(change.ID), s.ByID(change.ID)
	if change.ID <= 0 {
		id, known = s.nextID(lastID), append(s.identical(&c.Schema), own...)
	}
	switch same := s.find(known, c); {
	case same != nil && (change.ID > 0 || !s.hasOtherSchema(same.ID, c) && !s.usedElsewhere(same, change.Subject)):
		return &Version{Schema: same.Schema, Subject: change.Subject, ID: same.ID, guid: same.guid}, nil
	case change.ID > 0 && len(known) > 0:
		return nil, Errorf(NotPermitted, "The id %d belongs to another schema, which cannot be overwritten.", id)
	case id > math.MaxInt32:
		return nil, Errorf(NotPermitted, "The highest possible id is taken: specify an unused one in the mode IMPORT.")
	}
	guid, err := s.guidOf(change, c)
	return &Version{Schema: c.Schema, Subject: change.Subject, ID: int32(id), guid: guid}, err
}

// hasOtherSchema reports whether id also stands for a schema other than c in the default context, or did so before a
// version was overwritten. Records written by another registry can cause that.
func (s *State) hasOtherSchema(id int32, c *candidate) bool {
	all := append(s.ByID(id), inContext(lookUp(s, s.overwritten.byID, id), "")...)
	return slices.ContainsFunc(all, func(v *Version) bool { return !s.sameDefinition(v, c) || s.importsChanged(v) })
}

// guidOf returns the GUID for a new id. An import keeps the requested GUID, which existing record headers contain. The
// original registry may have computed it from differently formatted text.
func (s *State) guidOf(change Change, c *candidate) (string, error) {
	if change.ID <= 0 || change.GUID == "" {
		guid := c.confluentGUID()
		if slices.ContainsFunc(s.ByGUID(guid), func(v *Version) bool { return !v.sameRules(&c.Schema) }) {
			guid = c.digest().guid() // Confluent's GUID collides, because it does not cover all metadata
		}
		return guid, nil
	}
	sum, err := hex.DecodeString(strings.ReplaceAll(change.GUID, "-", ""))
	if err != nil || len(sum) != len(digest{}) {
		return "", Errorf(InvalidSchema, "The GUID %.40q is invalid: use a UUID, or omit it.", change.GUID)
	}
	guid := digest(sum).guid()
	if known := s.ByGUID(guid); len(known) > 0 && s.find(known, c) == nil {
		return "", Errorf(NotPermitted, "The GUID %s belongs to another schema, which cannot be overwritten.", guid)
	}
	return guid, nil
}

// nextNumber returns the number of a new version. An import may choose the number, unless a version with a different id
// already has it.
func nextNumber(change Change, versions []*Version) (int32, error) {
	var last int32
	if len(versions) > 0 {
		last = versions[len(versions)-1].Number
	}
	switch i, taken := search(versions, change.Version); {
	case change.ID > 0 && taken && versions[i].ID != change.ID:
		return 0, Errorf(NotPermitted, "Version %d of subject %s has another schema: delete it permanently first.",
			change.Version, change.Subject)
	case change.ID > 0 && change.Version > 0:
		return change.Version, nil
	case last == math.MaxInt32:
		return 0, Errorf(InvalidVersion, "Subject %s has the highest possible version: use another one.", change.Subject)
	case change.Version > 0 && change.Version != last+1:
		return 0, Errorf(InvalidSchema, "The next version of subject %s is %d, not %d.", change.Subject, last+1,
			change.Version)
	}
	return last + 1, nil
}
