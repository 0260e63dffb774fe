package fetch

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// archivedObject is a bucket in which one object is archived.
type archivedObject struct {
	segment.Getter
	upload string
}

func (a archivedObject) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	if strings.Contains(key, a.upload) {
		return 0, objectstore.ErrArchived
	}
	return a.Getter.Get(ctx, key, offset, dst)
}

// Clients retry a storage error for ever, so the stream of such a consumer is never silent.
func TestReadAheadBehindAnUnreadableObjectYieldsToOtherConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const batches, unreadable = 40, 14 // segments of 4 MB
		s := newSteadyStore(t)
		s.add(50, batches, 100_000)
		other := s.remote.next
		s.add(1, 1500, 100_000)
		archived := archivedObject{
			objectstore.NewScheduled(s, objectstore.NewLimiter()), s.remote.entries[unreadable].UploadID.Hex(),
		}
		reader := s.reader(func(o *Options) { o.Bucket = archived })
		var retries sync.WaitGroup
		defer retries.Wait()
		stuck, disconnect := context.WithCancel(t.Context())
		defer disconnect()
		consume(t, reader, stuck, 0, unreadable*batches, nil)
		retries.Go(func() {
			for stuck.Err() == nil && readOnce(stuck, reader, stuck, unreadable*batches, other).err != nil {
				time.Sleep(500 * time.Millisecond)
			}
		})
		time.Sleep(10 * time.Minute)
		held, began := s.remote.metric("firn_tier_fetch_cache_bytes"), time.Now()
		consume(t, reader, connection(t), other, s.remote.next, nil)
		if rate := 150 / time.Since(began).Seconds(); rate < 180 {
			t.Errorf("a healthy consumer gets %.0f MB/s beside %.0f MiB that nobody can read", rate, held/mib)
		}
	})
}
