package metastore

import (
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/metastore/image"
)

func TestABlockedWatcherHoldsUpNeitherTheLatestImageNorUnboundedMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatchers(image.Empty(), func(*image.Image) {})
		release := make(chan struct{})
		var seen []image.Delta
		w.add(func(_ *image.Image, delta image.Delta) {
			<-release
			seen = append(seen, delta)
		})
		go w.run()
		synctest.Wait()
		const last = maxUpdates + 2
		for index := uint64(1); index <= last; index++ {
			img := image.Empty().With(func(next *image.Image) { next.Index = index })
			w.publish(update{image: img, delta: image.Delta{Index: index, FeaturesChanged: true}})
		}
		if latest, told := w.latest.Load().Index, w.told.Load(); latest != last || told != 0 {
			t.Errorf("the latest index is %d, and the watchers know %d", latest, told)
		}
		close(release)
		w.end()
		synctest.Wait()
		if len(seen) != 3 || !seen[1].Reset || seen[1].Index != last-1 || seen[2].Reset || w.told.Load() != last {
			t.Errorf("the watcher got %d updates, and knows index %d", len(seen), w.told.Load())
		}
	})
}
