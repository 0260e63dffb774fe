//go:build integration

package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// addPartitions grows a shared topic while clients use it. The workloads that pick partitions as they go find the new ones.
func addPartitions(a *actor) {
	a.work(func(a *actor) {
		admin, client := a.admin(), a.rawClient(kgo.DisableIdempotentWrite())
		defer admin.Close()
		defer client.Close()
		t := oneOf(a.random, a.sharedTopics()...)
		for range 2 {
			time.Sleep(upTo(a.random, 20*a.session))
			grown := a.withPartitions(*t, len(t.partitions)+1)
			for !a.over() && client.produce(a, grown.partitions[len(t.partitions)], true) != nil {
				ctx, cancel := request()
				_, _ = admin.UpdatePartitions(ctx, len(grown.partitions), t.name) // the write shows whether it has worked
				cancel()
				time.Sleep(a.session / 2)
			}
			if a.over() {
				return
			}
			a.tracef("%s has %d partitions", t.name, len(grown.partitions))
			t = a.publish(grown)
		}
	})
}
