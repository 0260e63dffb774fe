package replica

import (
	"context"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/image/imagetest"
)

func TestPartitionsKeepTheirResultsInEveryTopicState(t *testing.T) {
	hide := func(context.Context, kafka.TopicIDPartition, int64, int64, bool) (bool, error) { return true, nil }
	m := onDisk(t, Options{BrokerID: 1, Hide: hide})
	on := func(try func(*Partition) error) func(*image.Image) error {
		return func(img *image.Image) error {
			m.Apply(image.Empty(), image.Delta{Reset: true})
			m.Apply(img, image.Delta{Reset: true})
			p, err := m.Partition(kafka.TopicPartition{Topic: "t"})
			if err != nil {
				return err
			}
			return try(p)
		}
	}
	batch := func() record.Batch {
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(1, []byte("key"), nil)
		return builder.Build()
	}
	produce := func(p *Partition) error { return errorOf(p.Append(batch(), AppendRequest{Version: 9})) }
	operations := imagetest.Operations{
		"produce": on(produce),
		"produce to a former leader": on(func(p *Partition) error {
			p.superseded.Store(1)
			return produce(p)
		}),
		"append to a journal": on(func(p *Partition) error { return errorOf(p.Journal().Append(batch(), NoGuard)) }),
		"begin a transaction": on(func(p *Partition) error { return errorOf(p.BeginVerification(TransactionStart{})) }),
		"end a transaction": on(func(p *Partition) error {
			return errorOf(m.appendMarker(&Marker{TopicPartition: p.topicPartition, ProducerID: 7, Type: record.Abort}))
		}),
		"delete records":     on(func(p *Partition) error { return errorOf(p.DeleteRecords(t.Context(), 0)) }),
		"move the log start": on(func(p *Partition) error { return p.MoveLogStart(t.Context(), 0) }),
		"truncate":           on(func(p *Partition) error { return p.checkTruncation(p.state.Load(), -1) }),
	}
	datadriven.RunTest(t, "testdata/rules", func(*testing.T, *datadriven.TestData) string { return operations.Report() })
}

func errorOf[T any](_ T, err error) error { return err }
