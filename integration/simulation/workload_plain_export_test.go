//go:build integration

package simulation

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore"
)

const plainExportContinued = "a plain export added rows to those of an earlier run"

// plainExport continues an export to Parquet files run after run. Some runs are killed, or their requests fail.
func plainExport(a *actor) {
	l := &lake{plain: true, bucket: objectstore.NewMemory(), layout: export.Layout{Compression: "none"}}
	a.onSetback = append(a.onSetback, l.setBack)
	a.on(preparing, func(a *actor) {
		topics := a.sharedTopics() // the last one is the most likely to lose records
		l.topic = oneOf(a.random, oneOf(a.random, topics...), topics[len(topics)-1])
	})
	a.work(func(a *actor) {
		client := a.client()
		defer client.Close()
		for rows := int64(0); !a.over(); time.Sleep(upTo(a.random, 8*time.Second)) {
			result, _ := l.export(a, client, true) // it is traced
			a.reach(plainExportContinued, int(min(rows, result.Rows, 1)))
			rows += result.Rows
		}
	})
	a.on(checking, l.check)
}

// plainRows returns the rows of all files as records, by partition. It also collects the gaps of all runs.
func (l *lake) plainRows(a *actor) map[int32][]*kgo.Record {
	all := map[int32][]*kgo.Record{}
	for key, data := range l.bucket.AllVersions() {
		if strings.HasSuffix(key, ".parquet") {
			addRows(a, all, key, data, func(int64) bool { return false })
		}
	}
	plans := export.Ledger{Bucket: l.bucket}
	newest, err := plans.Newest(a.ended)
	a.must("read the newest plan", err)
	for number := 1; newest != nil && number <= newest.Number; number++ {
		plan, err := plans.Plan(a.ended, number)
		a.must("read a plan", err)
		totals, _, err := plans.Done(a.ended, plan)
		a.must("read the result of a plan", err)
		l.gaps = append(l.gaps, totals.Gaps...)
	}
	return all
}
