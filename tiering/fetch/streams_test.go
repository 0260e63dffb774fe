package fetch

import (
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/kafka"
)

func TestReadAheadContinuesAfterTheClockIsSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all streams
		all.init(-1, 8*maxChunkBytes)
		read := func(offset int64) plan {
			got := answered{offset: offset, next: offset + 1}
			return all.note(kafka.TopicIDPartition{}, "consumer", got, chunkID{index: offset}, pace{})
		}
		read(0)
		read(1)
		all.epoch++ // another stream was seen in the next second, and then the clock was set back
		if got := read(2); got.bytes != maxChunkBytes || got.flowBytes != all.share {
			t.Errorf("got %+v", got)
		}
	})
}
