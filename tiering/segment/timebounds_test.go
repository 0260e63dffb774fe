package segment_test

import (
	"bytes"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

func TestTimeBoundsCoverEveryRecord(t *testing.T) {
	for _, test := range []struct {
		timestamps []int64
		min        int64
		bounded    bool
	}{
		{[]int64{50, 7, 60}, 7, true}, {[]int64{-1, 9, 0}, 0, true}, {[]int64{-1, -1}, -1, true}, {[]int64{50, -2}, 50, false},
	} {
		options := record.PlainProducer()
		options.BaseOffset, options.Codec = 100, record.Zstd
		builder := record.NewBuilder(options)
		for _, timestamp := range test.timestamps {
			builder.Append(timestamp, nil, nil)
		}
		b := built{data: builder.Build()}
		tail := tailFor(b, 100, 110)
		tail.WantsTimeBounds = true
		entry := newObject(t, b, tail).Tail.Entry()
		if entry.MinTimestamp != test.min || (entry.Flags&command.HasTimeBounds != 0) != test.bounded {
			t.Errorf("%v: %+v", test.timestamps, entry)
		}
	}
}

func TestTimeBoundsThatAreGivenAreTrustedUntilVerified(t *testing.T) {
	b := threeBatches()
	tail := tailFor(b, 100, 110)
	tail.WantsTimeBounds, tail.TimeBounds.Min = true, record.MinimumOf(1001)
	data := bytesOf(t, newObject(t, b, tail))
	if _, err := segment.Verify(t.Context(), bytes.NewReader(data), int64(len(data))); !segment.IsCorrupt(err) {
		t.Errorf("a wrong minimum is verified with %v", err)
	}
}

func TestTimeBoundsInTheGoldenObject(t *testing.T) {
	const file = "testdata/object-timebounds.golden"
	b := threeBatches()
	tail := tailFor(b, 100, 110)
	tail.WantsTimeBounds = true
	object := newObject(t, b, tail)
	golden.Check(t, file, annotate(bytesOf(t, object)))
	if want := (segment.TimeBounds{Min: record.MinimumOf(1000), Max: 1030}); object.Tail.TimeBounds != want {
		t.Errorf("the time bounds are %+v, want %+v", object.Tail.TimeBounds, want)
	}
}
