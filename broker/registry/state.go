package registry

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// State is the result of applying the records of _schemas in order. It is safe for concurrent use. Its lock is not held
// while a schema is parsed or checked for compatibility, because both can be slow.
type State struct {
	largeParses chan struct{} // semaphore for parses of large schemas

	mu        sync.RWMutex          // guards the fields below
	subjects  map[string][]*Version // each subject's versions, ordered by number
	byID      index[int32]
	byGUID    index[string]
	byDigest  index[digest]
	referrers index[key]
	configs   map[string]Config
	modes     map[string]string
	spellings map[key][]string  // encodings of a key in the log that differ from key.bytes
	contexts  map[string]int    // the number of versions in each context except the default
	reached   map[idRange]int32 // the highest schema id ever applied in each range, including deleted ones
	purged    map[string]purges // by context
	drafts    map[*Draft]bool   // the drafts of registrations that are not closed yet
	sequence  sequence
	stats     Stats
	bytes     int64 // estimated memory of the versions, configurations and modes

	overwritten overwrites
}

// Stats holds the registry's counts for health checks and metrics. They include soft-deleted subjects and versions.
type Stats struct {
	Subjects, Versions int
	Skipped            int // invalid records, and those of unknown types
	// The highest schema id ever used in the default context, including permanently deleted and skipped schemas.
	HighestID int32
}

// index maps a key to its versions, in the order in which they were applied.
type index[K comparable] map[K][]*Version

func (x index[K]) add(k K, v *Version) { x[k] = append(x[k], v) }

func (x index[K]) remove(k K, v *Version) {
	if i := slices.Index(x[k], v); i >= 0 {
		x[k] = slices.Delete(x[k], i, i+1)
	}
	if len(x[k]) == 0 {
		delete(x, k)
	}
}

// NewState returns the state of an empty topic.
func NewState() *State {
	return &State{
		subjects: map[string][]*Version{}, byID: index[int32]{}, byGUID: index[string]{}, byDigest: index[digest]{},
		referrers: index[key]{}, configs: map[string]Config{}, modes: map[string]string{}, spellings: map[key][]string{},
		largeParses: make(chan struct{}, maxLargeParses), contexts: map[string]int{}, drafts: map[*Draft]bool{},
		reached: map[idRange]int32{}, purged: map[string]purges{},
		overwritten: overwrites{index[key]{}, index[int32]{}, map[key][]overwrite{}},
	}
}

// Apply is like ApplyAt, for a record whose offset is unknown.
func (s *State) Apply(record Record) { s.ApplyAt(-1, record) }

// ApplyAt applies the next record of the log. It keeps no reference to the record's bytes.
func (s *State) ApplyAt(offset int64, record Record) {
	k, seq, err := decodeKey(record.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.invalidateDrafts(k)
	s.bytes -= s.settingBytes(k)
	defer func() { s.bytes += s.settingBytes(k) }()
	switch {
	case err == nil && len(record.Value) == 0: // Karapace writes empty values as tombstones
		s.applyTombstone(k)
	case err == nil && seq != nil && !s.sequence.accepts(*seq, offset):
	case err == nil && seq != nil && k.Type == keyDeleteSubject: // Redpanda ignores the version in the value
		s.applySmall(k, smallValue{Version: math.MaxInt32})
	case err != nil || !s.apply(k, record.Value):
		s.stats.Skipped++
		return
	}
	if k.Type != keyNoop && !bytes.Equal(record.Key, k.bytes()) && !slices.Contains(s.spellings[k], string(record.Key)) {
		s.spellings[k] = append(s.spellings[k], string(record.Key))
	}
}

// apply applies a record that is not a tombstone. It returns false if the record is invalid or of an unknown type.
func (s *State) apply(k key, data []byte) bool {
	switch k.Type {
	case keySchema:
		version := decodeVersion(k, data)
		if version != nil {
			s.put(version)
		} else if skipped := new(struct{ ID int32 }); json.Unmarshal(data, skipped) == nil &&
			CheckContext(k.Subject) == nil {
			// Never reuse the id of a skipped schema: produced records may refer to it.
			s.stats.HighestID = max(s.stats.HighestID, skipped.ID)
		}
		return version != nil
	case keyConfig:
		var config Config
		if json.Unmarshal(data, &config) != nil {
			return false
		}
		s.configs[k.Subject] = config
		return true
	}
	var value smallValue
	return json.Unmarshal(data, &value) == nil && s.applySmall(k, value)
}

func (s *State) applyTombstone(k key) {
	switch k.Type {
	case keySchema:
		s.remove(k.Subject, k.Version)
	case keyConfig:
		delete(s.configs, k.Subject)
	case keyMode:
		delete(s.modes, k.Subject)
	}
}

func (s *State) applySmall(k key, value smallValue) bool {
	switch k.Type {
	case keyContext: // ignored: a context exists as long as it has schemas
	case keyNoop:
		s.stats.HighestID = max(s.stats.HighestID, value.HighestID)
	case keyMode:
		s.modes[k.Subject] = value.Mode
	case keyDeleteSubject:
		for _, v := range s.subjects[k.Subject] {
			if v.Number <= value.Version && !v.Deleted {
				s.put(v.softDeleted())
			}
		}
	case keyClearSubject:
		s.clear(k.Subject)
		if context, name := subjectname.Split(k.Subject); name == "" {
			for subject, versions := range s.subjects {
				if context == "" || versions[0].context == context {
					s.clear(subject)
				}
			}
		}
	default:
		return false
	}
	return true
}

// clear removes the soft-deleted versions of a subject.
func (s *State) clear(subject string) {
	for _, v := range slices.Backward(s.subjects[subject]) {
		if v.Deleted {
			s.remove(subject, v.Number)
		}
	}
}

func search(versions []*Version, number int32) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v *Version, n int32) int { return cmp.Compare(v.Number, n) })
}

func (s *State) put(v *Version) {
	if same := s.twin(v); same != nil {
		v.Schema = same.Schema // keep one copy of the text
	}
	sum := v.digest()
	if v.guid == "" {
		v.guid = sum.guid()
	}
	versions := s.subjects[v.Subject]
	if i, found := search(versions, v.Number); found {
		s.noteOverwrite(versions[i], v)
		s.unindex(versions[i])
		versions[i] = v
	} else {
		s.subjects[v.Subject] = slices.Insert(versions, i, v)
	}
	s.bytes += s.versionBytes(v)
	s.byID.add(v.ID, v)
	for _, guid := range v.guids(sum) {
		s.byGUID.add(guid, v)
	}
	s.count(v, 1)
	ids := rangeOf(v.context, v.ID)
	s.reached[ids] = max(s.reached[ids], v.ID)
	s.byDigest.add(sum, v)
	for _, ref := range v.targets() {
		s.referrers.add(key{keySchema, ref.Subject, ref.Version}, v)
	}
	if v.context == "" {
		s.stats.HighestID = max(s.stats.HighestID, v.ID)
	}
}

func (s *State) remove(subject string, number int32) {
	versions := s.subjects[subject]
	i, found := search(versions, number)
	if !found {
		s.notePurge(subject, unknownID)
		return
	}
	s.notePurge(subject, versions[i].ID)
	s.forgetOverwrites(versions[i].key())
	s.unindex(versions[i])
	s.subjects[subject] = slices.Delete(versions, i, i+1)
	if len(versions) == 1 {
		delete(s.subjects, subject)
	}
}

func (s *State) unindex(v *Version) {
	s.byID.remove(v.ID, v)
	s.bytes -= s.versionBytes(v)
	for _, guid := range v.GUIDs() {
		s.byGUID.remove(guid, v)
	}
	s.byDigest.remove(v.digest(), v)
	for _, ref := range v.targets() {
		s.referrers.remove(key{keySchema, ref.Subject, ref.Version}, v)
	}
	s.count(v, -1)
}

func (s *State) count(v *Version, change int) {
	s.stats.Versions += change
	if s.contexts[v.context] += change; v.context == "" || s.contexts[v.context] == 0 {
		delete(s.contexts, v.context)
	}
}

// tombstones returns a tombstone for the standard encoding of k, and for each other encoding seen in the log.
// Compaction compares key bytes, so a value under another encoding would otherwise outlive the tombstone and reappear.
func (s *State) tombstones(k key) []Record {
	s.mu.RLock()
	defer s.mu.RUnlock()
	records := []Record{{Key: k.bytes()}}
	for _, spelling := range s.spellings[k] {
		records = append(records, Record{Key: []byte(spelling)})
	}
	return records
}
