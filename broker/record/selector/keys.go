package selector

import (
	"bytes"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

// otherKey is the exact key in an encoding that the user has not chosen.
type otherKey struct {
	encoding records.KeyEncoding
	stored   []byte
}

// prepareKey sets the other spellings of the exact key.
func (s *Selector) prepareKey() {
	key, chosen := s.criteria.ExactKey, s.criteria.KeyEncoding
	if key == nil || !chosen.IsText() && !chosen.IsNumber() {
		return
	}
	for _, encoding := range []records.KeyEncoding{
		records.KeyText, records.KeyShort, records.KeyInt, records.KeyLong, records.KeyFloat, records.KeyDouble,
	} {
		if stored, err := encoding.Parse(chosen.Append(nil, key)); err == nil && !bytes.Equal(stored, key) {
			s.others = append(s.others, otherKey{encoding, stored})
		}
	}
	if compact := new(bytes.Buffer); json.Compact(compact, key) == nil {
		s.jsonKey = compact.Bytes()
	}
}

func (s *Selector) matchKey(record *kgo.Record) (matches bool, err error) {
	c := &s.criteria
	for _, other := range s.others {
		if bytes.Equal(record.Key, other.stored) {
			topic := s.topicOf(record)
			s.options.Notes.add(topic, "encoding", "topic %s has this key in another encoding, which does not match: use "+
				"the key encoding %s", topic, other.encoding)
		}
	}
	if !c.KeyEncoding.IsText() {
		return c.IsKey(record.Key) && c.MatchesKey(s.View(record).Key), nil
	}
	matches, err = s.matchPart(record, "key", record.Key, schema.KeyHeader, c.DecodesKeys(), func(key []byte) bool {
		decodesToIt := s.jsonKey != nil && bytes.Equal(key, s.jsonKey) && !bytes.Equal(key, record.Key)
		return (c.IsKey(key) || decodesToIt) && c.MatchesKey(key)
	})
	if !matches && c.ExactKey == nil {
		s.noteBinaryKey(record)
	}
	return matches, err
}

// noteBinaryKey is called for a key that did not match as text. It adds a note if the key looks like a binary number.
func (s *Selector) noteBinaryKey(record *kgo.Record) {
	const intBytes, longBytes = 4, 8
	key, topic, encoding := record.Key, s.topicOf(record), records.KeyLong
	if len(key) != intBytes && len(key) != longBytes || key[0] != 0 || !s.criteria.KeyEncoding.IsText() ||
		record.Attrs.IsControl() {
		return
	}
	if len(key) == intBytes {
		encoding = records.KeyInt
	}
	if _, framed := schema.Unframe(key, schema.Header(record, schema.KeyHeader)); !framed {
		s.options.Notes.add(topic, "encoding", "topic %s has keys that look like binary numbers, which text does not "+
			"match: use the key encoding %s", topic, encoding)
	}
}
