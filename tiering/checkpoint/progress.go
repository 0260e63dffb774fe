package checkpoint

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// sampleInterval is how often leaders sample their high watermarks, which bounds how late the controller learns of a
	// burst. It is also the timeout for a report.
	sampleInterval = 5 * time.Second
	// Watermark.Margin is about marginWindows times the number of offsets appended in the last rateWindow. Such a margin
	// lasts twenty minutes at a steady produce rate, and ten if the rate doubles.
	rateWindow    = time.Minute
	marginWindows = 20
	// outrunTimeout is how long a log may exceed its checkpointed margin before Outrun reports it. That leaves time for
	// the next checkpoint, even across a controller election.
	outrunTimeout = 30 * time.Second
)

// Logs returns a partition's high watermark and log end offset. leads is false unless this broker leads the partition
// in the given leader epoch. It must not block on disk I/O.
type Logs func(tp kafka.TopicIDPartition, epoch kafka.LeaderEpoch) (highWatermark, end int64, leads bool)

// GapStart returns the first offset that this broker's log has skipped to reach a ceiling, or 0 if it is unknown. It
// may read the log, so it is called once for each gap.
type GapStart func(tp kafka.TopicIDPartition, ceiling int64) int64

// SetLogs enables high watermark reports for the tiered partitions that this broker leads. Call it before Run.
func (w *Writer) SetLogs(logs Logs, findGap GapStart) {
	w.progress.logs, w.progress.findGap = logs, findGap
}

// progress tracks the offsets and produce rates of the tiered partitions that this broker leads.
type progress struct {
	logs    Logs
	findGap GapStart

	mu        sync.Mutex // guards the fields below; held while calling logs and findGap
	led       map[kafka.TopicIDPartition]*ledLog
	sampledAt time.Time
	samples   int64
}

// ledLog is the most recently sampled state of a tiered partition that this broker leads.
type ledLog struct {
	sample int64 // sequence number of the last sample
	topic  string
	linked bool // whether a link copies the topic; it then uses the source's offsets and gets no ceiling
	epoch  kafka.LeaderEpoch
	// firstEnd is the log end offset at the first sample in this leader epoch. The previous leader may have exposed a high
	// watermark up to firstEnd, even if this leader's is still lower.
	firstEnd           int64
	end                int64
	remoteEnd, ceiling int64
	gapStart, gapEnd   int64   // the last offset range that the log skipped to reach a ceiling
	recent             float64 // exponentially decaying count of recently used offsets
	protection         protection
	outrunSince        time.Time // when excess became positive; zero while it is 0
}

// advance records a sample, and returns the watermark to report. weight is the decay factor for the previous samples.
func (l *ledLog) advance(tier *image.TierState, highWatermark, end int64, weight float64) Watermark {
	ceiling := l.ceiling // keep the previous ceiling, which the metadata clears once the remote end has reached it
	if tier != nil {
		l.remoteEnd = cmp.Or(uploadedEnd(*tier), l.remoteEnd)
		l.ceiling, ceiling = tier.Ceiling, max(ceiling, tier.Ceiling)
	}
	usedSince := func(offset int64) int64 {
		switch {
		case l.linked:
			return 0
		case end > ceiling: // offsets skipped to reach the ceiling do not count as used
			offset = max(offset, ceiling)
		}
		return max(end-offset, 0)
	}
	l.recent, l.end = l.recent*weight+float64(usedSince(l.end)), end
	offset := max(highWatermark, l.firstEnd)
	// Producers with acks=1 have seen the offsets above the high watermark.
	margin := min(l.recent*marginWindows+float64(usedSince(offset)), MaxMargin)
	return Watermark{Known: true, Offset: offset, Margin: int64(margin)}
}

// excess returns how many of the log's offsets a restore from the newest checkpoint would reuse.
func (l *ledLog) excess() int64 {
	if l.linked {
		return 0
	}
	return max(l.end-l.protection.limit(l.remoteEnd), 0)
}

func (l *ledLog) noteOutrun(now time.Time) {
	switch {
	case l.excess() == 0:
		l.outrunSince = time.Time{}
	case l.outrunSince.IsZero():
		l.outrunSince = now
	}
}

// sampleLogs samples the tiered logs that this broker leads, and returns their watermarks. Unless all is true, it omits
// the logs whose current end offset is known to be checkpointed.
func (w *Writer) sampleLogs(all bool) (marks []mark) {
	p := &w.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	img := w.options.Metadata.Image()
	if p.logs == nil || !w.isShared(img) {
		p.led = nil
		return nil
	}
	if p.led == nil {
		p.led = map[kafka.TopicIDPartition]*ledLog{}
	}
	now, reportedAt := time.Now(), w.options.Now().UnixMilli()
	weight := math.Exp(-now.Sub(p.sampledAt).Seconds() / rateWindow.Seconds())
	p.sampledAt, p.samples = now, p.samples+1
	for topic := range img.Topics() {
		if w.isLeftOut(topic) {
			continue
		}
		for i, partition := range topic.Partitions {
			if partition.Leader != w.options.BrokerID || !isTiered(topic.Configs, partition) {
				continue
			}
			tp := kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}
			l := p.led[tp]
			if l == nil {
				l = &ledLog{epoch: kafka.NoLeaderEpoch, remoteEnd: tierOf(img, tp).End}
				p.led[tp] = l
			}
			l.sample = p.samples
			highWatermark, end, leads := p.logs(tp, partition.Epoch)
			if !leads {
				continue
			}
			if l.epoch != partition.Epoch { // the log may have been replaced
				l.epoch, l.firstEnd, l.end = partition.Epoch, end, end
			}
			l.topic, l.linked = topic.Name, topic.Linked()
			m := mark{tp, l.epoch, l.advance(partition.Tier, highWatermark, end, weight)}
			m.ReportedAt, m.GapStart = reportedAt, p.gapStart(tp, l)
			l.noteOutrun(now)
			if all || !l.protection.Known || l.protection.Offset != end {
				marks = append(marks, m)
			}
		}
	}
	maps.DeleteFunc(p.led, func(_ kafka.TopicIDPartition, l *ledLog) bool { return l.sample != p.samples })
	return marks
}

// gapStart returns the first offset that a log skipped to reach its ceiling, or 0, and caches the result.
func (p *progress) gapStart(tp kafka.TopicIDPartition, l *ledLog) int64 {
	if l.ceiling == 0 || l.end <= l.ceiling || l.linked {
		return 0
	}
	if l.gapEnd != l.ceiling {
		l.gapStart, l.gapEnd = p.findGap(tp, l.ceiling), l.ceiling
	}
	return l.gapStart
}

// reportWatermarks sends this broker's high watermarks to the controller until ctx ends. A log is reported at every
// sample until its end offset is checkpointed, and then once per Options.Interval. It never waits for the bucket.
func (w *Writer) reportWatermarks(ctx context.Context) {
	var reportedAt time.Time
	for retry.Sleep(ctx, min(sampleInterval, w.options.Interval)) == nil {
		begun := time.Now()
		all := begun.Sub(reportedAt) >= w.options.Interval
		marks := w.sampleLogs(all)
		if err := w.sendWatermarks(ctx, marks); err != nil { // Outrun detects the effect of persistent failures
			w.options.Logger.Debug("failed to report watermarks to the controller, retrying", "err", err)
			continue
		}
		if all {
			reportedAt = begun
		}
	}
}

func (w *Writer) sendWatermarks(ctx context.Context, marks []mark) error {
	ctx, cancel := context.WithTimeout(ctx, sampleInterval)
	defer cancel()
	for some := range slices.Chunk(marks, maxMarks) {
		response, err := w.options.Quorum.Ask(ctx, rpc.Checkpoint, encodeWatermarks(some))
		if err != nil {
			return err
		}
		protections, err := parseProtections(response, len(some))
		if err != nil {
			return err
		}
		w.progress.learn(some, protections)
	}
	return nil
}

// learn records the newest checkpoint's watermarks for the reported logs.
func (p *progress) learn(marks []mark, protections []protection) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for i, saved := range protections {
		if l := p.led[marks[i].tp]; l != nil {
			l.protection = saved
			l.noteOutrun(now)
		}
	}
}

// Outrun describes a log that has grown so far past its checkpointed high watermark that a restore would reuse some of
// its offsets.
type Outrun struct {
	Topic   string
	Offsets int64 // the number of offsets that a restore would reuse
	For     time.Duration
}

// Outrun returns, unordered, the logs led by this broker whose offsets a restore would reuse, if that has been so for
// at least outrunTimeout. Until the controller has confirmed a log's checkpointed watermark, the broker assumes that
// there is none.
func (w *Writer) Outrun() (outrun []Outrun) {
	w.progress.mu.Lock()
	defer w.progress.mu.Unlock()
	for _, l := range w.progress.led {
		if !l.outrunSince.IsZero() && time.Since(l.outrunSince) >= outrunTimeout {
			outrun = append(outrun, Outrun{Topic: l.topic, Offsets: l.excess(), For: time.Since(l.outrunSince)})
		}
	}
	return outrun
}
