package metastore

import (
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

func TestEndEpochZeroIsStoredApartFromUnknown(t *testing.T) {
	for _, known := range []bool{false, true} {
		tier := image.TierState{End: 10, Segments: 1, EndsInEpochZero: known}
		value := encodeTier(&tier)
		if parsed, err := parseTier(value); err != nil || *parsed != tier || known != (value[0] == recordVersion3) {
			t.Errorf("%+v is stored as % x and read as %+v, %v", tier, value, parsed, err)
		}
		cmd := command.CommitSegment{EndsInEpochZero: known, Entry: command.SegmentEntry{
			EndOffset: 10, UploadID: id("upload"), DataBytes: 100, ObjectBytes: 110, TailBytes: 10,
		}}
		decoded, err := command.Decode(command.Encode(cmd))
		if err != nil || decoded.(command.CommitSegment).EndsInEpochZero != known {
			t.Errorf("%+v is read as %+v, %v", cmd, decoded, err)
		}
	}
}
