package selector

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/jsonscan"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/schema"
)

// Criteria are what the user has asked for. The zero value selects all records.
type Criteria struct {
	records.Filter
	Where, Fields string
	Decoding      Decoding
	// KeyEncoding is the form in which patterns, the expression and the fields see keys. ExactKey has the stored bytes.
	KeyEncoding records.KeyEncoding
}

// Options are the surroundings of a Selector.
type Options struct {
	// Decode of these options also serves the filters.
	where.Options
	// Strict makes a record that the expression cannot evaluate an error. Otherwise it is counted, and does not match.
	Strict bool
	// Undecodable, if not nil, is told when a filter needs a key or value that cannot be decoded. Its error ends the
	// read. Otherwise the filter gets the stored bytes.
	Undecodable func(err error) error
	// Tally and Notes may be nil, or shared by the Selectors of one read.
	Tally *where.Tally
	Notes *Notes
}

// Selector applies Criteria to records. It is not safe for concurrent use. A nil Selector selects all records.
type Selector struct {
	evaluator *where.Evaluator // nil without an expression and fields
	criteria  Criteria
	options   Options
	others    []otherKey // what the user may have meant by the exact key
	jsonKey   []byte     // the exact key without white space, or nil if it is not JSON

	view    kgo.Record // reused for the result of View
	key     []byte
	compact bytes.Buffer
}

// New returns a Selector. Its errors start with "where: " or "fields: ".
func New(criteria Criteria, options Options) (*Selector, error) {
	s := &Selector{criteria: criteria, options: options, key: []byte{}}
	s.prepareKey()
	if criteria.Where == "" && criteria.Fields == "" {
		return s, nil
	}
	options.StoredKeys, options.StoredValues = !criteria.DecodesKeys(), !criteria.DecodesValues()
	options.NumericKeys = criteria.KeyEncoding.IsNumber()
	s.evaluator = where.New(options.Options)
	s.evaluator.SetStrict(options.Strict)
	if criteria.Where != "" {
		if err := s.evaluator.SetExpression(criteria.Where); err != nil {
			return nil, fmt.Errorf("where: %w", err)
		}
	}
	if criteria.Fields != "" {
		if err := s.evaluator.SetFields(criteria.Fields); err != nil {
			return nil, fmt.Errorf("fields: %w", err)
		}
	}
	return s, nil
}

// Evaluator returns the expression and the fields, with what they have met so far. It is nil if there are neither.
func (s *Selector) Evaluator() *where.Evaluator {
	if s == nil {
		return nil
	}
	return s.evaluator
}

// Lookup returns what the selected records must have, as a lookup in a topic's index. It has no range. Do not use
// s during the lookup.
func (s *Selector) Lookup(topic string) skip.Lookup {
	if s == nil {
		return skip.Lookup{}
	}
	lookup := s.criteria.Lookup(s.criteria.DecodesKeys())
	lookup.Where = s.evaluator.Condition(topic, s.criteria.KeyEncoding.IsText())
	return lookup
}

// Match reports whether a stored record is selected. After an error, such as an unavailable registry, the caller must
// stop.
func (s *Selector) Match(record *kgo.Record) (matches bool, err error) {
	if s == nil {
		return true, nil
	}
	c := &s.criteria
	if !c.MatchesTimeAndHeaders(record) { // first, because decoding is expensive
		return false, nil
	}
	if c.Key != nil || c.ExactKey != nil {
		if matches, err = s.matchKey(record); !matches {
			return false, err
		}
	}
	if c.Value != nil {
		matches, err = s.matchPart(record, "value", record.Value, schema.ValueHeader, c.DecodesValues(), c.MatchesValue)
		if !matches {
			return false, err
		}
	}
	switch {
	case s.evaluator == nil:
		return true, nil
	case s.options.Tally != nil:
		matches, err = s.evaluator.MatchInto(s.options.Tally, s.View(record))
	default:
		matches, err = s.evaluator.Match(s.View(record))
	}
	if !matches && s.evaluator.TookKeyAsText() {
		s.noteBinaryKey(record)
	}
	return matches, err
}

// View returns a record with its key in the KeyEncoding, which is how the Evaluator takes it. The result is valid until
// the next call of View or Match.
func (s *Selector) View(record *kgo.Record) *kgo.Record {
	if s == nil || s.criteria.KeyEncoding.IsText() || record.Key == nil || record.Attrs.IsControl() {
		return record
	}
	s.key = s.criteria.KeyEncoding.Append(s.key[:0], record.Key)
	s.view = *record
	s.view.Key = s.key
	return &s.view
}

// matchPart applies a filter to a key or value. If that has a schema, the filter gets its JSON, and a string also
// without its quotes.
func (s *Selector) matchPart(record *kgo.Record, part string, data []byte, header string, decodes bool,
	match func([]byte) bool,
) (bool, error) {
	topic := s.topicOf(record)
	frame, framed := schema.Unframe(data, schema.Header(record, header))
	if !framed || !decodes || record.Attrs.IsControl() || HasNoSchemas(topic) {
		return match(data), nil
	}
	decoded, err := s.options.Decode(record.Topic, frame)
	if other, found := frame.Instead(err); found {
		decoded, err = s.options.Decode(record.Topic, other)
	}
	if err != nil {
		if err = s.undecodable(record, part, err); err != nil {
			return false, fmt.Errorf("decode the %s at partition %d offset %d: %w", part, record.Partition, record.Offset, err)
		}
		return match(data), nil
	}
	text := decoded.JSON
	if decoded.Kind == schema.JSONSchema { // it has the producer's white space, which consume does not print
		if match(text) {
			return true, nil
		}
		s.compact.Reset()
		if json.Compact(&s.compact, text) != nil {
			return false, nil
		}
		text = s.compact.Bytes()
	}
	return match(text) || jsonscan.ByteAt(text, 0) == '"' && match(jsonscan.Unquote(text)), nil
}

// undecodable returns an error if a failure to decode ends the read.
func (s *Selector) undecodable(record *kgo.Record, part string, err error) error {
	if where.EndsEvaluation(err) { // it says nothing about the record, so the stored bytes would give a wrong answer
		return err
	}
	if s.options.Undecodable != nil {
		if err := s.options.Undecodable(err); err != nil {
			return err
		}
	}
	topic := s.topicOf(record)
	s.options.Notes.add(topic, part, "filters were applied to the stored bytes of %ss in topic %s that could not be "+
		"decoded, first at partition %d offset %d: %v", part, topic, record.Partition, record.Offset, err)
	return nil
}

func (s *Selector) topicOf(record *kgo.Record) string { return cmp.Or(s.options.Topic, record.Topic) }

// HasNoSchemas reports whether a topic holds a coordinator's records, which only look as if they had schema ids.
func HasNoSchemas(topic string) bool {
	return topic == kafka.GroupMetadataTopic || topic == kafka.TransactionStateTopic || topic == kafka.ShareGroupStateTopic
}
