//go:build integration

package upsert

import (
	"testing"
)

func TestChangesThatEventsDoNotShowAreCounted(t *testing.T) {
	early := emitting(0, "x", onlyA, "k", "c", `{"a":"1"}`)
	for name, fields := range map[string]string{
		"required":    onlyA + `,{"field":"b","type":"string","optional":false}`,
		"now":         onlyA + `,{"field":"b","type":"int64","name":"io.debezium.time.MicroTimestamp","default":0}`,
		"random uuid": onlyA + `,{"field":"b","type":"string","default":"00000000-0000-0000-0000-000000000000"}`,
		"renamed":     `{"field":"b","type":"string","default":"d"}`,
	} {
		t.Run(name, func(t *testing.T) {
			later := emitting(0, "x", fields, "l", "c", `{}`)
			withEachCut(t, "k=1 l=", "unapplied b 1", early, later)
			withEachCut(t, "k=1 l=", "unapplied b 1", early, emitting(0, "x", fields, "k", "u", `{"a":"1",`+kept[1:]), later)
			withEachCut(t, "k= l=", "", early, later, emitting(0, "x", fields, "k", "r", `{}`))
		})
	}
	withEachCut(t, "k=|old l=|d m=|new", "unapplied b 1", emitting(0, "x", withDefault, "k", "c", `{"b":"old"}`),
		emitting(0, "x", onlyA, "l", "c", `{}`), emitting(0, "x", withDefault, "m", "c", `{"b":"new"}`))
	keyed := func(kind, value string) func(*lake) {
		key := `{"schema":{"type":"struct","fields":[{"field":"id","optional":false,"type":"` + kind + `"}]},"payload":{"id":` + value + `}}`
		return emitting(0, "x", onlyA, key, "u", `{}`)
	}
	withEachCut(t, `{"id":1}= {"id":2}=`, "", keyed("int32", "1"), keyed("int64", "2"))
	withEachCut(t, `{"id":"1"}= {"id":1}=`, "unapplied kafka_key 1", keyed("int32", "1"), keyed("string", `"1"`))
}
