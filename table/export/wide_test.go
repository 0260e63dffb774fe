package export

import (
	"testing"
)

func TestWideFilesHaveLimitedRows(t *testing.T) {
	runs, err := limitRows([][]Range{{{0, 0, 15, 150}, {0, 15, 1 << 40, 0}, {0, 1 << 40, 1<<40 + 7, 70}}, {{1, 0, 2000, 20}}}, 10)
	must(t, err)
	same(t, runs, [][]Range{
		{{0, 0, 10, 100}}, {{0, 10, 15, 50}, {0, 15, 1 << 40, 0}, {0, 1 << 40, 1<<40 + 5, 50}}, {{0, 1<<40 + 5, 1<<40 + 7, 20}},
		{{1, 0, 1000, 10}}, {{1, 1000, 2000, 10}},
	})
}
