//go:build integration

package storage

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/thresholds"
)

func TestCheckServesNoFlippedBitOfASegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResting(t)
		for bit := 0; r.flip(r.first(logSuffix), bit); bit++ {
			for offset := range 12 {
				time.Sleep(thresholds.DefaultTrustWindow)
				r.segments[0].damage.Store(nil)
				if got, err := r.read(ReadRequest{Offset: int64(offset)}); err == nil && !bytes.Equal(got, r.batches[offset/2]) {
					t.Fatalf("bit %d is flipped, and offset %d is read as % x", bit, offset, got)
				} else if err != nil && (!errors.Is(err, kafka.KafkaStorageError) || r.Damage() == nil) {
					t.Fatalf("bit %d is flipped: %v, with the damage %v", bit, err, r.Damage())
				}
				timestamp := int64(1000 + offset/2*10 + offset%2)
				if found, _, err := r.OffsetForTimestamp(timestamp, 14); err == nil && found.Offset != int64(offset) {
					t.Fatalf("bit %d is flipped, and the time of offset %d leads to %d", bit, offset, found.Offset)
				}
			}
			time.Sleep(thresholds.DefaultTrustWindow)
			r.segments[0].damage.Store(nil)
			if _, err := r.OpenSegment(0); err == nil {
				t.Fatalf("bit %d is flipped, and the segment may be compacted", bit)
			}
			r.flip(r.first(logSuffix), bit)
		}
	})
}
