package checkpoint

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// marginHalfLife is the time in which Watermark.Margin halves after traffic drops. With hourly bursts, half of the
// margin thus remains when the next burst starts.
const marginHalfLife = time.Hour

// ledger holds, on the controller, the last reported high watermark of each tiered partition.
type ledger struct {
	interval time.Duration // the time between two reports for an idle partition

	mu    sync.Mutex // guards the fields below
	marks map[kafka.TopicIDPartition]mark
	saved *savedMarks // the watermarks in the last checkpoint that this Writer wrote, or nil
}

// savedMarks holds the high watermarks stored in the newest checkpoint. It is immutable.
type savedMarks struct {
	term  uint64 // the term of the controller that wrote the checkpoint
	marks map[kafka.TopicIDPartition]mark
	image *image.Image // the checkpointed metadata, which has the partitions' ceilings
	used  bool         // some partition has had a record
}

// protection is a checkpoint's record of the offsets that a partition has used, so that a restore does not reuse them.
type protection struct {
	Watermark
	pendingCeiling int64
}

// limit returns the lowest offset at which a restore from this checkpoint could resume appending to the partition.
func (p protection) limit(remoteEnd int64) int64 {
	return p.Ceiling(max(remoteEnd, p.pendingCeiling), 0)
}

// uploadedEnd returns the remote end that a restore can find by listing the bucket. It returns 0 if there are no remote
// segments, because the remote end is then recorded only in the metadata.
func uploadedEnd(tier image.TierState) int64 {
	if tier.Start >= tier.End {
		return 0
	}
	return tier.End
}

// runsLow reports whether a checkpoint is needed at once, because m's high watermark is within half its margin of
// p.limit, beyond which a restore could reuse offsets. It is false for a linked topic, which uses its source's offsets.
func (p protection) runsLow(img *image.Image, m mark) bool {
	if m.Offset+m.margin()/2 <= p.limit(uploadedEnd(tierOf(img, m.tp))) {
		return false
	}
	topic, _ := img.TopicInfoByID(m.tp.ID)
	return !topic.Linked()
}

// isBehind reports whether a reported watermark justifies a new checkpoint: it is the first, its offset has changed, or
// its margin has grown.
func (p protection) isBehind(m mark) bool {
	return !p.Known || p.Offset != m.Offset || p.margin() < m.margin()
}

// protection returns the saved state of a partition. The receiver may be nil.
func (s *savedMarks) protection(tp kafka.TopicIDPartition) protection {
	if s == nil {
		return protection{}
	}
	return protection{s.marks[tp].Watermark, tierOf(s.image, tp).Ceiling}
}

func newSavedMarks(term uint64, marks map[kafka.TopicIDPartition]mark, img *image.Image) *savedMarks {
	saved := &savedMarks{term: term, marks: marks, image: img}
	for _, m := range marks {
		saved.used = saved.used || m.Offset > 0
	}
	return saved
}

// isFirstRecord reports whether a checkpoint is needed at once, because m shows a record and saved shows none. Until
// then, a node with an empty disk would take the bucket for unused.
func (w *Writer) isFirstRecord(saved *savedMarks, m mark) bool {
	return w.options.HurryFirstRecord && saved != nil && !saved.used && m.Offset > 0
}

// savedIn returns the watermarks of the last checkpoint that this node wrote in the given term, or nil if it wrote
// none.
func (l *ledger) savedIn(term uint64) *savedMarks {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.saved == nil || l.saved.term != term {
		return nil
	}
	return l.saved
}

func (l *ledger) save(saved *savedMarks) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.saved = saved
}

// following returns the watermark to store when a later report replaces an earlier one. It raises the new margin to at
// least the decayed old margin, because a new leader has not measured the produce rate yet. If the log has become
// shorter, the margin also covers the lost offsets above the partition's ceiling.
func (l *ledger) following(img *image.Image, earlier, later mark) mark {
	// Decay by at most one interval: a gap in the reports does not mean that traffic dropped.
	ageMs := min(max(later.ReportedAt-earlier.ReportedAt, 0), l.interval.Milliseconds())
	kept := int64(float64(earlier.Margin) * math.Exp2(-float64(ageMs)/float64(marginHalfLife.Milliseconds())))
	if earlier.Offset > later.Offset {
		kept += max(earlier.Offset-max(later.Offset, tierOf(img, later.tp).Ceiling), 0)
	}
	later.Margin = min(max(later.Margin, kept), MaxMargin)
	return later
}

func (m mark) precedes(other mark) bool {
	return cmp.Or(cmp.Compare(m.epoch, other.epoch), cmp.Compare(m.Offset, other.Offset),
		cmp.Compare(m.ReportedAt, other.ReportedAt)) < 0
}

// report records a broker's watermarks. It ignores stale reports, and partitions that the broker does not lead in img.
func (l *ledger) report(img *image.Image, from kafka.BrokerID, marks []mark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range marks {
		p, found := img.PartitionByID(m.tp)
		known := l.marks[m.tp]
		if found && p.Leader == from && p.Epoch == m.epoch && (known.epoch != m.epoch || known.Offset <= m.Offset) {
			l.marks[m.tp] = l.following(img, known, m)
		}
	}
}

// recall merges a checkpoint's watermarks into the ledger, keeping the newer watermark of each partition.
func (l *ledger) recall(img *image.Image, marks []mark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range marks {
		if known, found := l.marks[m.tp]; found && m.precedes(known) {
			m = l.following(img, m, known)
		}
		l.marks[m.tp] = m
	}
}

// snapshot drops the partitions that can no longer be restored, and returns a copy of the remaining watermarks.
func (l *ledger) snapshot(img *image.Image) map[kafka.TopicIDPartition]mark {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.marks, func(tp kafka.TopicIDPartition, _ mark) bool {
		if p, found := img.PartitionByID(tp); found {
			topic, _ := img.TopicInfoByID(tp.ID)
			return !isTiered(topic.Configs, p)
		}
		_, deleted := img.DeletedPartition(tp)
		return !deleted
	})
	return maps.Clone(l.marks)
}

// hear records a broker's watermarks on the controller. It returns the watermarks of this term's newest checkpoint, or
// nil. It confirms the controller role after the logs were sampled, which proves that no other leader had accepted
// records by the reported time.
func (w *Writer) hear(from kafka.BrokerID, marks []mark) (*savedMarks, error) {
	term, err := w.options.Quorum.Reign()
	if err != nil {
		return nil, err
	}
	now := w.options.Now().UnixMilli()
	for i := range marks {
		marks[i].ReportedAt = min(marks[i].ReportedAt, now) // the broker's clock may be ahead
	}
	w.ledger.report(w.options.Metadata.Image(), from, marks)
	return w.ledger.savedIn(term), nil
}

// watermarksVersion is the first byte of the rpc.Checkpoint request with which a leader reports its high watermarks:
//
//	request:  version (1 byte), list of watermarks as in a shard
//	response: list of (known (1 byte), offset, margin, pending ceiling) as in the newest checkpoint, in request
//	          order; empty if this controller has not written a checkpoint
const watermarksVersion = 2

func encodeWatermarks(marks []mark) []byte {
	return command.AppendList([]byte{watermarksVersion}, marks, appendMark)
}

func (w *Writer) serveWatermarks(from kafka.BrokerID, c *command.Cursor) ([]byte, error) {
	marks := readMarks(c)
	if err := c.Finish(); err != nil {
		return nil, fmt.Errorf("invalid watermarks from broker %d: %w: %w", from, kafka.InvalidRequest, err)
	}
	saved, err := w.hear(from, marks)
	if err != nil {
		return nil, err
	}
	img := w.options.Metadata.Image()
	var protections []protection
	for _, m := range marks {
		p := saved.protection(m.tp)
		if p.runsLow(img, m) || w.isFirstRecord(saved, m) {
			w.tracker.nudge()
		}
		if saved != nil {
			protections = append(protections, p)
		}
	}
	return command.AppendList(nil, protections, func(dst []byte, p protection) []byte {
		dst = binary.AppendVarint(command.AppendBool(dst, p.Known), p.Offset)
		return binary.AppendVarint(binary.AppendVarint(dst, p.Margin), p.pendingCeiling)
	}), nil
}

// parseProtections reads the response to a report of count watermarks.
func parseProtections(response []byte, count int) ([]protection, error) {
	const minBytes = 4
	c := command.NewCursor(response)
	protections := list(&c, minBytes, func(c *command.Cursor) protection {
		return protection{Watermark{Known: c.Bool(), Offset: c.Int64(), Margin: c.Int64()}, c.Int64()}
	})
	if len(protections) != 0 && len(protections) != count {
		c.Fail(fmt.Sprintf("%d results for %d watermarks", len(protections), count))
	}
	return protections, c.Finish()
}
