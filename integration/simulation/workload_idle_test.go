//go:build integration

package simulation

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// idlePartitions writes to one partition before the faults and to another never, and to both when all has healed. So
// nothing but metadata tells their replicas of a change.
func idlePartitions(a *actor) {
	writeSome := func(a *actor, p *partition, count int) {
		client := a.rawClient(kgo.DisableIdempotentWrite())
		defer client.Close()
		for range count {
			a.within(time.Minute, fmt.Sprint(p, " accepts a record"), func() error { return client.produce(a, p, true) })
		}
	}
	a.on(preparing, func(a *actor) {
		t := a.createTopic("idle", 2, oneOf[int16](a.random, 2, 3), a.drawSettings("idle")...)
		writeSome(a, t.partitions[0], 1+a.random.IntN(40))
		a.on(settling, func(a *actor) {
			for _, p := range t.partitions {
				writeSome(a, p, 1)
			}
		})
	})
}
