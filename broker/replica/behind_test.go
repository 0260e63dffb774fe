package replica

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
)

// largeBatch has one record of half a MB.
func largeBatch(offset int64) record.Batch {
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(1, nil, make([]byte, 500_000))
	batch := builder.Build()
	batch.SetBaseOffset(offset)
	batch.SetLeaderEpoch(0)
	return batch
}

func TestWhoIsFarBehindIsHeavyWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := heavy.New(heavy.InMemory())
		m := onDisk(t, Options{BrokerID: 1, Heavy: budget})
		p := m.follow(t, replicated(0, 1))
		for range 8 {
			if _, err := p.Journal().Append(largeBatch(0), NoGuard); err != nil {
				t.Fatal(err)
			}
		}
		if !budget.Shared() {
			t.Error("appends are no live traffic")
		}
		for offset, want := range map[int64]bool{0: true, 2: true, 3: false, 7: false, 8: false} {
			result := m.Fetch(t.Context(), FetchParams{MaxBytes: 1}, []FetchPartition{{
				Partition: p, Offset: offset, MaxBytes: 1, LastFetchedEpoch: kafka.NoLeaderEpoch,
			}}, nil).Results()[0]
			if result.Err != nil || want != (result.Heavy == budget) {
				t.Errorf("from %d: heavy is not %v, %v", offset, want, result.Err)
			}
			result.Release()
		}
	})
}

func TestAFollowerIsLiveOnlyIfProducersMayWaitForIt(t *testing.T) {
	var records []byte
	for offset := range int64(8) {
		records = append(records, largeBatch(offset)...)
	}
	for committed, live := range map[int64]bool{0: true, 100: false} {
		synctest.Test(t, func(t *testing.T) {
			budget := heavy.New(heavy.InMemory())
			p := onDisk(t, Options{BrokerID: 1, Heavy: budget}).follow(t, replicated(0, 2, 1))
			torn := records[:len(records)-5]
			if err := p.TakeFetched(0, Fetched{Records: torn, HighWatermark: committed}); err != nil || budget.Shared() != live {
				t.Errorf("with %d committed: live is not %v, %v", committed, live, err)
			}
			read, err := p.log.Read(storage.ReadRequest{MaxBytes: len(records), UpTo: 8})
			defer read.Region.Release()
			got := make([]byte, read.Size)
			read.Region.ReadAt(got, 0)
			if err != nil || !bytes.Equal(got, records[:len(records)/8*7]) {
				t.Errorf("with %d committed the log has %d bytes: %v", committed, len(got), err)
			}
		})
	}
}
