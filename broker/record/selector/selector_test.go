package selector

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/schema"
)

// decode knows the schema 1, whose payload is JSON. The registry fails at the schema 3.
func decode(_ string, frame schema.Frame) (schema.Decoded, error) {
	switch frame.ID.Number {
	case 1:
		return schema.Decoded{Kind: schema.JSONSchema, JSON: frame.Payload}, nil
	case 3:
		return schema.Decoded{}, schema.ErrUnavailable
	}
	return schema.Decoded{}, errors.New("unknown")
}

func newSelector(t *testing.T, criteria Criteria, notes *Notes) *Selector {
	t.Helper()
	options := Options{Notes: notes}
	options.Decode = decode
	s, err := New(criteria, options)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAFilterGetsStoredBytesOnlyIfTheRecordIsAtFault(t *testing.T) {
	var notes Notes
	s := newSelector(t, Criteria{Filter: records.Filter{Value: regexp.MustCompile(`"a":1`)}}, &notes)
	for _, c := range []struct {
		topic, value string
		want, fails  bool
		notes        int
	}{
		{"t", "\x00\x00\x00\x00\x01" + `{"a": 1}`, true, false, 0},
		{"t", "\x00\x00\x00\x00\x02" + `{"a":1}`, true, false, 1},
		{"t", "\x00\x00\x00\x00\x02" + `{"a":2}`, false, false, 0},
		{"u", "\x00\x00\x00\x00\x02" + `{"a":2}`, false, false, 1},
		{"t", "\x00\x00\x00\x00\x03" + `{"a":1}`, false, true, 0},
		{"__consumer_offsets", "\x00\x00\x00\x00\x03" + `{"a":1}`, true, false, 0},
	} {
		got, err := s.Match(&kgo.Record{Topic: c.topic, Value: []byte(c.value)})
		said := notes.Take()
		if got != c.want || err != nil != c.fails || strings.Count(strings.Join(said, ""), "topic "+c.topic) != c.notes {
			t.Errorf("%#v: %t, %v, %q", c, got, err, said)
		}
	}
}

func TestTheIndexLearnsWhetherKeysAreDecoded(t *testing.T) {
	key := records.Filter{ExactKey: []byte("a")}
	for _, c := range []struct {
		Criteria
		want bool
	}{
		{Criteria{Filter: key}, true}, {Criteria{Filter: key, Decoding: DecodeValue}, false},
		{Criteria{Filter: key, KeyEncoding: records.KeyHex}, false},
	} {
		if got := newSelector(t, c.Criteria, nil).Lookup("t"); got.DecodedKeys != c.want || len(got.Terms) != 1 {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestMatchingAKeyDoesNotAllocate(t *testing.T) {
	s := newSelector(t, Criteria{Filter: records.Filter{ExactKey: []byte("42")}}, nil)
	record := kgo.KeyStringRecord("43", "")
	if count := testing.AllocsPerRun(100, func() { _, _ = s.Match(record) }); count > 0 {
		t.Errorf("%v allocations", count)
	}
}
