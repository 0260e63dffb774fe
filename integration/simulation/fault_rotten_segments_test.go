//go:build integration

package simulation

import (
	"errors"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

const (
	segmentRepaired = "a damaged sealed segment was repaired or removed during the storm"
	indexRepaired   = "a damaged index was rebuilt or removed during the storm"
)

// rottenSegments damages sealed segments and indexes of one broker, which runs or is down. The other replicas are
// intact, so the ledgers excuse nothing, and the files must be repaired.
func rottenSegments(e *episode) {
	e.soon(func() bool { return len(e.drawSealedFiles(oneOf(e.random, e.brokers()...))) > 0 })
	var files []*segmentFile
	e.unrepaired = func() (err error) {
		for _, f := range files {
			if left := f.repaired(); left != nil {
				err = errors.Join(err, left)
				e.allowReplacement(f)
			}
		}
		return err
	}
	e.destroy(e.brokers(), func(n *node) {
		files = e.drawSealedFiles(n)
		// Another fault could hold up a response between the check of its bytes and their transfer.
		if _, calm := e.calmExceptFor(n); !calm || len(files) == 0 || e.random.IntN(2) == 0 {
			e.endWithoutLoss(n)
			defer n.start()
		}
		files = slices.DeleteFunc(files, func(f *segmentFile) bool {
			return !e.damageFile(f, f.segment.BaseOffset+e.random.Int64N(f.segment.EndOffset-f.segment.BaseOffset))
		})
		for _, f := range files {
			e.keepBackup(n, path.Dir(f.path()), func() {
				if f.unchanged() {
					e.must("put back "+f.String(), vfs.WriteFileAtomic(n.files(), f.path(), f.intact))
				}
			})
		}
	})
	for _, f := range files {
		e.noteRepair(f.on)
		if f.suffix == logSuffix {
			e.reach(segmentRepaired, 1)
		} else {
			e.reach(indexRepaired, 1)
		}
	}
}

// drawSealedFiles returns at most one file of each replica of a node, from the segments that all replicas have flushed.
func (e *episode) drawSealedFiles(n *node) (files []*segmentFile) {
	for _, p := range e.sharedPartitions() {
		now := e.sampleOf(p)
		at := slices.IndexFunc(now.replicas, func(r seenReplica) bool { return r.on == n })
		if at < 0 || n.frozen() || !now.CanSpare(n.brokerID()) {
			continue
		}
		segments := slices.DeleteFunc(now.replicas[at].Segments(), func(s storage.SegmentInfo) bool {
			return !s.Sealed || s.Size == 0 || slices.ContainsFunc(now.replicas, func(r seenReplica) bool {
				return s.EndOffset > min(r.HighWatermark, r.Flushed)
			})
		})
		if len(segments) > 0 {
			suffix := oneOf(e.random, logSuffix, drawIndexSuffix(e.random))
			files = append(files, &segmentFile{on: n, partition: p, segment: oneOf(e.random, segments...), suffix: suffix})
		}
	}
	return files
}

// sampleOf returns no replicas if no node serves.
func (s *simulation) sampleOf(p *partition) sampled {
	if now := s.sample(); now != nil {
		for _, one := range now.partitions {
			if one.id == p.id {
				return one
			}
		}
	}
	return sampled{}
}

// allowReplacement lowers min.insync.replicas, as an operator must if the ISR cannot spare a replica with a corrupt
// segment. One that the bucket can replace needs no operator.
func (a *actor) allowReplacement(f *segmentFile) {
	now := a.sampleOf(f.partition)
	if f.suffix != logSuffix || len(now.replicas) < 2 || len(now.Original()) > minimumISR(now) ||
		now.replicas[0].Config.RemoteStorageEnable && now.Tier != nil && f.segment.EndOffset <= now.Tier.End {
		return
	}
	if f.waitsSince.IsZero() {
		f.waitsSince = time.Now()
	}
	if time.Since(f.waitsSince) > 10*time.Second { // until then, readers depend on the intact replica
		admin := a.admin(kgo.RequestRetries(0))
		defer admin.Close()
		a.tracef("lowers the minimum ISR of %v: %v", f.partition,
			a.alterTopic(admin, f.partition.topic.name, []string{"min.insync.replicas=1"}))
	}
}

// noteRepair tells the model that a node's disk excuses no more losses. It cannot see a repair that keeps the ISR.
func (s *simulation) noteRepair(n *node) {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	for _, h := range s.model.histories {
		maps.DeleteFunc(h.damaged, func(id kafka.BrokerID, d *damage) bool {
			return id == n.brokerID() && d.kind == lostDisk
		})
	}
}
