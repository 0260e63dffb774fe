package search

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/query/where"
)

func TestPagesCountEachRecordOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		log, all := drawLog(t)
		order := rapid.SampledFrom([]Order{OldestFirst, NewestFirst}).Draw(t, "order")
		limit, isNeedle := rapid.IntRange(1, 20).Draw(t, "limit"), containing("needle")
		var evaluated, got where.Counts
		match := func(record *kgo.Record) bool {
			evaluated.Records++
			if !isNeedle(record) {
				evaluated.Missing++
			}
			return isNeedle(record)
		}
		var needles int64
		for spans := log.spans(); len(spans) > 0; {
			evaluated = where.Counts{}
			pager := (&Search{Log: log, Match: match}).Page(spans, order, limit)
			pager.Evaluated = func() where.Counts { return evaluated }
			for range limit {
				if _, found, err := pager.Next(context.Background()); err != nil {
					t.Fatal(err)
				} else if found {
					needles++
					evaluated.Undecodable++ // as the columns of a row may
				}
			}
			got, spans = got.Plus(pager.Counts()), pager.Rest()
		}
		records := int64(len(all))
		if want := (where.Counts{Records: records, Missing: records - needles, Undecodable: needles}); got != want {
			t.Fatalf("counted %+v, want %+v", got, want)
		}
	})
}
