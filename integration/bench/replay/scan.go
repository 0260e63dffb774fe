//go:build linux

package replay

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Scan is one consumer that reads all partitions of a topic once. Like the Java consumer, it asks for 1 MiB of each
// partition and 50 MiB in all, and moves the partitions that returned records to the end of its next request. It
// decodes only the headers of batches.
type Scan struct {
	Address    string
	Topic      string
	Partitions int
	EndOffset  int64 // of each partition
}

// Run fails unless it gets every offset once and in order. The result has no latencies.
func (s Scan) Run(ctx context.Context) (Fetched, error) {
	conn, release, err := dial(ctx, s.Address)
	if err != nil {
		return Fetched{}, err
	}
	defer release()
	c := scanner{Scan: s, conn: conn}
	for partition := range int32(s.Partitions) {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition, wanted.PartitionMaxBytes = partition, 1<<20
		c.unfinished = append(c.unfinished, wanted)
	}
	var total int64
	began := time.Now()
	for len(c.unfinished) > 0 {
		size, err := c.fetch()
		if err != nil {
			return Fetched{}, fmt.Errorf("fetch from %s: %w", s.Topic, err)
		}
		total += size
	}
	return Fetched{Bytes: total, Elapsed: time.Since(began)}, nil
}

type scanner struct {
	Scan
	conn       net.Conn
	unfinished []kmsg.FetchRequestTopicPartition
	frame      []byte // of the last response
}

// fetch returns the size of the batches that it got.
func (c *scanner) fetch() (size int64, err error) {
	request := kmsg.NewPtrFetchRequest()
	request.SetVersion(fetchVersion)
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes, request.SessionEpoch = 500, 1, 50<<20, -1
	request.Topics = []kmsg.FetchRequestTopic{{Topic: c.Topic, Partitions: c.unfinished}}
	if _, err := c.conn.Write(encode(request)); err != nil {
		return 0, err
	}
	var header [4 + 4 + 1]byte // size, correlation id, no tags
	if _, err := io.ReadFull(c.conn, header[:]); err != nil {
		return 0, err
	}
	rest := max(0, 4+int(binary.BigEndian.Uint32(header[:]))-len(header))
	c.frame = slices.Grow(c.frame[:0], rest)[:rest]
	if _, err := io.ReadFull(c.conn, c.frame); err != nil {
		return 0, err
	}
	response := kmsg.FetchResponse{Version: fetchVersion}
	if err := response.ReadFrom(c.frame); err != nil {
		return 0, err
	}
	if response.ErrorCode != 0 {
		return 0, kafka.Errno(response.ErrorCode)
	}
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			if err := c.advance(p); err != nil {
				return 0, fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			size += int64(len(p.RecordBatches))
		}
	}
	return size, nil
}

func (c *scanner) advance(p *kmsg.FetchResponseTopicPartition) error {
	at := slices.IndexFunc(c.unfinished, func(w kmsg.FetchRequestTopicPartition) bool {
		return w.Partition == p.Partition
	})
	switch {
	case p.ErrorCode != 0:
		return kafka.Errno(p.ErrorCode)
	case len(p.RecordBatches) == 0:
		return nil
	case at < 0:
		return fmt.Errorf("got %d bytes without asking for them", len(p.RecordBatches))
	}
	wanted := c.unfinished[at]
	for data := p.RecordBatches; len(data) > 0; {
		batch, rest, err := record.Next(data)
		if err != nil {
			return err
		}
		if batch.BaseOffset() != wanted.FetchOffset {
			return fmt.Errorf("got offset %d, want %d", batch.BaseOffset(), wanted.FetchOffset)
		}
		wanted.FetchOffset, data = batch.NextOffset(), rest
	}
	c.unfinished = slices.Delete(c.unfinished, at, at+1)
	if wanted.FetchOffset < c.EndOffset {
		c.unfinished = append(c.unfinished, wanted)
	}
	return nil
}
