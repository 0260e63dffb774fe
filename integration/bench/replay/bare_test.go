//go:build linux && integration

package replay

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
)

// withBare has a client work with a bare server, and returns what either has failed with.
func withBare(t *testing.T, bare Bare, work func(address string) error) error {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- bare.Serve(ctx, listener) }()
	err = work(listener.Addr().String())
	stop()
	return errors.Join(err, <-served)
}

func batchOfSize(size int) Batch {
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(1, nil, make([]byte, size))
	builder.Append(1, nil, nil)
	return Batch{Data: builder.Build(), Records: 2}
}

func toBare(address string, partitions int, batch Batch, requests int64) Produce {
	return Produce{
		Address: address, Topic: BareTopic, Partitions: partitions, Acks: AcksLeader, Batch: batch, Connections: 1,
		InFlight: 4, Requests: requests,
	}
}

func TestABareServerSendsWhatItHasWritten(t *testing.T) {
	for _, size := range []int{10, 16 << 10, 1 << 20} {
		dir, batch := t.TempDir(), batchOfSize(size)
		want := int64(2 * 7 * len(batch.Data))
		var fetched Fetched
		err := withBare(t, Bare{Dir: dir}, func(address string) (err error) {
			if _, err := toBare(address, 2, batch, 2*7).Run(t.Context()); err != nil {
				return err
			}
			fetched, err = Fetch{
				Address: address, Topic: BareTopic, Consumers: 2, Batch: batch, Batches: 7, Bytes: want / 2,
				MaxBytes: int32(3*len(batch.Data) + 1),
			}.Run(t.Context())
			return err
		})
		if err != nil || fetched.Bytes != want || fetched.Latency.Count() != 2*3 {
			t.Fatalf("batches of %d bytes: %d of %d bytes are fetched: %v", size, fetched.Bytes, want, err)
		}
		if file, err := os.ReadFile(filepath.Join(dir, "1-0")); !slices.Equal(file, slices.Repeat(batch.Data, 7)) {
			t.Errorf("batches of %d bytes: a file of %d: %v", size, len(file), err)
		}
	}
}

func TestABareServerChecksTheCRC(t *testing.T) {
	batch := batchOfSize(100)
	batch.Data[len(batch.Data)-1]++
	err := withBare(t, Bare{Dir: t.TempDir()}, func(address string) error {
		_, err := toBare(address, 1, batch, 1).Run(t.Context())
		return err
	})
	if err == nil {
		t.Error("a damaged batch is taken")
	}
}

func TestABareServerRemovesItsOldestFiles(t *testing.T) {
	dir, batch := t.TempDir(), batchOfSize(100)
	size := int64(len(batch.Data))
	err := withBare(t, Bare{Dir: dir, SegmentBytes: 2 * size, RetentionBytes: 3 * size}, func(address string) error {
		_, err := toBare(address, 1, batch, 9).Run(t.Context())
		return err
	})
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	for i := range files {
		files[i] = filepath.Base(files[i])
	}
	if want := []string{"0-2", "0-3", "0-4"}; err != nil || !slices.Equal(files, want) {
		t.Errorf("there are %v, not %v: %v", files, want, err)
	}
}
