package link

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// A ListOffsets request waits up to sourceEndsTimeout for the source's end offsets, and then up to catchUpWait for the
	// local partitions to reach them.
	sourceEndsTimeout = 2 * time.Second
	catchUpWait       = 500 * time.Millisecond
	// downAfter is the time without a response after which a source counts as down. A source that is down is still asked
	// for the end offsets of compacted topics, but of no others.
	downAfter = 5 * time.Second
	// abandonedAfter is how long the end offsets saved for a client are kept if it does not retry. Clients retry far more
	// often.
	abandonedAfter = 15 * time.Second
	// maxReads limits concurrent reads of end offsets, and thus the connections to sources.
	maxReads = 32
	// maxWaits limits the number of saved end offsets, one per client and partition. If a client's offset is not saved,
	// each of its retries waits for the source's current end offset.
	maxWaits = 100_000
)

// LatestGateOptions are the dependencies of a LatestGate. All are required.
type LatestGateOptions struct {
	Image   func() *image.Image
	Source  func(*image.Link) *source.Client
	Reports func(ReportRequest) []Report // describes the partitions that this broker leads
}

// LatestGate decides when a client may get the latest offset of a linked partition. It remembers the source's end
// offsets at each client's first request, so that a growing source cannot make the client wait forever.
//
// The offset is withheld while the copy is behind the source, because applications read up to it to rebuild their
// state, and would otherwise stop too early. The leader's ListOffsets handler uses the gate. Fetches are never delayed.
type LatestGate struct {
	options LatestGateOptions
	reads   *limit.Gate

	mu      sync.Mutex // a leaf lock
	waits   map[waitKey]wait
	sweptAt time.Time
}

type waitKey struct {
	client    string
	partition kafka.TopicPartition
}

type wait struct {
	end     int64
	askedAt time.Time
}

type reports = map[kafka.TopicPartition]*Report

// NewLatestGate returns a LatestGate.
func NewLatestGate(options LatestGateOptions) *LatestGate {
	return &LatestGate{options: options, reads: limit.NewGate(maxReads), waits: map[waitKey]wait{}}
}

// Behind waits briefly for partitions to catch up with the source, and returns those that still lag, for which the
// client must retry. compacted maps each requested partition to whether it is compacted. If the source does not respond
// and no end offset is saved for the client, a compacted partition counts as behind. Any other partition is compared
// with the source's last known end offset.
func (g *LatestGate) Behind(ctx context.Context, client string, compacted map[kafka.TopicPartition]bool,
) map[kafka.TopicPartition]bool {
	found := g.copying(compacted)
	ends := g.readEnds(ctx, found, compacted)
	ends.Lower(g.recall(client, ends))
	backoff, start := retry.Backoff{Min: catchUpWait / 100, Max: catchUpWait / 4}, time.Now()
	for {
		img, behind, now := g.options.Image(), map[kafka.TopicPartition]bool{}, g.copying(compacted)
		for tp, end := range ends {
			topic, _ := img.TopicInfo(tp.Topic)
			if now[tp].Copied(topic, tp.Partition, false) < end {
				behind[tp] = true
			}
		}
		if len(behind) == 0 || time.Since(start) >= catchUpWait || retry.Sleep(ctx, backoff.Next()) != nil {
			g.remember(client, ends, len(behind) > 0)
			return behind
		}
	}
}

// copying returns progress reports for the given partitions, omitting any whose copy is paused, stopped or promoted.
func (g *LatestGate) copying(partitions map[kafka.TopicPartition]bool) reports {
	img, names, found := g.options.Image(), map[kafka.TopicID]string{}, reports{}
	for tp := range partitions {
		if topic, _ := img.TopicInfo(tp.Topic); topic.Link.Unsealed().Is(image.LinkCopying) {
			names[topic.ID] = topic.Name
		}
	}
	for _, r := range g.options.Reports(ReportRequest{Topics: slices.Collect(maps.Keys(names)), Flush: true}) {
		tp := kafka.TopicPartition{Topic: names[r.Partition.ID], Partition: r.Partition.Partition}
		if _, asked := partitions[tp]; asked && r.Stop == "" {
			found[tp] = &r
		}
	}
	return found
}

func (g *LatestGate) readEnds(ctx context.Context, found reports, compacted map[kafka.TopicPartition]bool) Ends {
	img, ends, byLink := g.options.Image(), Ends{}, map[string][]kafka.TopicPartition{}
	for tp, r := range found {
		ends[tp] = r.SourceEnd
		if compacted[tp] {
			ends[tp] = UnknownEnd
		}
		down := r.Waiting != "" && !r.Verified && r.SinceContact > downAfter
		if topic, _ := img.TopicInfo(tp.Topic); topic.Link != nil && (compacted[tp] || !down) {
			byLink[topic.Link.Name] = append(byLink[topic.Link.Name], tp)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, sourceEndsTimeout)
	defer cancel()
	if len(byLink) == 0 || g.reads.Enter(ctx) != nil {
		return ends
	}
	defer g.reads.Leave()
	for _, l := range img.Links() {
		for tp, end := range g.options.Source(l).Offsets(ctx, byLink[l.Name], source.End) {
			if end.Err == nil {
				ends[tp] = end.Value.Offset
			}
		}
	}
	return ends
}

func (g *LatestGate) recall(client string, current Ends) Ends {
	g.mu.Lock()
	defer g.mu.Unlock()
	first := Ends{}
	for tp := range current {
		if w, found := g.waits[waitKey{client, tp}]; found && time.Since(w.askedAt) < abandonedAfter {
			first[tp] = w.end
		}
	}
	return first
}

// remember saves the end offsets for a client's retry if waiting is true, and otherwise forgets them. It includes the
// partitions that have caught up, because some clients repeat the whole request.
func (g *LatestGate) remember(client string, ends Ends, waiting bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.sweptAt) >= abandonedAfter {
		maps.DeleteFunc(g.waits, func(_ waitKey, w wait) bool { return time.Since(w.askedAt) >= abandonedAfter })
		g.sweptAt = time.Now()
	}
	for tp, end := range ends {
		delete(g.waits, waitKey{client, tp})
		if waiting && len(g.waits) < maxWaits {
			g.waits[waitKey{client, tp}] = wait{end, time.Now()}
		}
	}
}
