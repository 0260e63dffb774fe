package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

func TestTheNextFetchTakesOverARemoteReadThatStillServesIt(t *testing.T) {
	request := storage.RemoteReadRequest{Offset: 5, MaxBytes: 100, UpTo: 10}
	for name, c := range map[string]struct {
		later     remoteRead
		takenOver bool
	}{
		"same":         {remoteRead{request: request}, true},
		"other offset": {remoteRead{request: storage.RemoteReadRequest{Offset: 6, MaxBytes: 100, UpTo: 10}}, false},
		"lower end":    {remoteRead{request: storage.RemoteReadRequest{Offset: 5, MaxBytes: 100, UpTo: 9}}, false},
		"erasure":      {remoteRead{request: request, view: logView{erasure: 1}}, false},
		"new epoch":    {remoteRead{request: request, view: logView{epoch: 1}}, false},
	} {
		var reads remoteReads
		p, earlier := new(Partition), &remoteRead{request: request, fetch: &Fetch{}}
		reading, _ := reads.add(t.Context(), p, earlier)
		c.later.fetch = &Fetch{}
		started, _ := reads.add(t.Context(), p, &c.later)
		if (started == nil) != c.takenOver || (reading.Err() == nil) != c.takenOver ||
			(reads.remove(t.Context(), p, earlier) == c.later.fetch) != c.takenOver {
			t.Errorf("%s: want taken over = %v, and otherwise cancelled", name, c.takenOver)
		}
	}
}

func TestRemoteReadsAreBoundedAndEveryConsumerGetsSome(t *testing.T) {
	var reads remoteReads
	for _, want := range []int{maxRemoteReads, minRemoteReads} {
		consumer, cancel := context.WithCancel(t.Context())
		t.Cleanup(cancel)
		started := 0
		for range maxRemoteReads + 1 {
			if _, accepted := reads.add(consumer, new(Partition), &remoteRead{}); accepted {
				started++
			}
		}
		if started != want {
			t.Errorf("%d reads have started, want %d", started, want)
		}
	}
}

func TestPipelinedFetchesOfOnePartitionStartFewRemoteReads(t *testing.T) {
	var reads remoteReads
	p, started := new(Partition), 0
	for range 2 * maxRemoteReads {
		waiting := &Fetch{cold: map[*Partition]*pendingRead{p: {}}}
		if _, accepted := reads.add(t.Context(), p, &remoteRead{fetch: waiting}); accepted {
			started++
		}
	}
	if started != fewRemoteReads {
		t.Errorf("%d reads have started, want %d", started, fewRemoteReads)
	}
}

func TestAFetchWithRecordsWaitsOnlyBrieflyForThousandsOfRemoteReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, partitions := somePartitions(1)
		p := partitions[0]
		f := &Fetch{manager: m, params: FetchParams{MaxBytes: 100}}
		f.cold, f.gathering.outstanding = map[*Partition]*pendingRead{p: {remote: true}}, 4000
		f.coldDone(p, 1, storage.RemoteReadResult{Data: []byte("records")}, nil)
		defer f.abandonCold()
		for _, want := range []bool{false, true} {
			time.Sleep(60 * time.Millisecond)
			if got := f.coldArrived(nil); got != want {
				t.Errorf("the wait is over = %v, want %v", got, want)
			}
		}
	})
}
