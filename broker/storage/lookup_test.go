package storage

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/record"
)

func TestAFollowerKnowsTheRecordWithTheLargestTimestampAfterARestart(t *testing.T) {
	d, m, l := follower(t, Config{IndexIntervalBytes: 4096})
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(9000, nil, []byte("newest"))
	builder.Append(8000, nil, []byte("last"))
	_, err := l.AppendFetched(5, sent(builder.Build(), 3, 2))
	if err := errors.Join(err, l.Flush(), l.saveCheckpoint(), m.Close()); err != nil {
		t.Fatal(err)
	}
	m, l = d.open(t, Config{IndexIntervalBytes: 4096})
	if found, _, err := l.MaxTimestamp(5); err != nil || found.Offset != 3 {
		t.Errorf("got %+v, %v; want offset 3", found, err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}
