package upload

import (
	"context"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// failuresBeforeProbing is the number of consecutive failed uploads after which a broker considers the bucket down. It
	// allows two attempts for each of the minAhead segments that one partition uploads concurrently.
	failuresBeforeProbing = 2 * minAhead
	// probeTimeout is the time limit for writing and deleting the probe object.
	probeTimeout = 30 * time.Second
)

// noteResult updates the count of consecutive failed uploads. A canceled upload counts too: it leaves its id in the
// metadata, and a moving log start offset can cancel every upload of an outage before its deadline.
func (u *Uploader) noteResult(err error) {
	if err == nil {
		u.failures.Store(0)
	} else {
		u.failures.Add(1)
	}
}

// probe tests the bucket once failuresBeforeProbing uploads have failed in a row, and returns an error while it is
// down. It must be called before an upload takes a reserved id: a failed upload's id stays in the metadata until the
// bucket can be listed, so retries during an outage must not use up ids. The test is a write, because a bucket may
// reject only writes.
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
