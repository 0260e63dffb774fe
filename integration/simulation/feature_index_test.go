//go:build integration

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const indexesSearched = "every index in the bucket had its segment"

// indexing gives topics firn.index, and changes or removes it during the storm.
func indexing(a *actor) {
	a.equip = append(a.equip, func(_ *node, d *firn.Dependencies) { d.Thresholds.IndexBlockBytes = 300 })
	draw := func(random *rand.Rand) []string {
		return []string{setting(settings.Index, oneOf(random, "key", "key", "header:trace", ""))}
	}
	a.vary(draw)
	a.work(func(a *actor) {
		admin := a.admin(kgo.RequestRetries(0))
		defer admin.Close()
		for ; a.operating(); time.Sleep(upTo(a.random, 15*time.Second)) {
			tiered := slices.DeleteFunc(a.placements(), func(p placement) bool { return p.Tier == nil || p.Tier.Segments == 0 })
			if len(tiered) > 0 {
				_ = a.alterTopic(admin, oneOf(a.random, tiered...).name.Topic, draw(a.random)) // either value will do
			}
		}
	})
	a.on(probing, noLeakedIndexes)
}

// noLeakedIndexes checks that no index outlives its segment. noLeakedObjects checks that the segments are deleted.
func noLeakedIndexes(a *actor) {
	a.within(retryTimeout, "every index has its segment", func() error {
		time.Sleep(time.Second)
		var indexed []segment.Key
		present := map[string]bool{}
		a.must("list the bucket", a.bucket.List(context.Background(), "", "", func(object objectstore.ObjectInfo) error {
			if key, err := segment.ParseIndexKey(object.Key); err == nil {
				indexed = append(indexed, key)
			}
			present[object.Key] = true
			return nil
		}))
		for _, key := range indexed {
			if !present[key.String()] && !a.excuse("leftover-index", a.isLeftover(key.IndexKey())) {
				return fmt.Errorf("the bucket still has %s", key.IndexKey())
			}
		}
		a.reach(indexesSearched, min(len(indexed), 1))
		return nil
	})
}
