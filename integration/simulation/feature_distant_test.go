//go:build integration

package simulation

import (
	"github.com/firnlog/firn"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const readRepeated = "a slow read of the bucket was repeated"

// distantBucket gives the nodes' requests the latencies of Amazon S3, so that parallel ones end in any order and the
// slowest are repeated.
func distantBucket(a *actor) {
	rule := objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.At(objectstoretest.NewDistant(a.random.Uint64()))}
	a.equip = append(a.equip, func(_ *node, dependencies *firn.Dependencies) {
		dependencies.Bucket = objectstoretest.NewFaulty(dependencies.Bucket, nil, rule)
	})
}
