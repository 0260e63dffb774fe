package metastore

import (
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Leader epoch 0 uses the versions that level 1 has for every other epoch, so older nodes read it, as "unknown".
func TestEndEpochZeroIsStoredApartFromUnknown(t *testing.T) {
	for _, known := range []bool{false, true} {
		tier := image.TierState{End: 10, Segments: 1, EndsInEpochZero: known}
		value := encodeTier(&tier)
		if parsed, err := parseTier(value); err != nil || *parsed != tier || known != (value[0] == recordVersion3) {
			t.Errorf("%+v is stored as % x and read as %+v, %v", tier, value, parsed, err)
		}
		for level, want := range []bool{false, known} {
			cmd := command.AtLevel(command.CommitSegment{EndsInEpochZero: known, Entry: command.SegmentEntry{
				EndOffset: 10, UploadID: id("upload"), DataBytes: 100, ObjectBytes: 110, TailBytes: 10,
			}}, int16(level))
			decoded, err := command.Decode(command.Encode(cmd))
			if err != nil || decoded.(command.CommitSegment).EndsInEpochZero != want {
				t.Errorf("at level %d, %+v is read as %+v, %v", level, cmd, decoded, err)
			}
		}
	}
}
