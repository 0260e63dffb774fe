package fetch

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

func TestManyReadersOfAChunkShareOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.bigSegment(3)
		r.delay = 100 * time.Millisecond
		// With less memory, the chunk size depends on how many readers arrive before the first download starts.
		reader := r.reader(func(o *Options) { o.MemoryBytes = 1024 * mib })
		// Of readers that come at the same moment each may decode the manifest; those that come later have it.
		if _, err := reader.options.Manifests.Get(t.Context(), tp); err != nil {
			t.Fatal(err)
		}
		var wait sync.WaitGroup
		for i := range 50 {
			wait.Go(func() {
				result, err := r.read(reader, int64(i%30), mib/2)
				if err != nil || len(result.Data) == 0 {
					t.Errorf("%d bytes, %v", len(result.Data), err)
					return
				}
				result.Release()
			})
		}
		wait.Wait()
		if got := r.requests(); !slices.Equal(got, []string{"0 chunk 0"}) {
			t.Errorf("%q", got)
		}
		if r.listed != 1 {
			t.Errorf("the manifest was decoded %d times", r.listed)
		}
		if held := r.metric("firn_tier_fetch_held_bytes"); held != 0 {
			t.Errorf("%v bytes are held by nobody", held)
		}
	})
}

func TestAChunkThatArrivesDamagedIsAskedForOnceMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.bigSegment(3)
		reader := r.reader()
		r.tail(reader, 0)
		r.damage = 1
		result, err := r.read(reader, 0, 1)
		must(t, err)
		if !bytes.HasPrefix(r.data[0], result.Data) {
			t.Error("damaged data was answered")
		}
		result.Release()
		if got := r.requests(); !slices.Equal(got, []string{"0 tail", "0 chunk 0", "0 chunk 0"}) {
			t.Errorf("%q", got)
		}
	})
}

func TestAnObjectThatStaysDamagedIsAnErrorAndNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.bigSegment(3)
		reader := r.reader()
		r.tail(reader, 0)
		r.damage = 2
		if _, err := r.read(reader, 0, mib); kafka.CodeOf(err) != kafka.KafkaStorageError {
			t.Errorf("%v", err)
		}
		if corrupt := r.metric("firn_tier_corrupt_objects_total"); corrupt != 1 {
			t.Errorf("%v corrupt objects", corrupt)
		}
		result, err := r.read(reader, 0, mib) // it was the network after all
		must(t, err)
		result.Release()
	})
}

// A scan of many segments does not fill the memory with their tails.
