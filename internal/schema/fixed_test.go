package schema

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/schema/format"
)

// oneSubject is a registry whose subject t-value has the schemas with the ids 1, 2 and so on.
type oneSubject struct {
	kind  string
	texts []string
	err   error
}

func (s oneSubject) Schema(ctx context.Context, id ID) (Stored, error) {
	return s.Version(ctx, "t-value", int(id.Number))
}

func (oneSubject) Subjects(context.Context, ID) ([]string, error) {
	return []string{"other-value", "t-value"}, nil
}

func (s oneSubject) Versions(_ context.Context, subject string) (numbers []int, _ error) {
	if subject != "t-value" {
		return nil, errors.New("another topic's subject was read")
	}
	for i := range s.texts {
		numbers = append(numbers, i+1)
	}
	return numbers, nil
}

func (s oneSubject) Version(_ context.Context, _ string, version int) (Stored, error) {
	if version > len(s.texts) {
		return Stored{}, ErrNotFound
	}
	return Stored{ID: int32(version), Type: s.kind, Text: s.texts[version-1]}, s.err
}

// recordWith returns an Avro record. A field is NAME, NAME<ALIAS, or JSON.
func recordWith(name string, fields ...string) string {
	for i, field := range fields {
		if name, alias, renamed := strings.Cut(field, "<"); renamed {
			fields[i] = fmt.Sprintf(`{"name":%q,"type":"long","aliases":[%q]}`, name, alias)
		} else if field[0] != '{' {
			fields[i] = fmt.Sprintf(`{"name":%q,"type":"long"}`, field)
		}
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

// spelled describes the paths that each version has for a field.
func spelled(t *testing.T, fixed *Fixed, versions int, path string) (text string) {
	t.Helper()
	for id := range int32(versions) {
		w, err := fixed.Writer(ID{Number: id + 1})
		if err != nil {
			t.Fatal(err)
		}
		spellings, err := w.Spellings("M", strings.Split(path, "."))
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range spellings {
			if s.Written {
				marks := map[bool]string{true: "(reused)"}[s.Reused] + map[bool]string{true: "(rivals)"}[s.Rivals]
				text += strings.TrimSuffix(strings.Join(s.Tagged, ".")+marks+"="+s.Unset, "=") + " "
			}
		}
		text += "| "
	}
	return strings.TrimSuffix(text, " | ")
}

func TestAFieldIsFollowedThroughItsRenames(t *testing.T) {
	r := func(fields ...string) string { return recordWith("R", fields...) }
	reused := []string{r("id"), r("who<id"), r("who<id", "id")}
	nested := []string{
		r(`{"name":"all","type":["null",{"type":"array","items":` + recordWith("C", "id") + `}]}`),
		r(`{"name":"list","aliases":["all"],"type":{"type":"array","items":` + recordWith("C", "no<id") + `}}`),
	}
	proto := func(body string) string { return `syntax = "proto3"; message M {` + body + `}` }
	for _, c := range []struct {
		kind       string
		texts      []string
		path, want string
	}{
		{"", []string{r("a"), r("b<a"), r("c<b"), r("c")}, "c", "a | b | c | c"},
		{"", []string{r("a"), r("b<a"), r("c<b"), r("c")}, "a", "a | b | c | c"},
		{"", []string{r("a"), r("b"), r("b<a")}, "b", "a | b | b"},
		{"", []string{r("a"), r("b")}, "b", "| b"},
		{"", []string{r("b<a")}, "a", "b"},
		{"", reused, "who", "id(reused) | who | who"},
		{"", reused, "id", "id | who | who(rivals) id(rivals)"},
		{"", nested, "list.no", "all.id | list.no"},
		{"", []string{"[" + recordWith("A", "id") + "," + recordWith("B", "x") + "]"}, "id", "A.id"},
		{"", []string{r(`{"name":"m","type":{"type":"map","values":` + recordWith("C", "no<id") + `}}`)}, "m.k.id", "m.k.no"},
		{format.Protobuf, []string{proto("int64 id = 1;"), proto("int64 who = 1; int64 x = 2;")}, "who", "id=0 | who=0"},
		{format.Protobuf, []string{proto("optional int64 id = 1;"), proto("string id = 2;")}, "id", "id | id"},
	} {
		fixed := NewFixed(t.Context(), oneSubject{kind: c.kind, texts: c.texts}, "t")
		spelled(t, fixed, 1, c.path) // the other versions are saved with the first
		text, _ := json.Marshal(fixed)
		saved := new(Fixed)
		if err := json.Unmarshal(text, saved); err != nil {
			t.Fatal(err)
		}
		for _, f := range []*Fixed{fixed, saved} {
			if got := spelled(t, f, len(c.texts), c.path); got != c.want {
				t.Errorf("%s in %s: %s, want %s", c.path, c.texts, got, c.want)
			}
		}
	}
}

func TestFixedSchemasTellAnUnknownIDFromAnOutage(t *testing.T) {
	source := oneSubject{texts: []string{`"long"`}}
	failure := func(f *Fixed, id int32) error {
		w, err := f.Writer(ID{Number: id})
		if err == nil {
			_, err = w.Decode(Frame{Payload: []byte{2}})
		}
		return err
	}
	fixed, saved := NewFixed(t.Context(), source, "t"), new(Fixed)
	known, unknown := failure(fixed, 1), failure(fixed, 2)
	text, _ := json.Marshal(fixed)
	if err := json.Unmarshal(text, saved); err != nil || known != nil || !errors.Is(unknown, ErrNotFound) {
		t.Fatal(err, known, unknown)
	}
	for id, want := range []error{nil, ErrNotFound, ErrNotFixed} {
		if err := failure(saved, int32(id+1)); !errors.Is(err, want) {
			t.Errorf("schema %d: %v, want %v", id+1, err, want)
		}
	}
	for id := range int32(maxFixedMisses) {
		unknown = failure(fixed, 3+id)
	}
	source.err = errors.New("down")
	if _, err := NewFixed(t.Context(), source, "t").Writer(ID{Number: 1}); !errors.Is(err, ErrUnavailable) ||
		!errors.Is(unknown, ErrCannotFix) {
		t.Error(err, unknown)
	}
}
