package export

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// keyEpochs is the table property that holds the leader epoch Histories of the last commit. They are too large to
	// repeat in every snapshot summary.
	keyEpochs = "firn.epochs"
	// maxHistory is the maximum number of leader epochs that a destination stores per partition.
	maxHistory = 8
)

// Histories maps each partition to its most recent leader epochs, which are used to find where a log has diverged
// (KIP-279). Its text form is a comma-separated list of PARTITION:EPOCH:START[:EPOCH:START…].
type Histories map[int32]epochs.History

// MarshalText implements encoding.TextMarshaler.
func (h Histories) MarshalText() (text []byte, _ error) {
	for i, partition := range slices.Sorted(maps.Keys(h)) {
		if i > 0 {
			text = append(text, ',')
		}
		text = fmt.Append(text, partition)
		for _, start := range h[partition] {
			text = fmt.Appendf(text, ":%d:%d", start.Epoch, start.StartOffset)
		}
	}
	return text, nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Histories) UnmarshalText(text []byte) error {
	*h = Histories{}
	for item := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == ',' }) {
		fields := strings.Split(item, ":")
		valid := len(fields) > 1 && len(fields)%2 == 1
		number := func(i, bits int) int64 {
			n, err := strconv.ParseUint(fields[i], 10, bits)
			valid = valid && err == nil
			return int64(n)
		}
		partition := int32(number(0, 31))
		for i := 1; valid && i < len(fields); i += 2 {
			start := epochs.Start{Epoch: kafka.LeaderEpoch(number(i, 31)), StartOffset: number(i+1, 63)}
			(*h)[partition] = append((*h)[partition], start)
		}
		if !valid {
			return fmt.Errorf("%.50q is not PARTITION:EPOCH:START[:EPOCH:START…]", item)
		}
	}
	return nil
}

// markAt returns the Mark for an offset, with the newest leader epoch in h. If h is empty, the Mark has no epoch.
func markAt(h epochs.History, offset int64) Mark {
	if len(h) == 0 {
		return Mark{Offset: offset, Epoch: noEpoch}
	}
	newest := h[len(h)-1]
	return Mark{Offset: offset, Epoch: int32(newest.Epoch), EpochStart: min(newest.StartOffset, offset)}
}

// historyUpTo returns the leader epochs in h up to that of mark. If h does not contain mark, which can happen after a
// table's rollback, it returns just the mark's own epoch.
func historyUpTo(h epochs.History, mark Mark) epochs.History {
	for n := len(h); n > 0; n-- {
		if markAt(h[:n], mark.Offset) == mark {
			return h[:n]
		}
	}
	return epochs.History{{Epoch: kafka.LeaderEpoch(mark.Epoch), StartOffset: mark.EpochStart}}
}

// restoresIn returns the start offsets of the epochs in h that may have begun with a restore or a quorum recovery,
// judging by the jump in the epoch number.
func restoresIn(h epochs.History) (offsets []int64) {
	var before kafka.LeaderEpoch
	for _, start := range h {
		if epochs.SkipsMargin(before, start.Epoch) {
			offsets = append(offsets, start.StartOffset)
		}
		before = start.Epoch
	}
	return offsets
}

// marks returns a copy of a topic's export position after the plan, and the leader epoch history of each partition
// whose Mark has an epoch. p may be nil.
func (p *Plan) marks(topicID string) (Marks, Histories) {
	marks, histories := Marks{}, Histories{}
	switch {
	case p == nil:
	case p.Table != nil:
		maps.Copy(marks, p.Table.Next)
	default:
		for partition, offset := range p.Next[topicID] {
			marks[partition] = markAt(p.Epochs[topicID][partition], offset)
		}
	}
	for partition, mark := range marks {
		if mark.Epoch != noEpoch {
			histories[partition] = historyUpTo(p.Epochs[topicID][partition], mark)
		}
	}
	return marks, histories
}

// rewound returns a copy of the plan in which a topic's next offsets are moved back to the starts of the ranges. If
// there are no ranges, it returns p itself.
func (p *Plan) rewound(topicID string, ranges []Range) *Plan {
	if len(ranges) == 0 {
		return p
	}
	rewound := *p
	rewound.Next = maps.Clone(p.Next)
	rewound.Next[topicID] = maps.Clone(p.Next[topicID])
	for _, r := range ranges {
		rewound.Next[topicID][r.Partition] = r.From
	}
	return &rewound
}

// mark records in p the leader epochs from logs for the partitions whose export position the plan moves, or whose
// position has no epoch yet. last is the previous plan, and from is a copy of last with its offsets rewound to where
// the logs diverged.
func (p *Plan) mark(last, from *Plan, request Request, logs Histories) {
	marks, histories := last.marks(p.TopicID)
	moved := Marks{}
	for _, lost := range p.Lost() {
		moved[lost.Partition] = marks[lost.Partition]
	}
	for _, wanted := range request.Wanted {
		partition, start := wanted.Partition, request.Start(from, wanted)
		before, known := marks[partition]
		unmarked := known && before.Epoch == noEpoch && len(logs[partition]) > 0 &&
			start <= max(wanted.To, wanted.LogEnd)
		if restores := restoresIn(logs[partition]); unmarked && len(restores) > 0 && restores[0] < start {
			p.Unverified = append(p.Unverified, Range{Partition: partition, From: restores[0], To: start})
		}
		if !known {
			moved[partition] = Mark{Offset: start, Epoch: noEpoch}
		} else if unmarked || before.Offset != p.Next[p.TopicID][partition] {
			moved[partition] = before
		}
	}
	for partition := range moved {
		marks[partition], histories[partition] = markAt(logs[partition], p.Next[p.TopicID][partition]), logs[partition]
	}
	if len(moved) > 0 && last != nil {
		p.Number = last.Number + 1
	}
	if p.Table != nil {
		p.Table.From, p.Table.Next = moved, marks
	}
	p.setEpochs(last, histories)
}

// setEpochs sets p.Epochs to the histories of last, replacing those of the plan's topic. For an Iceberg table it omits
// single-epoch histories, because the partition's Mark already holds that epoch.
func (p *Plan) setEpochs(last *Plan, histories Histories) {
	maps.DeleteFunc(histories, func(_ int32, h epochs.History) bool {
		return len(h) == 0 || len(h) == 1 && p.Table != nil
	})
	p.Epochs = map[string]Histories{}
	if last != nil {
		maps.Copy(p.Epochs, last.Epochs)
	}
	p.Epochs[p.TopicID] = histories
	if len(histories) == 0 {
		delete(p.Epochs, p.TopicID)
	}
}
