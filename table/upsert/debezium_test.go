package upsert

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/firnlog/firn/table/columns"
)

const kept = `{"b":"` + unavailable + `"}`

func id(n int) string { return fmt.Sprintf(`{"id":%d}`, n) }

// emit sends the event of a source table. The fields of its schema may be empty.
func (l *lake) emit(partition int32, table, fields, key, op, after string) {
	value := fmt.Sprintf(`{"op":%q,"after":%s,"source":{"name":"db","db":"shop","schema":"public","table":%q}}`, op, after, table)
	if fields != "" {
		value = `{"schema":{"type":"struct","fields":[{"field":"after","type":"struct","fields":[` + fields + `]}]},"payload":` + value + `}`
	}
	l.send(partition, l.offset, key, value)
}

func (l *lake) write(n int, after string) { l.send(int32(n%3), l.offset, id(n), event("u", after)) }

func (l *lake) move(from, to int, lsn int64) {
	l.send(int32(from%3), l.offset, id(from), `{"op":"d"}`)
	l.send(int32(from%3), l.offset, id(from), "")
	l.send(int32(to%3), l.offset, id(to), fmt.Sprintf(`{"op":"c","after":%s,"source":{"lsn":%d}}`, kept, lsn),
		columns.Header{Key: []byte("__debezium.oldkey"), Value: []byte(id(from))})
}

func (l *lake) expectCounts(want string) {
	l.t.Helper()
	var got []string
	for _, m := range l.misfits {
		got = append(got, fmt.Sprintf("%s %s %d", m.Kind, m.Field, m.Values))
	}
	if strings.Join(got, ", ") != want {
		l.t.Fatalf("counted %q, want %q", got, want)
	}
}

// withEachCut runs a history with every choice of commits between its steps.
func withEachCut(t *testing.T, rows, counts string, steps ...func(*lake)) {
	for cuts := range 1 << (len(steps) - 1) {
		t.Run(fmt.Sprintf("%b", cuts), func(t *testing.T) {
			l := newLake(t)
			for i, step := range steps {
				step(l)
				if cuts>>i&1 == 1 {
					l.run()
				}
			}
			l.run()
			l.expect(rows)
			l.expectCounts(counts)
		})
	}
}

func emitting(partition int32, table, fields, key, op, after string) func(*lake) {
	return func(l *lake) { l.emit(partition, table, fields, key, op, after) }
}

func TestATruncationRemovesOnlyTheRowsOfItsSourceTable(t *testing.T) {
	withEachCut(t, "k=1 later=1", "", emitting(0, "y", "", "k", "c", `{"a":"1"}`), emitting(1, "x", "", "l", "r", kept),
		emitting(0, "x", "", "", "t", "null"), emitting(1, "x", "", "later", "c", `{"a":"1"}`))
}

func TestATruncationOfRowsThatDoNotNameTheirSourceTable(t *testing.T) {
	routed := func(table string) string { return `{"__dbz__physicalTableIdentifier":"db.public.` + table + `"}` }
	for topic, want := range map[string][2]string{"db.public.x": {}, "all": {"k=1 ", "unapplied kafka_key 1"}} {
		l := newLake(t)
		l.options.Topic = topic
		l.runWith("1", "k", routed("x"), routed("y"))
		for range 2 {
			l.emit(0, "x", "", "", "t", "null")
			l.run()
			l.expect(want[0] + routed("y") + "=1")
			l.expectCounts(want[1])
		}
	}
}

const (
	onlyA       = `{"field":"a","type":"string"}`
	withDefault = onlyA + `,{"field":"b","type":"string","optional":true,"default":"d"}`
)

func TestEarlierRowsGetTheDefaultOfAnAddedColumn(t *testing.T) {
	withEachCut(t, "early=1|d later=1 null=1 shard=1", "",
		emitting(1, "x", onlyA, "early", "c", `{"a":"1"}`), emitting(0, "y", onlyA, "shard", "c", `{"a":"1"}`),
		emitting(0, "x", withDefault, "null", "c", `{"a":"1","b":null}`),
		emitting(1, "x", strings.Replace(withDefault, `"d"`, `"e"`, 1), "later", "c", `{"a":"1","b":null}`))
}

func TestAPlaceholderCountsUntilItsRowGetsAValue(t *testing.T) {
	l := newLake(t)
	for range 2 {
		l.write(1, kept)
		l.write(2, kept)
		l.run()
		l.merge(10)
		l.expectCounts("placeholder b 2")
	}
	l.write(1, `{"b":"large"}`)
	l.run()
	l.expectCounts("placeholder b 1")
}

func TestARepeatedKeyChangeTakesNothingFromTheOldKeysNextRow(t *testing.T) {
	moveAndReuse := func(l *lake) { l.move(1, 2, 77); l.write(1, `{"b":"next"}`) }
	withEachCut(t, `{"id":1}=|next {"id":2}=|large`, "", func(l *lake) { l.write(1, `{"b":"large"}`) }, moveAndReuse, moveAndReuse)
}

func TestLargeValuesFollowRandomKeyChanges(t *testing.T) {
	for seed := range uint64(4) {
		l, random, model := newLake(t), rand.New(rand.NewPCG(seed, 0)), map[string]string{}
		l.options.SortBytes = int(seed%2) * 512
		for range 10 {
			for range random.IntN(60) {
				from, to := random.IntN(12), random.IntN(12)
				switch n := random.IntN(10); {
				case model[id(from)] == "" && n < 3 || n == 0:
					model[id(from)] = fmt.Sprint("|", l.offset)
					l.write(from, fmt.Sprintf(`{"b":"%d"}`, l.offset))
				case model[id(from)] == "" || n == 1:
					delete(model, id(from))
					l.send(int32(from%3), l.offset, id(from), "")
				case model[id(to)] == "":
					model[id(to)] = model[id(from)]
					delete(model, id(from))
					l.move(from, to, l.offset)
				default:
					l.write(from, kept)
				}
			}
			l.run()
			if !maps.Equal(l.rows(), model) {
				t.Fatalf("seed %d: the table has %v, want %v", seed, l.rows(), model)
			}
			l.expectCounts("")
		}
	}
}

func TestOnlyTheNewestRemovalsAreKept(t *testing.T) {
	r := parseRemovals(nil)
	for n := range 2*maxRemovals + 1 {
		r.add([]byte(id(n)), place{Timestamp: int64(n)})
	}
	stored := parseRemovals(r.encode()).byKey
	if _, has := stored[hashOf([]byte(id(maxRemovals+1)))]; !has || len(stored) != maxRemovals || len(r.byKey) > maxRemovals+1 {
		t.Errorf("%d removals are stored, and %d in memory", len(stored), len(r.byKey))
	}
}

func TestTheHistoryKeepsItsFormat(t *testing.T) {
	l := newLake(t)
	l.emit(0, "x", onlyA, "k", "c", `{}`)
	l.emit(0, "x", withDefault, "k", "u", `{}`)
	l.emit(1, "y", "", "", "t", "null")
	l.move(1, 2, 77)
	c := l.collect()
	c.Missing(0, 3)
	c.Compacted(map[int32]int64{0: 9})
	got := string(must(json.Marshal(l.commit(c).Learnt))) + "\n"
	if got != string(must(os.ReadFile("testdata/history-v1.golden"))) {
		t.Errorf("got %s", got)
	}
}
