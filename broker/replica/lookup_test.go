package replica

import (
	"testing"

	"github.com/firnlog/firn/broker/record"
)

func TestTimestampAtIgnoresTheDeleteHorizon(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	p := m.follow(t, uploading(1))
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(1000, []byte("key"), nil)
	batch, _, err := new(record.Filter).Append(nil, builder.Build(), record.FilterOptions{
		Choose: record.All{}, DeleteHorizon: 9000,
	})
	if err != nil {
		t.Fatal(err)
	}
	end, err := p.Journal().Append(batch, NoGuard)
	if err != nil {
		t.Fatal(err)
	}
	p.log.SetHighWatermark(end)
	if got, ok := m.TimestampAt(p.topicPartition, 0); !ok || got != 1000 {
		t.Errorf("the timestamp is %d, %v; want 1000", got, ok)
	}
}

func TestTimestampAtNeverReturnsTheOldTimeOfAMarker(t *testing.T) {
	m := onDisk(t, Options{BrokerID: 1})
	p := m.follow(t, uploading(1))
	before := p.log.NowMs()
	for range maxMarkers + 1 {
		end, err := p.Journal().Append(record.NewEndMarker(7, 0, 1000, record.EndMarker{Type: record.Commit}), NoGuard)
		if err != nil {
			t.Fatal(err)
		}
		p.log.SetHighWatermark(end)
	}
	if got, ok := m.TimestampAt(p.topicPartition, maxMarkers); !ok || got < before {
		t.Errorf("before the last marker, the timestamp is %d, %v", got, ok)
	}
	if got, ok := m.TimestampAt(p.topicPartition, 0); ok {
		t.Errorf("before many markers, the timestamp is %d", got)
	}
}
