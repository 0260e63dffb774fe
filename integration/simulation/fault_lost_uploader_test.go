//go:build integration

package simulation

import (
	"errors"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// lostUploader delays the last upload of a deleted topic, and takes down the broker whose turn it is. Another replica
// has to take over, or that broker after its restart.
func lostUploader(e *episode) {
	then := oneOf(e.random, objectstoretest.Refuse(), objectstoretest.Stall(), objectstoretest.LoseAnswer(),
		objectstoretest.Delay(upTo(e.random, e.session)))
	repair := e.breakBucket(nil, objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: then})
	var n *node
	if holdsWithin(10*time.Second, func() (err error) { n, err = e.claimUploader(); return err }) != nil {
		repair()
		return
	}
	time.Sleep(upTo(e.random, oneOf(e.random, time.Millisecond, e.session)))
	e.endSomehow(n)
	repair()
	if e.random.IntN(3) > 0 {
		e.last(n)
	}
	n.start()
}

func (e *episode) claimUploader() (*node, error) {
	if img := e.newestImage(); img != nil {
		for deleted := range img.DeletedTopics() {
			uploaders := deleted.Topic.Partitions[0].ISR
			if deleted.Pending() && len(uploaders) > 0 && e.claim(e.nodeOf(uploaders[0])) {
				return e.nodeOf(uploaders[0]), nil
			}
		}
	}
	return nil, errors.New("no last upload is pending")
}
