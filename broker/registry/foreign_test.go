package registry

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"testing"
)

func versionRecord(subject string, id int, text, moreKey, moreValue string) Record {
	return Record{
		fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1%s}`, subject, moreKey),
		fmt.Appendf(nil, `{"id":%d,"schema":%q%s}`, id, text, moreValue),
	}
}

func TestASchemaHasConfluentsGUIDAndTheReleasedOne(t *testing.T) {
	const metadata = `{"properties":{"a":"1","b":"2"},"sensitive":["b"],"tags":{"f":["Y","X"]}}`
	const rules = `{"domainRules":[{"disabled":true,"expr":"e","kind":"CONDITION","mode":"WRITE","name":"n","type":"CEL"},{"name":"m"}]}`
	plain := md5.Sum([]byte(`"int"plain`))
	guid := func(rest string) string { return digest(md5.Sum([]byte(`"int"` + rest))).guid() }
	for _, c := range []struct{ members, served, other string }{
		{`,"metadata":` + metadata, "\x01fXYa1b2b", metadata},
		{`,"md5":"` + base64.StdEncoding.EncodeToString(plain[:]) + `"`, "plain", ""},
		{`,"metadata":{}`, "\x01", ""},
		{`,"metadata":null,"ruleSet":` + rules, "\x01nCONDITIONWRITECELe\x01mTRANSFORMWRITEREAD", rules},
		{`,"guid":"` + guid(metadata) + `","metadata":` + metadata, metadata, "\x01fXYa1b2b"},
	} {
		l := logOf(versionRecord("s", 1, `"int"`, "", c.members))
		for _, permanent := range []bool{false, true} {
			if found := l.ByGUID(guid(c.other)); len(found) != 1 || found[0].GUID() != guid(c.served) || len(l.ByGUID(guid(c.served))) != 1 {
				t.Errorf("%s: got %v", c.members, found)
			}
			l.write(t, Change{Operation: DeleteVersion, Subject: "s", Version: 1, Permanent: permanent})
		}
		if len(l.byGUID) > 0 {
			t.Errorf("%s: a GUID outlives its schema", c.members)
		}
	}
}

func TestRedpandasRecordsThatLostARaceAreIgnored(t *testing.T) {
	records := []Record{
		versionRecord("a", 1, `"int"`, `,"seq":10,"node":0`, ""),
		versionRecord("lost", 1, `"long"`, `,"seq":10,"node":1`, ""),
		versionRecord("b", 2, `"long"`, `,"seq":12,"node":1`, ""),
		{[]byte(`{"keytype":"DELETE_SUBJECT","subject":"a","seq":13,"node":0}`), []byte(`{"subject":"a","version":0}`)},
	}
	for _, first := range []int{10, 0, 20} { // a link keeps the offsets, and other copies do not
		l := logOf()
		for i, record := range records {
			l.ApplyAt(int64(first+i), record)
		}
		if first == 10 { // compaction has removed the winner
			l.ApplyAt(15, versionRecord("lost", 3, `"null"`, `,"seq":14,"node":1`, ""))
		}
		if got := l.String(); got != "a BACKWARD READWRITE 1=1(deleted); b BACKWARD READWRITE 1=2; highest 2, skipped 0" {
			t.Errorf("from offset %d: %s", first, got)
		}
	}
}

func TestAnAuditFindsWhatIsNotServedExactly(t *testing.T) {
	for _, c := range []struct {
		second Record
		want   []Problem
	}{
		{versionRecord("t-value", 1, `{"type": "int"}`, "", `,"deleted":true`), nil},
		{versionRecord(":.eu:u-value", 1, `"long"`, "", ""), nil},
		{Record{[]byte(`{"keytype":"CONTEXT","context":".eu"}`), []byte(`{"context":".eu"}`)}, nil},
		{Record{[]byte(`{"keytype":"OTHER"}`), []byte(`{}`)}, []Problem{Unreadable}},
		{versionRecord("u", 2, `"long"`, `,"seq":7`, ""), []Problem{OutOfSequence}},
		{versionRecord("t-value", 2, `"long"`, "", ""), []Problem{Overwritten}},
		{versionRecord("u", 2, `<a/>`, "", `,"schemaType":"XML"`), []Problem{Unparsable}},
		{versionRecord("u", 1, `"long"`, "", ""), []Problem{DuplicateID}},
		{versionRecord(":.eu:t-value", 1, `"long"`, "", ""), []Problem{SharedID}},
		{versionRecord(":.eu:shop.Order", 1, `"long"`, "", ""), []Problem{SharedID}},
		{versionRecord("u", 2, `"long"`, "", `,"ruleSet":{"domainRules":[{"type":"ENCRYPT"}]}`), []Problem{Encrypted}},
	} {
		audit := NewAudit()
		audit.Apply(0, versionRecord("t-value", 1, `"int"`, "", ""))
		audit.Apply(1, c.second)
		if found, err := audit.Finish(t.Context()); err != nil || !slices.Equal(slices.Sorted(maps.Keys(found)), c.want) {
			t.Errorf("%s: got %v, %v", c.second, found, err)
		}
	}
}
