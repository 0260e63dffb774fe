package replica

import (
	"context"
	"testing"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// searchedRemote is a RemoteLog whose look-ups by time call a function.
type searchedRemote struct {
	RemoteLog
	search func() (storage.TimestampOffset, bool, error)
}

func (r *searchedRemote) OffsetForTimestamp(context.Context, kafka.TopicIDPartition, int64) (
	storage.TimestampOffset, bool, error,
) {
	return r.search()
}

func TestALookUpByTimeFindsASegmentThatIsDeletedLocallyMeanwhile(t *testing.T) {
	remote := &searchedRemote{}
	p := onDisk(t, Options{BrokerID: 1, Remote: remote}).follow(t, uploading(1))
	seal := func() int64 {
		end := appendTo(t, p)
		if err := p.log.Roll(); err != nil {
			t.Fatal(err)
		}
		p.log.SetHighWatermark(end)
		return end
	}
	first, second := seal(), seal()
	seal()
	if _, err := p.log.MoveLocalStart(first, "retention"); err != nil {
		t.Fatal(err)
	}
	want := storage.TimestampOffset{Offset: first, Timestamp: 1}
	remote.search = func() (storage.TimestampOffset, bool, error) {
		if p.log.LocalLogStartOffset() == second {
			return want, true, nil
		}
		_, err := p.log.MoveLocalStart(second, "retention") // uploaded after this search has read the manifest
		return storage.TimestampOffset{}, false, err
	}
	found, err := p.FindOffset(t.Context(), OffsetQuery{Timestamp: 1, CurrentLeaderEpoch: kafka.NoLeaderEpoch})
	if err != nil || found != want {
		t.Errorf("found %+v, %v; want %+v", found, err, want)
	}
}
