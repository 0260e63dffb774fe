package importer

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// pageMarks is the maximum number of partition offset ranges (marks) stored in one committed offset's metadata. They
// take about 1 KB, a quarter of the default offset.metadata.max.bytes.
const pageMarks = 16

// mark is the offset range of a position's records in one partition.
type mark struct {
	first, end int64             // end is exclusive, and 0 if there are no records
	epoch      kafka.LeaderEpoch // leader epoch of the last record, or -1
}

// marks maps each partition to the offset range of a position's records. It omits partitions without any.
type marks map[int32]mark

// join extends m by the ranges of other, and returns it. m may be nil.
func (m marks) join(other marks) marks {
	if m == nil {
		m = marks{}
	}
	for partition, one := range other {
		if known, found := m[partition]; found {
			one.first = min(one.first, known.first)
			if known.end > one.end {
				one.end, one.epoch = known.end, known.epoch
			}
		}
		m[partition] = one
	}
	return m
}

// markList is the JSON form of up to pageMarks imported offset ranges, each as [partition, first, end, epoch]. List N
// is stored in the metadata of the group's committed offset for partition N.
type markList struct {
	Marks [][4]int64 `json:"marks,omitempty"`
	More  int32      `json:"more_pages,omitempty"` // number of further lists; set only in list 0
}

// lists splits m into lists that each fit one committed offset's metadata. It returns at least one list, which has up
// to first ranges.
func (m marks) lists(first int) []markList {
	unused := pageMarks - first
	lists := make([]markList, 1+max(unused+len(m)-1, 0)/pageMarks)
	for i, partition := range slices.Sorted(maps.Keys(m)) {
		to, one := &lists[(unused+i)/pageMarks], m[partition]
		to.Marks = append(to.Marks, [4]int64{int64(partition), one.first, one.end, int64(one.epoch)})
	}
	lists[0].More = int32(len(lists) - 1)
	return lists
}

// parseMarks decodes the imported offset ranges from the metadata of a group's committed offsets. incomplete is true if
// the metadata of one of those offsets is missing or invalid.
func parseMarks(offsets map[int32]kadm.OffsetResponse) (_ marks, incomplete bool) {
	found := marks{}
	for n, last := int32(0), int32(0); n <= last; n++ {
		var one markList
		if json.Unmarshal([]byte(offsets[n].Metadata), &one) != nil {
			return found, true
		}
		last = max(last, one.More)
		for _, m := range one.Marks {
			found[int32(m[0])] = mark{first: m[1], end: m[2], epoch: kafka.LeaderEpoch(m[3])}
		}
	}
	return found, false
}

// noteSent extends the open transaction's offset range in a partition to include an acknowledged record.
func (l *ledger) noteSent(record *kgo.Record) {
	for int(record.Partition) >= len(l.sent) {
		l.sent = append(l.sent, mark{})
	}
	sent := &l.sent[record.Partition]
	if sent.end == 0 {
		sent.first = record.Offset
	}
	sent.end = max(sent.end, record.Offset+1)
}

// markSent sets each ledger's nextMarks to its committed offset ranges, extended by the open transaction's records. All
// of those records must already be acknowledged.
func (p *producer) markSent(ledgers []*ledger) error {
	var all marks
	for _, l := range ledgers {
		for i, sent := range l.sent {
			if sent.end > 0 {
				all = all.join(marks{int32(i): sent})
			}
		}
	}
	traced, err := p.traceEpochs(all)
	if err != nil {
		return err
	}
	for _, l := range ledgers {
		l.nextMarks = marks{}.join(l.marks)
		for i, sent := range l.sent {
			if sent.end == 0 {
				continue
			}
			if before, known := l.marks[int32(i)]; known {
				sent.first = before.first
			}
			sent.epoch = -1
			for n, start := range traced[int32(i)] {
				if n == 0 || start.StartOffset < sent.end {
					sent.epoch = start.Epoch
				}
			}
			l.nextMarks[int32(i)] = sent
		}
	}
	return nil
}

// traceEpochs returns the leader epochs in which the given ranges were written: an election may have happened since.
func (p *producer) traceEpochs(sent marks) (map[int32]epochs.History, error) {
	logs, err := p.logEnds(slices.Sorted(maps.Keys(sent)))
	if err != nil {
		return nil, err
	}
	newest := map[int32]int32{}
	for partition, log := range logs {
		if log.EndOffset < sent[partition].end { // a stale leader, whose epoch would make the records look lost
			return nil, fmt.Errorf("the leader of partition %d lacks the acknowledged record at offset %d; run the "+
				"command again: %w", partition, sent[partition].end-1, kerr.OffsetNotAvailable)
		}
		if log.Epoch >= 0 {
			newest[partition] = int32(log.Epoch)
		}
	}
	return p.epochEnds().Trace(p.client.Ctx, newest, func(partition int32, traced epochs.History) bool {
		return traced[0].StartOffset <= sent[partition].first
	})
}

// logEnds returns the leader epoch and end offset of each of the given partitions.
func (p *producer) logEnds(partitions []int32) (map[int32]epochs.End, error) {
	const latest = -1
	return p.listOffsets(partitions, latest)
}

// logStarts returns the log start offset of each of the given partitions, as its EndOffset.
func (p *producer) logStarts(partitions []int32) (map[int32]epochs.End, error) {
	const earliest = -2
	return p.listOffsets(partitions, earliest)
}

func allPartitions(count int32) []int32 {
	all := make([]int32, count)
	for i := range all {
		all[i] = int32(i)
	}
	return all
}

// listOffsets sends a ListOffsets request, and returns each partition's offset and leader epoch.
func (p *producer) listOffsets(partitions []int32, timestamp int64) (map[int32]epochs.End, error) {
	ends := map[int32]epochs.End{}
	if len(partitions) == 0 {
		return ends, nil
	}
	request := kmsg.NewPtrListOffsetsRequest()
	// Only lookups in tiered storage need a timeout. kgo would wait that much longer for a lost host, and so would a
	// metadata refresh on the same connection.
	request.TimeoutMillis = 0
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic}}
	for _, partition := range partitions {
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = partition, timestamp
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, asked)
	}
	response, err := request.RequestWith(p.client.Ctx, p.client)
	if err != nil {
		return nil, err
	}
	for _, topic := range response.Topics {
		for _, listed := range topic.Partitions {
			if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
				return nil, fmt.Errorf("partition %d: %w", listed.Partition, err)
			}
			ends[listed.Partition] = epochs.End{Epoch: kafka.LeaderEpoch(listed.LeaderEpoch), EndOffset: listed.Offset}
		}
	}
	if len(ends) < len(partitions) {
		return nil, cli.ErrIncompleteResponse
	}
	return ends, nil
}
