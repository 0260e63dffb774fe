package replica

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/storage"
)

// rejectingStore fails every write while err is set.
type rejectingStore struct {
	storage.Store
	err error
}

func (s *rejectingStore) Set(key, value []byte) error {
	if s.err != nil {
		return s.err
	}
	return s.Store.Set(key, value)
}

func TestARetryOfDeleteRecordsFailsUntilTheOffsetIsSaved(t *testing.T) {
	store := &rejectingStore{Store: &mapStore{keys: map[string][]byte{}}}
	p := onDiskWith(t, Options{BrokerID: 1}, store).follow(t, replicated(0, 1))
	end := appendTo(t, p)
	p.log.SetHighWatermark(end)
	store.err = errors.New("the state database is full")
	for attempt := range 2 {
		if _, err := p.DeleteRecords(t.Context(), end); !errors.Is(err, store.err) {
			t.Errorf("attempt %d returned %v", attempt, err)
		}
	}
	store.err = nil
	if start, err := p.DeleteRecords(t.Context(), end); start != end || err != nil {
		t.Errorf("the log starts at %d, want %d: %v", start, end, err)
	}
}
