package consume

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/skip"
)

func TestAbortWatchDoesNotTrustAMarkerAfterSkippedOffsets(t *testing.T) {
	for markerType := range byte(2) {
		var asked []int64
		w := &abortWatch{open: map[producerPartition]printedAt{}, warn: func() { t.Error("it warns") }}
		skips := map[kafka.TopicPartition]skip.List{{Topic: "t"}: skip.List{}.Add(5, 10)}
		w.see(&kgo.Record{Topic: "t", Offset: 3, Attrs: kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Transactional: true})}, skips)
		w.see(&kgo.Record{Topic: "t", Offset: 12, Key: []byte{0, 0, 0, markerType},
			Attrs: kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Transactional: true, Control: true})}, skips)
		w.finish(t.Context(), func(_ context.Context, at printedAt) (bool, error) {
			asked = append(asked, at.offset)
			return true, nil
		})
		if !slices.Equal(asked, []int64{3}) {
			t.Errorf("looked up the offsets %v", asked)
		}
	}
}
