package indexer

import (
	"github.com/firnlog/firn/internal/kafka"
)

// Coverage says how much of a partition is indexed. It leaves out hidden segments.
type Coverage struct {
	Partition kafka.TopicIDPartition
	// The size of the segment objects that have an index with all terms, and of those that wait for one.
	IndexedBytes, PendingBytes int64
	// UndecodableBytes estimates the part of IndexedBytes that has records which could not be decoded. ExemptBytes is the
	// size of the segments that get no index, because they are small or have lost offsets.
	UndecodableBytes, ExemptBytes int64
	Fields                        []string // the terms of the fields that an indexed record has
	// The number and size of the index objects.
	Indexes, IndexBytes int64
	Err                 string // why indexing is failing, or ""
}

// snapshot is a Coverage as of one version of the tier state.
type snapshot struct {
	Coverage
	tierBytes int64
}

func (p *partition) snapshot() snapshot {
	s := snapshot{Coverage: Coverage{Partition: p.id}}
	if p.failure != nil {
		s.Err = p.failure.Error()
	}
	if p.tree == nil {
		return s
	}
	s.tierBytes = p.tree.Bytes
	var present uint8
	for _, r := range p.segments {
		if r.exempt {
			s.ExemptBytes += r.entry.ObjectBytes
			continue
		}
		if r.indexBytes > 0 {
			s.UndecodableBytes, present = s.UndecodableBytes+r.undecodableBytes, present|r.present
			s.IndexedBytes, s.Indexes, s.IndexBytes = s.IndexedBytes+r.entry.ObjectBytes, s.Indexes+1, s.IndexBytes+r.indexBytes
			continue
		}
		s.PendingBytes += r.entry.ObjectBytes
		if r.failure != nil && s.Err == "" {
			s.Err = r.failure.Error()
		}
	}
	for i, term := range p.terms {
		if present&(1<<i) != 0 {
			s.Fields = append(s.Fields, term)
		}
	}
	return s
}

// Coverage returns the coverage of the indexed partitions that this broker leads, in no order. It omits those that the
// task has not examined yet. Uploads that the task has not seen count as pending.
func (x *Indexer) Coverage() (all []Coverage) {
	img := x.options.Metadata.Image()
	x.mu.Lock()
	defer x.mu.Unlock()
	for id, s := range x.coverage {
		if p, found := img.PartitionByID(id); found && p.Tier != nil && p.Leader == x.options.BrokerID {
			s.PendingBytes += max(p.Tier.Bytes-s.tierBytes, 0)
			all = append(all, s.Coverage)
		}
	}
	return all
}
