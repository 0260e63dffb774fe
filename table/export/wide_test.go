package export

import (
	"testing"
)

func TestWideFilesHaveLimitedRows(t *testing.T) {
	runs, err := limitRows([][]Range{{sized(0, 0, 15, 150), sized(0, 15, 1<<40, 0), sized(0, 1<<40, 1<<40+7, 70)}, {sized(1, 0, 2000, 20)}}, 10)
	must(t, err)
	same(t, runs, [][]Range{
		{sized(0, 0, 10, 100)}, {sized(0, 10, 15, 50), sized(0, 15, 1<<40, 0), sized(0, 1<<40, 1<<40+5, 50)}, {sized(0, 1<<40+5, 1<<40+7, 20)},
		{sized(1, 0, 1000, 10)}, {sized(1, 1000, 2000, 10)},
	})
}
