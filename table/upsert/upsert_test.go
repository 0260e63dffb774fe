package upsert

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

const unavailable = "__debezium_unavailable_value"

// Each history runs as one commit, and with a commit after each record.
func TestHistories(t *testing.T) {
	type record struct {
		partition  int32
		timestamp  int64
		key, value string
	}
	const keep = `{"a":"2","b":"` + unavailable + `"}`
	for name, c := range map[string]struct {
		records []record
		want    string
	}{
		"a snapshot's read and a create":  {[]record{{0, 1, "k", event("r", `{"a":"1"}`)}, {0, 2, "k", event("c", `{"a":"1"}`)}}, "k=1"},
		"an insert and an update":         {[]record{{0, 1, "k", event("c", `{"a":"1"}`)}, {0, 1, "k", set("2")}}, "k=2"},
		"a delete with only the key":      {[]record{{0, 1, "k", set("1")}, {0, 1, "l", set("1")}, {0, 2, "k", `{"op":"d","before":null}`}}, "l=1"},
		"a tombstone":                     {[]record{{0, 1, "k", set("1")}, {0, 2, "k", ""}, {0, 2, "never", ""}}, ""},
		"a key comes back":                {[]record{{0, 1, "k", set("1")}, {0, 2, "k", ""}, {0, 3, "k", set("2")}}, "k=2"},
		"the offset wins in a partition":  {[]record{{0, 9, "k", set("1")}, {0, 1, "k", set("2")}}, "k=2"},
		"the timestamp wins between two":  {[]record{{0, 9, "k", set("1")}, {1, 1, "k", set("2")}, {1, 1, "l", set("1")}, {0, 2, "l", set("2")}}, "k=1 l=2"},
		"an earlier tombstone loses":      {[]record{{0, 9, "k", set("1")}, {1, 1, "k", ""}}, "k=1"},
		"a later tombstone is remembered": {[]record{{1, 9, "k", ""}, {1, 9, "l", ""}, {1, 9, "m", ""}, {0, 1, "k", set("1")}, {0, 10, "l", set("1")}, {1, 1, "m", set("1")}}, "l=1 m=1"},
		"so is a later truncation":        {[]record{{0, 5, "", `{"op":"t"}`}, {1, 1, "k", set("1")}, {1, 9, "l", set("1")}}, "l=1"},
		"a replaced row does not count":   {[]record{{0, 9, "k", set("1")}, {0, 1, "k", set("2")}, {1, 5, "k", set("3")}}, "k=3"},
		"a dead letter changes nothing":   {[]record{{0, 1, "k", set("1")}, {0, 2, "k", "{"}, {0, 2, "k", event("m", "null")}}, "k=1"},
		"an unchanged large value stays":  {[]record{{0, 1, "k", event("c", `{"b":"large"}`)}, {0, 2, "k", event("u", keep)}, {0, 3, "k", event("u", keep)}}, "k=2|large"},
		"also from another partition":     {[]record{{1, 1, "k", event("c", `{"b":"large"}`)}, {0, 2, "k", event("u", keep)}}, "k=2|large"},
		"the latest of two partitions":    {[]record{{0, 1, "k", event("c", `{"b":"first"}`)}, {1, 2, "k", event("c", `{"b":"second"}`)}, {0, 3, "k", event("u", keep)}}, "k=2|second"},
		"but not past a delete":           {[]record{{0, 1, "k", event("c", `{"b":"large"}`)}, {0, 2, "k", ""}, {0, 3, "k", event("c", keep)}}, "k=2|" + unavailable},
		"nor past a truncation":           {[]record{{0, 1, "k", event("c", `{"b":"large"}`)}, {0, 2, "", `{"op":"t"}`}, {0, 3, "k", event("c", keep)}}, "k=2|" + unavailable},
		"a large value without a column": {
			[]record{{0, 1, "k", event("c", `{"x":"large","y":1,"b":7}`)}, {0, 2, "k", event("u", `{"x":"`+unavailable+`","y":2,"b":"`+unavailable+`"}`)}},
			`k=||{"y":2,"x":"large","b":7}`,
		},
		"a truncation": {[]record{
			{0, 9, "same", set("1")}, {1, 1, "earlier", set("1")}, {1, 7, "later", set("1")}, {0, 5, "", `{"op":"t"}`}, {0, 1, "after", set("1")},
		}, "after=1 later=1"},
		"a truncation within a millisecond": {[]record{
			{1, 5, "before", `{"op":"c","after":{},"ts_us":1}`}, {0, 5, "", `{"op":"t","ts_us":2}`}, {1, 5, "after", `{"op":"c","after":{},"ts_us":3}`},
		}, "after="},
	} {
		for _, each := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", each), func(t *testing.T) {
				l := newLake(t)
				for _, r := range c.records {
					l.send(r.partition, r.timestamp, r.key, r.value)
					if each {
						l.run()
					}
				}
				l.run()
				l.expect(c.want)
			})
		}
	}
}

func TestARecordWithoutAKeyIsADeadLetter(t *testing.T) {
	l := newLake(t)
	l.send(0, 1, "", set("1"))
	l.send(0, 1, "", "")
	l.run()
	if len(l.dead) != 2 || !strings.Contains(l.dead[0], "no key") {
		t.Errorf("dead letters: %q", l.dead)
	}
	l.expect("")
}

func (l *lake) runWith(value string, keys ...string) *Result {
	for _, key := range keys {
		l.send(0, 1, key, set(value))
	}
	return l.run()
}

func TestOnlyFilesWhoseBoundsHaveAChangedKeyAreRead(t *testing.T) {
	l := newLake(t)
	l.runWith("1", "a", "b")
	middle := l.runWith("1", "d", "f").Add[0]
	l.runWith("1", "x", "y")
	l.runWith("1", "c", "g", "z")
	if len(l.gets) > 0 {
		t.Fatalf("it read %v for new keys", l.gets)
	}
	result := l.runWith("2", "f")
	slices.Sort(l.gets)
	if len(slices.Compact(l.gets)) != 2 || len(result.Add) != 2 || result.Add[1].ReferencedDataFile != middle.Path {
		t.Fatalf("it read %v and adds %+v", l.gets, result.Add)
	}
	if result = l.runWith("2", "d"); len(result.Add) != 1 || len(result.Remove) != 2 || result.Removed != 1 {
		t.Fatalf("a file without rows stays: %+v", result)
	}
}

func TestPrepareLooksAgainOnlyIfItsFilesHaveChanged(t *testing.T) {
	l := newLake(t)
	l.runWith("1", "a", "b")
	l.send(0, 1, "a", set("2"))
	c := l.collect()
	first := must(c.Prepare(t.Context(), l.table()))
	l.runWith("1", "x")
	if must(c.Prepare(t.Context(), l.table())) != first {
		t.Error("it wrote its files again after an unrelated commit")
	}
	l.runWith("3", "b") // the file gets a delete file
	if must(c.Prepare(t.Context(), l.table())) == first {
		t.Error("it would drop the other writer's deletes")
	}
	l.merge(10)
	l.commit(c)
	l.expect("a=2 b=3 x=1")
}

func TestRewritingAlsoRemovesEarlierDeleteFiles(t *testing.T) {
	l := newLake(t)
	l.runWith("1", "a", "b")
	l.runWith("1", "x", "y")
	l.runWith("2", "a")
	l.options.RewriteFiles = true
	l.runWith("2", "x")
	if _, deletes := l.files(); len(deletes) > 0 {
		t.Errorf("delete files: %v", deletes)
	}
	l.expect("a=2 b=1 x=2 y=1")
}

func TestRemovingVanishedKeysKeepsUnchangedLargeValues(t *testing.T) {
	l := newLake(t)
	l.send(0, 1, "gone", set("1"))
	l.send(0, 1, "k", event("c", `{"b":"large"}`))
	l.run()
	l.send(0, 2, "k", event("u", `{"a":"2","b":"`+unavailable+`"}`))
	left := l.pending[0]
	c := l.collect()
	must(0, must(c.Witness(&left)))
	c.RemoveVanished()
	l.commit(c)
	l.expect("k=2|large")
}

func TestEqualityDeletesOfAnotherWriterAreRejected(t *testing.T) {
	l := newLake(t)
	l.change(iceberg.Change{Add: []iceberg.DataFile{{Content: iceberg.EqualityDeletes, Path: "s3://lake/t/data/e", Rows: 1, Size: 1}}})
	if _, err := l.collect().Prepare(t.Context(), l.table()); err == nil || !strings.Contains(err.Error(), "equality deletes") {
		t.Fatal(err)
	}
}
