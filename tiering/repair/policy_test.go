package repair

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/segment"
)

func TestReplacementNeitherLosesRecordsNorBringsThemBack(t *testing.T) {
	lost := command.Summary{Flags: command.HasLostOffsets}
	for name, c := range map[string]struct {
		replacement
		want error
	}{
		"the same batches":                       {replacement{size: 50}, nil},
		"fewer batches":                          {replacement{size: 40}, errOtherRecords},
		"more batches":                           {replacement{size: 60}, errOtherRecords},
		"the log starts inside":                  {replacement{from: 5, size: 20}, nil},
		"the replica is less compacted":          {replacement{size: 60, replicaCleaned: 10, remoteCleaned: 20}, errLessCompacted},
		"a part is less compacted":               {replacement{from: 5, size: 50, remoteCleaned: 20}, errLessCompacted},
		"compaction has removed nothing":         {replacement{size: 50, remoteCleaned: 20}, nil},
		"the replica is more compacted":          {replacement{size: 40, replicaCleaned: 30, remoteCleaned: 20}, nil},
		"an erasure will read it":                {replacement{size: 60, erasures: []image.ErasureStage{image.ErasureDropping}}, nil},
		"an erasure may have passed it":          {replacement{size: 50, erasures: []image.ErasureStage{image.ErasureVerifying, image.ErasureRewriting}}, errErased},
		"the replica lacks the lost offsets too": {replacement{old: lost, size: 50}, errOtherRecords},
		"the replica has the lost offsets":       {replacement{old: lost, size: 60}, nil},
	} {
		c.old.EndOffset, c.old.DataBytes = 10, 50
		if err := c.check(); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestReplacementFillsWhatAPartialRepairHasGivenUp(t *testing.T) {
	r := replacement{old: command.Summary{EndOffset: 10, ObjectBytes: segment.TrailerSize}, size: 50}
	if err := r.check(); err != nil {
		t.Error(err)
	}
}
