package bench

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

func TestPartitionsAreDealtEvenly(t *testing.T) {
	spans := consume.TopicSpans{"a": {}}
	for partition := range int32(7) {
		spans["a"][partition] = records.Span{End: int64(partition)}
	}
	for shares, want := range map[int]string{1: "7", 3: "3 2 2", 7: "1 1 1 1 1 1 1", 9: "1 1 1 1 1 1 1"} {
		var sizes []string
		seen := make(map[int32]bool)
		for _, share := range deal(spans, shares) {
			sizes = append(sizes, human.Count(len(share["a"]), "")[:1])
			for partition, wanted := range share["a"] {
				seen[partition] = wanted.End == int64(partition)
			}
		}
		if got := strings.Join(sizes, " "); got != want || len(seen) != 7 {
			t.Errorf("%d shares have %s partitions, want %s", shares, got, want)
		}
	}
}

func TestABatchThatComesAfterTheDurationIsNotCounted(t *testing.T) {
	b := &benchReading{request: &benchConsumeRequest{duration: time.Second}, began: time.Now().Add(-time.Second)}
	var count readerCount
	err := b.take(&count, &kgo.FetchPartition{}, &kgo.Record{})
	if !errors.Is(err, errTimeUp) || count.records.Load() != 0 {
		t.Errorf("%d records are counted: %v", count.records.Load(), err)
	}
}
