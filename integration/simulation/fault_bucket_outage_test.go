//go:build integration

package simulation

import (
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// bucketOutage makes requests to the bucket fail, hang or arrive late. It affects one node or all, and one kind of
// request or all.
func bucketOutage(e *episode) {
	var n *node
	if e.random.IntN(3) == 0 {
		n = e.target(e.nodes())
	}
	when := objectstoretest.Always()
	if e.random.IntN(3) == 0 {
		when = objectstoretest.On(oneOf(e.random, objectstore.OpPut, objectstore.OpGet, objectstore.OpDelete, objectstore.OpList))
	}
	then := oneOf(e.random, objectstoretest.Refuse(), objectstoretest.Refuse(), objectstoretest.LoseAnswer(), objectstoretest.Stall(),
		objectstoretest.CutAfter(e.random.IntN(2000)), objectstoretest.Delay(upTo(e.random, 4*e.session)))
	repair := e.breakBucket(n, objectstoretest.Rule{When: when, Then: then})
	time.Sleep(upTo(e.random, 8*e.session))
	e.last(nil)
	repair()
}
