package registry

import (
	"errors"
	"testing"
)

func TestAnIDIsAmbiguousOnceItsVersionIsOverwritten(t *testing.T) {
	first, second := versionRecord("t-value", 1, `"int"`, "", ""), versionRecord("t-value", 1, `"long"`, "", "")
	deleted, moved := Record{Key: first.Key}, versionRecord("t-value", 2, `"int"`, "", "")
	named := func(field string) Record {
		return versionRecord("n", 5, `{"type":"record","name":"N","fields":[{"name":"f","type":"`+field+`"}]}`, "", "")
	}
	refers := func(subject string, id int, to string) Record {
		return versionRecord(subject, id, `"N"`, "", `,"references":[{"name":"N","subject":"`+to+`","version":1}]`)
	}
	referrer, other := refers("t-value", 1, "n"), versionRecord("u-value", 1, `"long"`, "", "")
	const ambiguous = "ambiguous"
	for name, c := range map[string]struct {
		log         []Record
		topic, want string
	}{
		"for a deserializer":        {[]Record{first, second}, "", ambiguous},
		"for a topic":               {[]Record{first, second}, "t", ambiguous},
		"and restored":              {[]Record{first, second, first}, "t", ambiguous},
		"and soft-deleted":          {[]Record{first, second, versionRecord("t-value", 1, `"long"`, "", `,"deleted":true`)}, "t", ambiguous},
		"and its id is used again":  {[]Record{first, moved, other}, "t", ambiguous},
		"in a reference":            {[]Record{named("int"), referrer, named("long")}, "t", ambiguous},
		"in an indirect reference":  {[]Record{named("int"), refers("m", 6, "n"), refers("t-value", 1, "m"), named("long")}, "t", ambiguous},
		"before it was referred to": {[]Record{named("int"), named("long"), referrer}, "t", `"N"`},
		"for another topic":         {[]Record{first, moved, other}, "u", `"long"`},
		"in another context":        {[]Record{versionRecord(":.eu:t-value", 1, `"long"`, "", ""), first, versionRecord(":.eu:t-value", 1, `"null"`, "", "")}, "", `"int"`},
		"with the same meaning":     {[]Record{versionRecord("t-value", 1, `{"type": "int"}`, "", ""), first}, "t", `"int"`},
		"and imported again":        {[]Record{first, second, deleted, first}, "t", `"int"`},
	} {
		match, err := logOf(c.log...).Resolve(Lookup{ID: 1, Topic: c.topic})
		got := ""
		if refusal, refused := errors.AsType[*Error](err); refused && refusal.Code == AmbiguousID {
			got = ambiguous
		} else if len(match.Versions) > 0 {
			got = match.Versions[0].Text
		}
		if got != c.want {
			t.Errorf("overwritten %s: got %s and %v, want %s", name, got, err, c.want)
		}
	}
	if l := logOf(first, second, first, second, deleted); l.bytes != 0 {
		t.Errorf("an empty registry takes %d bytes", l.bytes)
	}
}

func TestAnOverwrittenIDIsNotGivenToAnotherSubject(t *testing.T) {
	l := logOf(versionRecord("t-value", 1, `"int"`, "", ""), versionRecord("t-value", 1, `"long"`, "", ""))
	l.write(t, Change{Operation: Register, Subject: "u-value", Schema: Schema{Type: "AVRO", Text: `"long"`}})
	if v, err := l.Version("u-value", 1, false); err != nil || v.ID != 2 {
		t.Errorf("got %+v, %v", v, err)
	}
}
