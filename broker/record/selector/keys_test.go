package selector

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

func TestAKeyThatIsMissedForItsEncodingGetsANote(t *testing.T) {
	const asInt, asLong = "\x00\x00\x00\x2a", "\x00\x00\x00\x00\x00\x00\x00\x2a"
	exact := func(key string, encoding records.KeyEncoding) Criteria {
		return Criteria{Filter: records.Filter{ExactKey: []byte(key)}, KeyEncoding: encoding}
	}
	pattern := Criteria{Filter: records.Filter{Key: regexp.MustCompile("^42$")}}
	for _, c := range []struct {
		Criteria
		key, advice string
	}{
		{exact("42", records.KeyText), asLong, "key encoding long"},
		{exact("42", records.KeyText), "\x00\x2a", "key encoding short"},
		{exact(asInt, records.KeyInt), asLong, "key encoding long"},
		{exact(asLong, records.KeyLong), asInt, "key encoding int"},
		{exact(asLong, records.KeyLong), "42", "key encoding text"},
		{exact(asLong, records.KeyLong), "43", ""},
		{pattern, asLong, "key encoding long"},
		{pattern, "abcd", ""},
		{pattern, "\x00\x00\x00\x00\x01" + `"a"`, ""},
		{Criteria{Where: `record.key == "42"`}, asInt, "key encoding int"},
		{Criteria{Where: `record.key == "42"`}, "abcd", ""},
		{Criteria{Where: `record.offset == 1`}, asInt, ""},
		{Criteria{Where: `record.key == 43`, KeyEncoding: records.KeyInt}, asInt, ""},
	} {
		var notes Notes
		matches, err := newSelector(t, c.Criteria, &notes).Match(kgo.KeyStringRecord(c.key, "{}"))
		said := strings.Join(notes.Take(), "\n")
		if matches || err != nil || !strings.Contains(said, c.advice) || c.advice == "" && said != "" {
			t.Errorf("%+v, key %q: %t, %v, %q", c.Criteria, c.key, matches, err, said)
		}
	}
}

func TestAKeyWithASchemaMayBeWrittenWithSpaces(t *testing.T) {
	s := newSelector(t, Criteria{Filter: records.Filter{ExactKey: []byte(`{"id": "a b"}`)}}, nil)
	const schemaID = "\x00\x00\x00\x00\x01"
	for key, want := range map[string]bool{
		schemaID + `{"id":"a b"}`: true, schemaID + `{"id":"ab"}`: false,
		`{"id":"a b"}`: false, // without a schema, these are two keys
	} {
		if got, err := s.Match(kgo.KeyStringRecord(key, "")); got != want || err != nil {
			t.Errorf("%q: %t, %v", key, got, err)
		}
	}
}
