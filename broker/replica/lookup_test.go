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
