package tiering_test

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/merge"
)

// sealEvents uploads a segment of JSON events in batches of ten.
func (b *broker) sealEvents(codec record.Codec) {
	b.produceEvents(codec, 100)
	b.seal()
}

func (b *broker) produceEvents(codec record.Codec, batches int) {
	random := rand.New(rand.NewPCG(uint64(b.log().EndOffset()), 1))
	for range batches {
		options := record.PlainProducer()
		options.Codec = codec
		builder := record.NewBuilder(options)
		for range 10 {
			builder.Append(time.Now().UnixMilli(), nil, fmt.Appendf(nil, `{"gate":"B%d","seats":%d,"late":%t}`,
				random.IntN(16), random.IntN(64), random.IntN(2) == 0))
		}
		b.append(builder.Build())
	}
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
			b := start(t, newDisks(t), s)
			b.sealEvents(record.LZ4)
			b.expectCodecs(c.want)
			b.expectSame(b.readAll(0))
		})
	}
}

func TestPackingConvertsHistoryToColumnsAndAdvisesAgainstZstd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := start(t, newDisks(t), usual())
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
		estimate := get[merge.PackEstimate](t)(r.Estimate(t.Context(), topic))
		must(t, r.Start(testTopic, 0))
		b.sleep(time.Minute)
		b.expectCodecs("cccz")
		saved, expected := before-b.tierState().Bytes, estimate.Bytes-estimate.PackedBytes
		if progress := r.Progress(); progress.Packed != 3 || progress.NoGain != 1 || progress.Err != "" ||
			expected < saved*9/10 || expected > saved*11/10 || estimate.ReadBytes >= estimate.Bytes {
			t.Errorf("%d bytes were saved: %+v; the estimate was %+v", saved, progress, estimate)
		}
		if plain := int64(len(batches)) - b.entries()[3].DataBytes; estimate.PlainBytes < plain*9/10 ||
			estimate.PlainBytes > plain*11/10 {
			t.Errorf("%d plain bytes were read; the estimate was %+v", plain, estimate)
		}
		topic, _ = b.meta.Image().TopicByID(testTopic)
		advice := get[merge.PackAdvice](t)(r.Advise(t.Context(), topic))
		if advice.Codec != record.Zstd || advice.RecodedBytes == 0 || advice.RecodedBytes > advice.Bytes/2 {
			t.Errorf("the advice is %+v", advice)
		}
		linked := *topic
		linked.Link = &image.TopicLink{State: image.LinkCopying}
		if advice = get[merge.PackAdvice](t)(r.Advise(t.Context(), &linked)); advice.Bytes > 0 {
			t.Errorf("a link never recompresses, but the advice is %+v", advice)
		}
		b.expectSame(batches)
	})
}

func TestAnUploadThatRunsOutOfTimeForColumnsIsFinishedLater(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := usual()
		s.topic[settings.RemotePack] = settings.PackColumns
		var slow atomic.Bool
		s.scratch = func(files vfs.FS) vfs.FS {
			return vfs.NewFaulty(files, func(op vfs.Op) error {
				if op.Size > 0 && slow.Swap(false) {
					time.Sleep(s.config.UploadDeadline / 3)
				}
				return nil
			})
		}
		b := start(t, newDisks(t), s)
		b.produceEvents(record.None, 2500)
		slow.Store(true)
		b.seal()
		b.sleep(time.Minute)
		batches, before, postponed := b.readAll(0), b.tierState().Bytes, b.packer.Postponed()
		if !postponed.AddedAt().IsZero() {
			t.Error("a segment that is merely large delays all postponed packing")
		}
		r := b.repacker(keptForEver(), nil)
		go func() { _ = r.RunPostponed(t.Context(), postponed, func() int64 { return 0 }) }()
		b.sleep(25 * time.Minute)
		b.expectCodecs("c")
		if b.tierState().Bytes >= before {
			t.Errorf("the object had %d bytes, and has %d", before, b.tierState().Bytes)
		}
		b.expectSame(batches)
	})
}

// Beside live traffic, zstd writes smaller blocks, which take more space.
func TestConvertingToColumnsNeverEnlargesAnObject(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s, random := usual(), rand.New(rand.NewPCG(1, 2))
		s.topic[settings.RemotePack], s.packing = settings.PackZstd, heavy.New(heavy.InMemory())
		b := start(t, newDisks(t), s)
		b.produceEvents(record.None, 20)
		b.produceBytes(11, false)
		for range 30 { // columns do not shrink these
			var value []byte
			for len(value) < 100<<10 {
				value = fmt.Appendf(value, "flight %d left gate %d; ", random.IntN(1000), random.IntN(100))
			}
			builder := record.NewBuilder(record.PlainProducer())
			builder.Append(time.Now().UnixMilli(), nil, value)
			b.append(builder.Build())
		}
		b.seal()
		b.setPack(settings.PackColumns)
		r, before := b.repacker(keptForEver(), nil), b.tierState().Bytes
		must(t, r.Start(testTopic, 0))
		for range 600 {
			s.packing.BeginLive(1 << 20)
			s.packing.EndLive()
			time.Sleep(100 * time.Millisecond)
		}
		if progress := r.Progress(); progress.Running || progress.Err != "" || b.tierState().Bytes > before {
			t.Errorf("the object had %d bytes, and has %d: %+v", before, b.tierState().Bytes, progress)
		}
	})
}
