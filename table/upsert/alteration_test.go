package upsert

import (
	"fmt"
	"strings"
	"testing"
)

func TestSchemasFollowDebeziumsClockIfBrokersSetTimestamps(t *testing.T) {
	at := func(processed int, partition int32, fields, key, after string) func(*lake) {
		return emitting(partition, "x", fields, key, "c", fmt.Sprintf(`%s,"ts_ns":%d`, after, processed))
	}
	withEachCut(t, "delayed=|d early=|d later=|v null=", "", at(1, 0, onlyA, "early", `{}`),
		at(3, 0, withDefault, "null", `{"b":null}`), at(2, 1, onlyA, "delayed", `{}`), at(4, 0, withDefault, "later", `{"b":"v"}`))
}

func TestDefaultsAfterTheLogHasLostRecords(t *testing.T) {
	for lost, want := range map[string]string{onlyA: "lost=|d", withDefault: "lost="} {
		l := newLake(t)
		l.emit(0, "x", onlyA, "early", "c", `{}`)
		l.offset = 10
		l.emit(0, "x", lost, "lost", "c", `{}`)
		l.run()
		l.offset, l.options.From[0], l.options.LostEnds = 1, 1, map[int32]int64{0: 11}
		for _, key := range []string{"m", "n"} {
			l.emit(0, "x", withDefault, key, "c", `{"b":null}`)
			l.pending[0].Timestamp += 100
			l.run()
		}
		l.expect("early=|d " + want + " m= n=")
	}
}

func TestEachShardOfAnEarlierReleaseGetsItsDefault(t *testing.T) {
	const x, y = `{"__dbz__physicalTableIdentifier":"db.public.x"}`, `{"__dbz__physicalTableIdentifier":"db.public.y"}`
	l := newLake(t)
	l.runWith("1", x, y)
	l.options.NewFields = []string{"b"}
	for _, shard := range []string{"x", "y"} {
		l.emit(0, shard, withDefault, shard, "c", `{}`)
		l.run()
		l.options.NewFields = nil
	}
	l.expect("x= y= " + x + "=1|d " + y + "=1|d")
}

func TestANullThatAnEarlierReleaseMayHaveExportedGetsNoDefault(t *testing.T) {
	l := newLake(t)
	l.emit(0, "x", onlyA, "early", "c", `{}`)
	l.run()
	l.runWith("1", "null") // as on a node that is not upgraded yet
	l.emit(0, "x", withDefault, "later", "c", `{}`)
	l.run()
	l.expect("early=|d later= null=1")
	l.expectCounts("unapplied b 1")
}

// Events without schemas do not show that a column was renamed. Oracle also omits a large value that is null.
func TestALargeValueOfPostgreSQLIsNeverNull(t *testing.T) {
	for position, want := range map[string]string{"lsn": "unapplied b 1", "scn": ""} {
		update := func(l *lake) { l.write(1, kept+strings.Replace(`,"source":{"?":7}`, "?", position, 1)) }
		withEachCut(t, id(1)+"=", want, func(l *lake) { l.write(1, `{"a":"large"}`) }, update, update)
	}
}

// The events are also those of a new shard beside an idle one, whose rows must not be removed.
func TestATruncationMarksRowsFromBeforeItsTableWasRenamed(t *testing.T) {
	old, later := emitting(0, "old", "", "k", "c", `{}`), emitting(1, "new", "", "l", "c", `{}`)
	truncate := emitting(0, "new", "", "", "t", "null")
	withEachCut(t, "k=", "unapplied kafka_key 1", old, truncate)
	withEachCut(t, "k=", "unapplied kafka_key 1", old, later, truncate, truncate)
	withEachCut(t, "k= m=", "", old, later, emitting(0, "old", "", "m", "c", `{}`), truncate)
	const routed = `{"__dbz__physicalTableIdentifier":"db.public.old"}`
	withEachCut(t, routed+"=", "", emitting(0, "old", "", routed, "c", `{}`), truncate)
}

func TestARowThatAForgottenRemovalMayFollowIsMarked(t *testing.T) {
	r := parseRemovals(nil)
	for n := range maxRemovals + 1 {
		r.add([]byte(id(n)), place{Timestamp: int64(100 + n)})
	}
	for partition, want := range []string{"", "unapplied kafka_key 1"} {
		l := newLake(t)
		l.send(0, 1, "k", set("1"))
		l.send(int32(partition), 2, "k", set("2"))
		l.run()
		l.options.History.Removals = r.encode()
		l.send(1, 50, id(0), set("1"))
		l.send(1, 200, "recent", set("1"))
		l.run()
		l.expectCounts(want)
	}
}

func TestTheRemovalsOfARunDoNotDisplaceOneThatItNeeds(t *testing.T) {
	l := newLake(t)
	l.send(0, 100, "z", "")
	l.run()
	for n := range 2 * maxRemovals {
		l.send(0, 200, fmt.Sprint("k", n), "")
	}
	l.send(1, 50, "z", set("1"))
	if rows := l.run().Rows; rows != 0 {
		t.Errorf("%d deleted keys have returned", rows)
	}
}
