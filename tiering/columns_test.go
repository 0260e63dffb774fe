package tiering_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/repack"
)

func startWithColumns(t *testing.T, s setup) *broker {
	b := start(t, newDisks(t), s)
	b.propose(command.SetFeatureLevel{Name: command.Feature, Level: feature.Columns})
	return b
}

func TestColumnsWaitForTheirFeatureLevel(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := packed(usual())
		s.topic["retention.ms"] = "-1"
		b := start(t, newDisks(t), s)
		b.sealEvents(record.None)
		b.expectCodecs("z")
	})
}

// sealEvents uploads a segment of JSON events in batches of ten.
func (b *broker) sealEvents(codec record.Codec) {
	random := rand.New(rand.NewPCG(uint64(b.log().EndOffset()), 1))
	for range 100 {
		options := record.PlainProducer()
		options.Codec = codec
		builder := record.NewBuilder(options)
		for range 10 {
			builder.Append(time.Now().UnixMilli(), nil, fmt.Appendf(nil, `{"gate":"B%d","seats":%d,"late":%t}`,
				random.IntN(16), random.IntN(64), random.IntN(2) == 0))
		}
		b.append(builder.Build())
	}
	b.seal()
}

// expectCodecs checks whether each object is plain (-), or has zstd frames (z) or columns (c).
func (b *broker) expectCodecs(want string) {
	b.t.Helper()
	got := ""
	for _, entry := range b.entries() {
		const both = command.Packed | command.HasColumns
		got += map[command.SegmentFlags]string{0: "-", command.Packed: "z", both: "c"}[entry.Flags&both]
	}
	if got != want {
		b.t.Fatalf("the objects are %q instead of %q", got, want)
	}
}

func TestColumnsAreTheDefaultForLongRetention(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		pack      string
		retention time.Duration
		want      string
	}{
		{"true", -time.Millisecond, "c"}, {"true", 90 * day, "c"}, {"TRUE", 89 * day, "z"},
		{"columns", day, "c"}, {"zstd", 900 * day, "z"}, {"false", 900 * day, "-"},
	} {
		inBubble(t, func(t *testing.T) {
			s := usual()
			s.topic[settings.RemotePack], s.topic["retention.ms"] = c.pack, fmt.Sprint(c.retention.Milliseconds())
			b := startWithColumns(t, s)
			b.sealEvents(record.LZ4)
			b.expectCodecs(c.want)
			b.expectSame(b.readAll(0))
		})
	}
}

func TestPackingConvertsHistoryToColumnsAndAdvisesAgainstZstd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := startWithColumns(t, usual())
		b.sealEvents(record.None)
		b.setPack(settings.PackZstd)
		for _, codec := range []record.Codec{record.None, record.Snappy, record.Zstd} {
			b.sealEvents(codec)
		}
		b.expectCodecs("-zzz")
		b.setPack(settings.PackColumns)
		batches, before := b.readAll(0), b.tierState().Bytes
		r := b.repacker(keptForEver(), nil)
		topic, _ := b.meta.Image().TopicByID(testTopic)
		estimate := get[repack.Estimate](t)(r.Estimate(t.Context(), topic))
		must(t, r.Start(testTopic, 0))
		b.sleep(time.Minute)
		b.expectCodecs("cccz")
		saved, expected := before-b.tierState().Bytes, estimate.Bytes-estimate.PackedBytes
		if progress := r.Progress(); progress.Packed != 3 || progress.NoGain != 1 || progress.Err != "" ||
			expected < saved*9/10 || expected > saved*11/10 || estimate.ReadBytes >= estimate.Bytes {
			t.Errorf("%d bytes were saved: %+v; the estimate was %+v", saved, progress, estimate)
		}
		topic, _ = b.meta.Image().TopicByID(testTopic)
		advice := get[repack.Advice](t)(r.Advise(t.Context(), topic))
		if advice.Codec != record.Zstd || advice.RecodedBytes == 0 || advice.RecodedBytes > advice.Bytes/2 {
			t.Errorf("the advice is %+v", advice)
		}
		b.expectSame(batches)
	})
}
