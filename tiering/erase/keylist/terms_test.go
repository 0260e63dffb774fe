package keylist

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/testing/golden"
)

// renaming is a registry in whose second schema the field id is called who.
type renaming struct{}

func (r renaming) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	return r.Version(ctx, "t-value", int(id.Number))
}

func (renaming) Subjects(context.Context, schema.ID) ([]string, error) {
	return []string{"t-value"}, nil
}
func (renaming) Versions(context.Context, string) ([]int, error) { return []int{1, 2}, nil }

func (renaming) Version(_ context.Context, _ string, version int) (schema.Stored, error) {
	field, found := map[int]string{1: `"name":"id"`, 2: `"name":"who","aliases":["id"]`}[version]
	if !found {
		return schema.Stored{}, schema.ErrNotFound
	}
	text := `{"type":"record","name":"r","fields":[{` + field + `,"type":"long"}]}`
	return schema.Stored{ID: int32(version), Text: text}, nil
}

func expectMatches(t *testing.T, list *List) {
	t.Helper()
	m := list.Matcher()
	for _, c := range []struct {
		value, header string
		erase         bool
	}{
		{`{"who":42}`, "", true},
		{`{"who":["x","42.0"]}`, "", true},
		{`{"who":7,"id":42}`, "", false},
		{"\x00\x00\x00\x00\x01\x54", "", true},
		{"\x00\x00\x00\x00\x01\x56", "", false},
		{"\x00\x00\x00\x00\x02\x54", "", true},
		{"\x00\x00\x00\x00\x03\x54", "", true}, // cannot be decoded
		{"text", "", true},
		{"", "", false},
		{"{}", "42.0", true},
		{"{}", "42", false}, // a header is compared as bytes
		{"{}", "private", true},
	} {
		found, err := m.Match([]byte(c.value), func(yield func(name, value []byte) bool) { yield([]byte("h"), []byte(c.header)) })
		if err != nil || found.Erase != c.erase {
			t.Errorf("%q with the header %q: %+v, %v", c.value, c.header, found, err)
		}
	}
}

func TestAListOfValuesKeepsItsSchemasAndFormat(t *testing.T) {
	const path = "testdata/fields-v1.golden"
	list := &List{salt: [saltBytes]byte{1}}
	list.content, _ = parseTerms([]string{"value:who", "header:h", "value:who"})
	list.entries = []entry{list.addValue([]byte("42.0")), list.addValue([]byte("private"))}
	list.sort()
	list = list.WithSchemas(t.Context(), renaming{}, "t", Choices{EraseUndecodable: true})
	expectMatches(t, list)
	if bytes.Contains(list.Encode(), []byte("private")) {
		t.Error("the list has a value")
	}
	golden.Check(t, path, hex.EncodeToString(list.Encode())+"\n")

	expectStored(t, path)
}

func TestAnErasureOfRelease08FinishesAsItWasOrdered(t *testing.T) {
	m := expectStored(t, "testdata/values-v1.golden").Matcher()
	for value, erase := range map[string]bool{
		`{"who":"42.00"}`: true, `{"who":{"long":42}}`: false, `{"schema":null,"payload":{"who":42}}`: false,
	} {
		if found, err := m.Match([]byte(value), nil); err != nil || found.Erase != erase || found.Doubt != nil {
			t.Errorf("%s: %+v, %v", value, found, err)
		}
	}
}

func expectStored(t *testing.T, path string) *List {
	t.Helper()
	text, _ := os.ReadFile(path)
	data, _ := hex.DecodeString(strings.TrimSpace(string(text)))
	stored, err := Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(stored.Encode(), data) {
		t.Error("the list has changed")
	}
	expectMatches(t, stored)
	if found, err := stored.Matcher().Match([]byte("\x00\x00\x00\x00\x04\x54"), nil); err != nil || found.Erase {
		t.Errorf("a record with a schema that the order has not seen: %+v, %v", found, err)
	}
	for end := range data {
		if _, err := Decode(data[:end]); err == nil {
			t.Fatalf("%d of %d bytes are accepted", end, len(data))
		}
	}
	return stored
}

func TestAListOfValuesRejectsBadInput(t *testing.T) {
	for _, c := range []struct {
		format            Format
		file, terms, want string
	}{
		{Text, "", "value:a", "put one value on each line"},
		{Hex, "x", "header:a", "--value-encoding"},
		{Hex, "00", "value:a", "must be text"},
		{Offsets, "0:0", "header:a", "cannot be offsets"},
		{Text, "1", "key", "a field or a header"},
		{Text, "1", "value:a[0]", "all items"},
	} {
		_, _, err := ReadValues(strings.NewReader(c.file), c.format, []string{c.terms}, "")
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// history is a registry with one subject of Avro or Protobuf schemas, whose ids are their versions.
type history []string

func (h history) Schema(ctx context.Context, id schema.ID) (schema.Stored, error) {
	return h.Version(ctx, "t-value", int(id.Number))
}

func (history) Subjects(context.Context, schema.ID) ([]string, error) {
	return []string{"t-value"}, nil
}

func (h history) Versions(context.Context, string) ([]int, error) {
	return []int{1, 2, 3}[:len(h)], nil
}

func (h history) Version(_ context.Context, _ string, version int) (schema.Stored, error) {
	stored := schema.Stored{ID: int32(version), Text: h[version-1]}
	if strings.HasPrefix(stored.Text, "syntax") {
		stored.Type = format.Protobuf
	}
	return stored, nil
}

func erases(t *testing.T, source history, field, line, value string) (bool, error) {
	t.Helper()
	list, _, err := ReadValues(strings.NewReader(line), Text, []string{"value:" + field}, "")
	if err != nil {
		t.Fatal(err)
	}
	found, err := list.WithSchemas(t.Context(), source, "t", Choices{}).Matcher().Match([]byte(value), nil)
	return err == nil && found.Erase, err
}

func TestTextIDsThatDifferInTrailingZerosAreDifferentPeople(t *testing.T) {
	for _, c := range []struct {
		line, id string
		erase    bool
	}{
		{"3.1", `"3.1"`, true}, {"3.10", `"3.10"`, true}, {"3.1", `"3.10"`, false}, {"3.10", `"3.1"`, false},
		{"3.1", "3.10", true}, {"3.10", "3.1", true}, {"42.0", "42", true}, {"42", `"42.0"`, false},
		{"42.0", `"42"`, false}, {"42", `"42"`, true},
	} {
		if got, err := erases(t, nil, "id", c.line, `{"id":`+c.id+"}"); got != c.erase || err != nil {
			t.Errorf("the line %s and the id %s: %t, %v", c.line, c.id, got, err)
		}
	}
}

func TestARenameInOneRecordTypeDoesNotEraseAnother(t *testing.T) {
	record := func(name, field string) string {
		return `{"type":"record","name":` + name + `,"fields":[{"name":` + field + `,"type":"long"}]}`
	}
	order, old, renamed := record(`"Order"`, `"id"`), record(`"User"`, `"id"`), record(`"User"`, `"who","aliases":["id"]`)
	const first = "\x00\x00\x00\x00\x01"
	for value, source := range map[string]history{
		first + "\x00\x54": {"[" + order + "," + old + "]", "[" + order + "," + renamed + "]"},
		first + "\x54":     {order, old, renamed},
	} {
		if got, err := erases(t, source, "who", "42", value); !errors.Is(err, ErrReusedName) {
			t.Errorf("order 42 in %s: %t, %v", source, got, err)
		}
	}
	for _, name := range []string{`"moved.User"`, `"Person","aliases":["User"]`} {
		source := history{old, record(name, `"who","aliases":["id"]`)}
		if got, err := erases(t, source, "who", "42", first+"\x54"); !got {
			t.Errorf("user 42 in %s is kept: %v", source, err)
		}
	}
}

func TestAReusedProtobufNumberDoesNotEraseAnotherField(t *testing.T) {
	message := func(name, fields string) string { return `syntax = "proto3"; message ` + name + " {" + fields + "}" }
	const value = "\x00\x00\x00\x00\x01\x00\x08\x2a" // field 1 is 42
	old, who := message("M", "int64 id = 1;"), message("M", "int64 who = 1;")
	for name, source := range map[string]history{
		"in the next version": {old, who},
		"after its removal":   {old, message("M", ""), who},
		"with another type":   {old, message("M", "string who = 1;")},
		"in another message":  {old, message("User", "int64 who = 1;")},
	} {
		if got, err := erases(t, source, "who", "42", value); !errors.Is(err, ErrReusedName) {
			t.Errorf("a number that is reused %s: %t, %v", name, got, err)
		}
	}
	for _, later := range []string{who, message("M", ""), message("N", "int64 who = 1;")} {
		source := history{old, who, later}
		for _, c := range []struct {
			terms   []string
			choices Choices
			erase   bool
		}{
			{[]string{"value:who", "value:id"}, Choices{}, true},
			{[]string{"value:who"}, Choices{EraseUndecodable: true, Unrelated: [][]string{{"id"}}}, false},
		} {
			list, _, _ := ReadValues(strings.NewReader("42"), Text, c.terms, "")
			found, err := list.WithSchemas(t.Context(), source, "t", c.choices).Matcher().Match([]byte(value), nil)
			if err != nil || found.Erase != c.erase || found.Doubt != nil || found.Resembles == c.erase {
				t.Errorf("user 42 in %s with %+v: %+v, %v", source, c, found, err)
			}
		}
	}
}
