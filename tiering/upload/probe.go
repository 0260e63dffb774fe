package upload

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// failuresBeforeProbing is how many uploads of a broker may fail in a row before the bucket is taken to be down: two
	// attempts for each segment that a failing partition uploads at a time.
	failuresBeforeProbing = 2 * minAhead
	// probeTimeout is the deadline of one small request to an object store.
	probeTimeout = 30 * time.Second
)

// noteResult counts consecutive failed uploads. One that was cancelled says nothing about the bucket.
func (u *Uploader) noteResult(ctx context.Context, err error) {
	switch {
	case err == nil:
		u.failures.Store(0)
	case !errors.Is(ctx.Err(), context.Canceled):
		u.failures.Add(1)
	}
}

// probe returns an error while the bucket is down. It comes before an upload takes a reserved id: the id of a failed
// upload stays in the metadata until the bucket can be listed, so retries during an outage must not use any. The probe
// is a write, since a bucket may reject writes only.
func (u *Uploader) probe(ctx context.Context) error {
	if u.failures.Load() < failuresBeforeProbing {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(probeTimeout, u.options.Deadline))
	defer cancel()
	const text = "firn writes this object to find out whether uploads can resume. It may be deleted.\n"
	key := u.options.ClusterID.Hex() + "/probe"
	options := objectstore.PutOptions{
		CRC32C: crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli)), HasCRC32C: true,
	}
	if err := u.options.Bucket.Put(ctx, key, strings.NewReader(text), int64(len(text)), options); err != nil {
		return fmt.Errorf("the bucket still rejects writes: %w", err)
	}
	u.failures.Store(0)
	if err := u.options.Bucket.Delete(ctx, key); err != nil {
		u.options.Logger.Info("failed to delete the probe object, which is harmless", "key", key, "err", err)
	}
	return nil
}
