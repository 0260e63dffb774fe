package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	// Bounds for the target size of a backup object. The target starts as high as Options.MemoryBytes allows, and shrinks
	// toward minObjectBytes when uploads time out. Larger objects would save requests, but the garbage collector
	// doubles the memory of their buffers.
	maxObjectBytes = 4 << 20
	minObjectBytes = 256 << 10
	// partBytes limits the size of the batches in one Part. A single batch may exceed it.
	partBytes = 1 << 20
	// packBytes is the minimum size at which a Part is compressed.
	packBytes = 1 << 10
	// packedPerRound limits the batches that a broker compresses in one round, unless bandwidth is short. Compression
	// costs four times as much CPU as the rest of the backup, and the objects are soon deleted.
	packedPerRound = 4 << 20
	// parallelObjects limits a broker's concurrent uploads of backup objects. One more object is being assembled.
	parallelObjects = 5
	// spareBytes is the room in a full-sized buffer for the list of parts.
	spareBytes = 256 << 10
	// uploadTimeout limits the uploads of one step. The next round reuses the objects that were completed in time.
	uploadTimeout = 30 * time.Second
)

// copier uploads backup objects.
type copier struct {
	*Service
	codec *segment.Codec
	// buffers holds the unused buffers of drafts. Unlike a sync.Pool, it does not keep one for each processor.
	buffers     chan []byte
	objectBytes int           // the target size of an object
	mostBytes   int           // the highest objectBytes that the memory limit allows
	packed      int           // the bytes that mayPack was asked about in this round
	took        time.Duration // the duration of the last upload step
}

func newCopier(s *Service) *copier {
	most := int(min(max(s.options.MemoryBytes/(parallelObjects+1)-spareBytes, minObjectBytes), maxObjectBytes))
	return &copier{
		Service: s, codec: segment.NewCodec(s.options.Heavy), buffers: make(chan []byte, parallelObjects+1),
		objectBytes: most, mostBytes: most,
	}
}

// draft is a backup object that is being assembled in memory.
type draft struct {
	data  []byte
	parts []draftPart
	full  bool // the next batch does not fit
}

// draftPart is a Part of a draft, with the data needed to record the partition's progress after the upload.
type draftPart struct {
	Part
	log      *ledLog
	endEpoch kafka.LeaderEpoch
	packs    bool
}

// copying is the objectstore.WithFlow key of backup uploads.
type copying struct{}

// upload calls fill to add parts to a draft, uploads the drafts as they become full, and calls done for each in
// order. fill calls next after each part, and stops if that returns false.
func (c *copier) upload(ctx context.Context, prefix string, o Object, fill func(d *draft, next func() bool),
	done func(Object, []draftPart),
) error {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(objectstore.WithFlow(ctx, copying{}), uploadTimeout)
	defer cancel()
	drafts := func(yield func(*draft, error) bool) {
		d, wanted := &draft{}, true
		send := func() {
			full := *d
			*d, wanted = draft{}, yield(&full, nil)
		}
		fill(d, func() bool {
			if d.full || len(d.data) >= c.objectBytes {
				send()
			}
			return wanted
		})
		if wanted && len(d.parts) > 0 {
			send()
		}
	}
	type stored struct {
		object Object
		parts  []draftPart
	}
	put := func(ctx context.Context, d *draft) (stored, error) {
		object, err := c.put(ctx, prefix, o, d)
		return stored{object, d.parts}, err
	}
	completed := 0
	defer func() { c.took = time.Since(begun) }()
	for one, err := range limit.Ordered(ctx, limit.Window[*draft]{Items: parallelObjects}, drafts, put) {
		if err != nil {
			if completed == 0 && ctx.Err() != nil {
				c.objectBytes = max(c.objectBytes/4, minObjectBytes)
			}
			return fmt.Errorf("upload a backup object: %w", err)
		}
		done(one.object, one.parts)
		completed++
	}
	if completed > 0 && time.Since(begun) < uploadTimeout/4 {
		c.objectBytes = min(2*c.objectBytes, c.mostBytes)
	}
	return nil
}

// grow ensures that d.data has capacity for size more bytes, and returns that space. It does not change len(d.data).
func (c *copier) grow(d *draft, size int) []byte {
	needed := len(d.data) + size
	if needed > cap(d.data) && needed <= minObjectBytes {
		d.data = slices.Grow(d.data, size)
	} else if needed > cap(d.data) {
		var buffer []byte
		select {
		case buffer = <-c.buffers:
		default:
		}
		if cap(buffer) < needed {
			buffer = make([]byte, 0, max(needed, c.mostBytes)+spareBytes)
		}
		d.data = append(buffer[:0], d.data...)
	}
	return d.data[len(d.data) : len(d.data)+size]
}

// recycle keeps a draft's buffer for the next one, if it has the usual size.
func (c *copier) recycle(buffer []byte) {
	if cap(buffer) == c.mostBytes+spareBytes {
		select {
		case c.buffers <- buffer:
		default:
		}
	}
}

// release frees the unused buffers beyond the given number. No upload may be running.
func (c *copier) release(keep int) {
	for len(c.buffers) > keep {
		<-c.buffers
	}
}

// put compresses the draft's eligible parts in place, appends the list of parts, and uploads the object. It returns o
// with the id and sizes filled in.
func (c *copier) put(ctx context.Context, prefix string, o Object, d *draft) (Object, error) {
	var frame []byte
	object, rest := d.data[:0], d.data
	defer c.recycle(d.data)
	for i := range d.parts {
		part := &d.parts[i]
		data := rest[:part.plain]
		rest = rest[part.plain:]
		for step := range c.options.Heavy.Steps(data) {
			part.checksum = crc32.Update(part.checksum, castagnoli, step)
		}
		if part.packs && len(data) >= packBytes {
			packed, smaller, err := c.codec.Compress(ctx, frame[:0], data)
			frame = packed
			if err != nil {
				return o, err
			}
			if smaller {
				data = frame
			}
		}
		part.stored, object = len(data), append(object, data...)
	}
	indexAt := len(object)
	object = command.AppendList(object, d.parts, func(dst []byte, p draftPart) []byte { return appendPart(dst, p.Part) })
	object = seal(object, segment.KindBackup, indexAt)
	o.ID, o.Bytes, o.PlainBytes = c.options.NewID(), int64(len(object)), int64(len(d.data))
	o.IndexBytes = int64(len(object) - indexAt)
	options := objectstore.PutOptions{HasCRC32C: true}
	for step := range c.options.Heavy.Steps(object) {
		options.CRC32C = crc32.Update(options.CRC32C, castagnoli, step)
	}
	if err := c.options.Throttle.Spend(ctx, o.Bytes); err != nil {
		return o, fmt.Errorf("wait for remote.log.manager.copy.max.bytes.per.second: %w", err)
	}
	key := c.location.objectKey(prefix, o)
	if err := c.options.Bucket.Put(ctx, key, bytes.NewReader(object), o.Bytes, options); err != nil {
		return o, err
	}
	c.metrics.objects.Inc()
	c.metrics.bytes.Add(float64(o.Bytes))
	return o, nil
}

// continues reports whether the log contains the backed-up records: they end at or below highWatermark, and their last
// leader epoch matches the log's.
func (l *ledLog) continues(highWatermark int64) bool {
	return l.End == 0 || l.End <= highWatermark && l.log.EndOffsetForEpoch(l.EndEpoch).Covers(l.EndEpoch, l.End)
}

// needsSnapshot reports whether a partition of __consumer_offsets needs a new snapshot because copying batches cannot
// bring its backup up to date, for example after compaction removed tombstones that were not copied.
func (l *ledLog) needsSnapshot() bool {
	highWatermark := l.log.HighWatermark()
	return !l.continues(highWatermark) || l.End == 0 && highWatermark > 0 ||
		l.End < max(l.log.LogStartOffset(), l.log.LocalLogStartOffset(), l.log.Cleaned(storage.LocalCopy).Offset)
}

// snapshots uploads the group coordinator state of the __consumer_offsets partitions that need a snapshot. It runs
// before the pause, so that no snapshot is ahead of the sampled high watermark. When one snapshot is due, all changed
// partitions get one, so that they share a PUT request.
func (c *copier) snapshots(ctx context.Context, r *brokerRound) (done result, err error) {
	due := slices.ContainsFunc(r.logs, func(l *ledLog) bool { return l.Kind == Offsets && l.FreeBelow > 0 })
	fill := func(d *draft, next func() bool) {
		wanted := true
		r.keep(func(l *ledLog) error {
			if !wanted || l.Kind != Offsets || !l.needsSnapshot() && (!due || !l.HasBatches) {
				return nil
			}
			data, end, epoch, err := c.options.Coordinators.Snapshot(l.name.Partition, l.Epoch)
			if err != nil {
				return fmt.Errorf("take a snapshot: %w", err)
			}
			d.data = d.data[:len(d.data)+copy(c.grow(d, len(data)), data)]
			d.parts = append(d.parts, draftPart{
				Part: Part{Partition: l.Partition, From: end, To: end, plain: len(data)}, log: l, endEpoch: epoch, packs: true,
			})
			wanted = next()
			return nil
		})
	}
	err = c.upload(ctx, snapshotsPrefix, Object{Round: r.id.Round}, fill, func(o Object, parts []draftPart) {
		for _, part := range parts {
			part.log.End, part.log.EndEpoch = part.To, part.endEpoch
			done.Copies = append(done.Copies, progress{
				Partition: part.Partition, Restarts: true, Snapshot: o, From: part.To, End: part.To, EndEpoch: part.endEpoch,
			})
		}
	})
	return done, err
}

// batches uploads the new batches of each log in the round, up to its sampled high watermark.
func (c *copier) batches(ctx context.Context, r *brokerRound) (done result, err error) {
	img := c.options.Metadata.Image()
	copies := map[*ledLog]*progress{}
	logs := slices.Clone(r.logs)
	fill := func(d *draft, next func() bool) {
		wanted, packs := true, map[kafka.TopicID]bool{}
		c.packed = 0
		r.keep(func(l *ledLog) error {
			if !wanted || l.Kind == Transactions {
				return nil
			}
			p, err := c.begin(img, l, r.last)
			if p == nil {
				return err
			}
			if _, known := packs[l.Partition.ID]; !known {
				packs[l.Partition.ID] = c.packs(img, l.Partition.ID)
			}
			copies[l] = p
			for from := p.From; from < l.sample.End && wanted && err == nil; wanted = next() {
				from, err = c.read(d, l, from, packs[l.Partition.ID])
			}
			return err
		})
	}
	err = c.upload(ctx, recordsPrefix, Object{Round: r.id.Round, Index: img.Index}, fill,
		func(o Object, parts []draftPart) {
			done.Objects = append(done.Objects, o)
			for _, part := range parts {
				p := copies[part.log]
				p.End, p.EndEpoch, p.Bytes = part.To, part.endEpoch, p.Bytes+int64(part.plain)
			}
		})
	c.release(len(done.Objects))
	for _, l := range logs {
		if p := copies[l]; p != nil {
			done.Copies = append(done.Copies, *p)
		}
	}
	return done, err
}

func (c *copier) packs(img *image.Image, id kafka.TopicID) bool {
	topic, _ := img.TopicInfoByID(id)
	cfg, err := settings.ResolveTopic(topic.Configs, c.options.Layers(img).Lookup)
	return err == nil && cfg.RemotePack
}

// begin decides at which offset to start copying a log. It returns nil, nil if the log's backup is up to date, and an
// error if the log cannot be copied in this round.
func (c *copier) begin(img *image.Image, l *ledLog, last bool) (*progress, error) {
	p := &progress{Partition: l.Partition, From: l.End, End: l.End, EndEpoch: l.EndEpoch}
	floor := l.log.LogStartOffset()
	// A restore does not read committed offsets from remote segments, so their backup also copies uploaded batches.
	if partition, found := img.PartitionByID(l.Partition); found && partition.Tier != nil && l.Kind != Offsets {
		floor = max(floor, partition.Tier.End)
	}
	if l.Kind == Offsets && (l.End < floor || !l.continues(l.sample.End)) {
		return nil, errors.New("its log has changed since the round began")
	}
	diverged := (l.HasBatches || l.End > floor) && !l.continues(l.sample.End)
	if l.End < floor || diverged {
		if diverged {
			p.Diverged = &divergence{}
			p.Diverged.Epochs, p.Diverged.End = l.log.EpochsAndEnd()
		}
		p.Restarts, p.From, p.End, p.EndEpoch = true, floor, floor, kafka.NoLeaderEpoch
	} else if l.End == l.sample.End {
		return nil, nil
	}
	if p.From > l.sample.End {
		return p, errors.New("its uploads have overtaken the sample")
	}
	segments := l.log.Segments()
	base, err := activeBase(segments)
	if err != nil {
		return nil, err
	}
	p.ActiveBase = base
	if l.Kind == Records && !last && c.yields(l, segments, floor, p.From) {
		return p, errors.New("its segments are waiting for their upload, and go first")
	}
	return p, nil
}

// yields reports whether the backup should skip a log until its segment backlog is uploaded. If the backup lacks those
// segments, it also lets their upload pass the Gate.
func (c *copier) yields(l *ledLog, segments []storage.SegmentInfo, remoteEnd, from int64) bool {
	stable, nowMs := l.sample.Stable, l.log.NowMs()
	if !isBehind(segments, remoteEnd, from, stable, nowMs) {
		return false
	}
	if isBehind(segments, from, from, stable, nowMs) { // the backup lacks these segments
		c.options.Gate.giveWay(l)
		return true
	}
	// Segments that wait for this restore point, for example after a long transaction, do not count as a backlog.
	return isBehind(segments, remoteEnd, from, c.options.Gate.MayUpload(l.Partition, stable), nowMs)
}

// isBehind reports whether a log has a backlog of segments to upload. The backup must neither duplicate them nor
// compete with them for bandwidth. A single segment that is already backed up does not count, because uploads normally
// queue when many partitions roll together.
func isBehind(segments []storage.SegmentInfo, remoteEnd, from, stable, nowMs int64) bool {
	waiting := 0
	for _, s := range segments {
		if !s.Sealed || s.EndOffset <= remoteEnd || s.EndOffset > stable {
			continue
		}
		// A segment's last append time is not when it was sealed. But if an earlier segment is waiting too, that one was
		// sealed before s.LastAppendedAt, and so has waited at least this long.
		waiting++
		if nowMs-s.LastAppendedAt > maxPointWait.Milliseconds() && (waiting > 1 || s.EndOffset > from) {
			return true
		}
	}
	return false
}

// read adds the next batches of a log to a draft, and returns the offset after them.
func (c *copier) read(d *draft, l *ledLog, from int64, packs bool) (int64, error) {
	room := c.objectBytes - len(d.data)
	read, err := l.log.Read(storage.ReadRequest{
		Offset: from, MaxBytes: min(partBytes, room), AtLeastOne: true, UpTo: l.sample.End, Background: true,
		RecheckAll: true, // the part's checksum would otherwise vouch for a corrupt batch
	})
	if err != nil {
		return from, err
	}
	defer read.Region.Release()
	if d.full = read.Size > room && len(d.parts) > 0; d.full {
		return from, nil
	}
	data, to := c.grow(d, read.Size), min(read.NextOffset, l.sample.End)
	if read.Size == 0 { // compaction removed all batches up to the sampled high watermark
		to = l.sample.End
	}
	for position := 0; position < len(data); {
		size := c.options.Heavy.Step(len(data) - position)
		if n, err := read.Region.ReadAt(data[position:position+size], int64(position)); n < size {
			return from, fmt.Errorf("read the log at offset %d: %w", from, err)
		}
		position += size
	}
	endEpoch := l.log.EpochAt(to - 1)
	if err := l.replica.CheckLeader(l.Epoch); err != nil { // after losing leadership, the log may have been truncated
		return from, err
	}
	d.data = d.data[:len(d.data)+len(data)]
	d.parts = append(d.parts, draftPart{
		Part: Part{Partition: l.Partition, From: from, To: to, plain: len(data)}, log: l, endEpoch: endEpoch,
		packs: packs && len(data) > 0 && record.Batch(data).Codec() == record.None && c.mayPack(len(data)),
	})
	return to, nil
}

// mayPack reports whether a part is worth compressing. That is so for the first parts of a round, and for all while
// uploads are throttled or slow.
func (c *copier) mayPack(size int) bool {
	first := c.packed < packedPerRound
	c.packed += size
	return first || c.objectBytes < c.mostBytes || c.options.Throttle.Owed()
}
