package upsert

import (
	"fmt"
	"testing"
)

func BenchmarkDebeziumEvents(b *testing.B) {
	l := newLake(b)
	for n := range 100_000 {
		l.send(0, 1, id(n), fmt.Sprintf(`{"before":null,"after":{"a":"%d","b":"user"},"source":{"version":"3.7.1.Final",`+
			`"connector":"postgresql","name":"db","ts_ms":1700000000000,"snapshot":"false","db":"postgres","sequence":null,`+
			`"schema":"public","table":"orders","txId":77,"lsn":%[1]d,"xmin":null},"op":"c","ts_ms":1700000000000}`, n))
	}
	records := l.pending
	b.ReportAllocs()
	for b.Loop() {
		l.pending = records
		c := l.collect()
		must(c.Prepare(b.Context(), l.table()))
		c.Close()
	}
}
