package replica

import (
	"errors"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
)

func TestACorruptFollowerWithdrawsItsLocalStartWhileTieredStorageIsDisabled(t *testing.T) {
	const segment = "log/t-0/00000000000000000000.log"
	disk, store := vfs.NewMem(), &mapStore{keys: map[string][]byte{}}
	m := loaded(t, disk, store)
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(1, []byte("key"), []byte("value"))
	p := m.follow(t, replicated(0, 1))
	_, err := p.Journal().Append(builder.Build(), NoGuard)
	if err := errors.Join(err, p.log.Roll(), m.options.Logs.Close()); err != nil {
		t.Fatal(err)
	}

	m = loaded(t, disk, store)
	p = m.follow(t, emptied(1, 2, 1).WithTier(p.id, &image.TierState{End: 1, Segments: 1}))
	if next, err := p.NextFetch(); err != nil || !next.LocalStart.Reported {
		t.Fatalf("the intact follower sends %+v, %v", next, err)
	}
	m.TakeChanged()
	if err := disk.Remove(segment); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Journal().Read(t.Context(), 0, 1<<20); err == nil || p.log.Damage() == nil {
		t.Fatalf("the read does not find the missing segment: %v", err)
	}
	m.Wake(kafka.TopicPartition{Topic: "t"})
	if next, err := p.NextFetch(); err != nil || next.LocalStart.Reported || !slices.Contains(m.TakeChanged(), p) {
		t.Errorf("the corrupt follower sends %+v, or does not tell its fetcher: %v", next, err)
	}
}
