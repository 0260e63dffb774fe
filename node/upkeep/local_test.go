package upkeep

import (
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/settings"
)

func TestTheCleanerWaitsForUploadsThatGetOn(t *testing.T) {
	const now = 10_000_000
	patience := maxUploadWait.Milliseconds()
	segments := []storage.SegmentInfo{
		{EndOffset: 10, Sealed: true, LastAppendedAt: now - 3*patience},
		{EndOffset: 20, Sealed: true, LastAppendedAt: now - patience/2},
		{EndOffset: 30, LastAppendedAt: now},
	}
	for remoteEnd, want := range map[int64]bool{
		0:  false, // the first one has been waiting for too long: copies do not get on
		10: true,
		20: false, // what is left is not sealed
	} {
		if got := awaitsUpload(segments, remoteEnd, now); got != want {
			t.Errorf("the bucket has the log up to %d: %t, want %t", remoteEnd, got, want)
		}
	}
}

func TestOnlyATopicWithACodecIsCompressedAnew(t *testing.T) {
	cfg := settings.TopicConfig{CompressionGzipLevel: 3, CompressionLZ4Level: 5, CompressionZstdLevel: 7}
	for compression, want := range map[string]struct {
		codec record.Codec
		level int
	}{
		"producer":     {record.None, record.DefaultLevel},
		"uncompressed": {record.None, record.DefaultLevel},
		"gzip":         {record.Gzip, 3},
		"lz4":          {record.LZ4, 5},
		"zstd":         {record.Zstd, 7},
	} {
		cfg.CompressionType = compression
		if codec, level := compressedAnew(&cfg); codec != want.codec || level != want.level {
			t.Errorf("%s: %v at level %d, want %+v", compression, codec, level, want)
		}
	}
}
