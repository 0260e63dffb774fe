package backup

import (
	"context"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/upload"
)

// protectionRPC returns the backed-up offsets of the given partitions in the newest restore point, in request order. A
// new leader uses it until it has taken part in a round itself.
const protectionRPC = rpc.Method[[]kafka.TopicIDPartition, []protection](rpc.BackupProtection)

// protectionTimeout limits protectionRPC. It is short, because a metrics scrape or another node's request is waiting.
const protectionTimeout = 500 * time.Millisecond

// protection holds a partition's backed-up offsets in the newest restore point. Found is false if there are none, if
// they are unknown, or if the backup is damaged.
type protection struct {
	Found     bool
	From, End int64
	EndEpoch  kafka.LeaderEpoch
	Age       time.Duration // time since the log was last known to end at End
}

// NoLeader is the Entry.Problem of a partition that had no leader. Restore points store it, so do not change it.
const NoLeader = "it has no leader"

// Unchecked is the value of Risk.Age when the age is unknown.
const Unchecked time.Duration = -1

// Risk describes the records of one partition that a restore would lose.
type Risk struct {
	Partition kafka.TopicIDPartition
	// Age is an upper bound on the age of the oldest record that a restore would lose. It is 0 if no record is at risk,
	// and Unchecked if the age is unknown.
	Age     time.Duration
	End     int64 // the bucket has the records below this offset
	Offsets int64 // number of committed offsets from End on, excluding deleted records
	Covered bool  // whether the backup is on and covers the partition
}

// HasRisk reports whether a Risk is computed for a topic's partitions. __consumer_offsets has one only while the backup
// is on, because otherwise checkpoints store the committed offsets.
func HasRisk(topic *image.Topic, backupOn bool) bool {
	return backupOn && topic.Name == kafka.GroupMetadataTopic || settings.IsTiered(topic.Configs) && !topic.Attached()
}

// ageOf returns Risk.Age for a log whose records are in the bucket or deleted up to saved, and committed up to end.
func ageOf(segments []storage.SegmentInfo, saved, end int64, covered bool, p protection, now time.Time) time.Duration {
	lag := upload.LagOf(segments, saved)
	age := now.Sub(time.UnixMilli(lag.Oldest))
	switch {
	case len(segments) == 0: // the log is closed
		return Unchecked
	case lag.PendingBytes == 0 || covered && end <= saved:
		return 0
	case p.Found && (lag.Oldest < 0 || p.Age < age):
		age = p.Age
	case lag.Oldest < 0:
		return Unchecked
	}
	return max(age, time.Millisecond)
}

// exposed holds the inputs for computing the Risk of a partition that this broker leads.
type exposed struct {
	Risk
	log            *storage.Log // nil if the replica is offline or is not the leader
	remoteEnd, end int64
	ceiling        int64
	protection     protection
}

// Risks returns the Risk of each partition that this broker leads and for whose topic HasRisk is true. If the given
// topic id is not zero, the result is restricted to that topic.
func (s *Service) Risks(ctx context.Context, only kafka.TopicID) []Risk {
	img, on := s.options.Metadata.Image(), s.interval.Load() > 0
	leads := func(p *image.Partition) bool { return p.Leader == s.options.NodeID }
	layers := s.options.Layers(img)
	var logs []exposed
	for topic := range img.Topics() {
		if !only.IsZero() && topic.ID != only || !HasRisk(topic, on) || !slices.ContainsFunc(topic.Partitions, leads) {
			continue
		}
		covered := on
		if on {
			_, covered = kindOf(topic.TopicInfo(), layers)
		}
		for i, p := range topic.Partitions {
			if leads(p) {
				logs = append(logs, s.expose(kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, p, covered))
			}
		}
	}
	s.askProtection(ctx, logs)
	risks, now := make([]Risk, len(logs)), s.options.Now()
	for i, l := range logs {
		l.End = max(l.remoteEnd, l.protection.End)
		if l.log != nil {
			first := max(l.End, l.log.VisibleStartOffset()) // deleted records are not at risk
			if l.ceiling <= l.end {                         // the log has skipped the offsets below its ceiling
				l.Offsets = max(l.end-max(first, l.ceiling), 0)
			} else {
				l.Offsets = max(l.end-first, 0)
			}
			l.Age = ageOf(l.log.Segments(), first, l.end, l.Covered, l.protection, now)
		}
		risks[i] = l.Risk
	}
	return risks
}

func (s *Service) expose(id kafka.TopicIDPartition, p *image.Partition, covered bool) exposed {
	l := exposed{Risk: Risk{Partition: id, Age: Unchecked, Covered: covered}}
	if p.Tier != nil {
		l.remoteEnd, l.ceiling = p.Tier.End, p.Tier.Ceiling
	}
	replica, err := s.options.Replicas.Replica(id)
	if err != nil || replica.CheckLeader(p.Epoch) != nil {
		return l
	}
	l.log, _ = replica.Log() // a leader always has a log
	l.end = l.log.HighWatermark()
	if replica.CheckSettled(p.Epoch) != nil {
		l.end = l.log.EndOffset() // the previous leader may have committed the whole log
	}
	if end, at, found := s.options.Gate.Protected(id, p.Epoch); found && covered {
		l.protection = protection{Found: true, End: end, Age: time.Since(at)}
	}
	return l
}

// askProtection asks the controller for the backed-up offsets of logs that have not been in a restore point in their
// current leader epoch. Without a response, Risk.Age falls back to the upload lag, which never understates it.
func (s *Service) askProtection(ctx context.Context, logs []exposed) {
	var asked []*exposed
	var ids []kafka.TopicIDPartition
	for i := range logs {
		if l := &logs[i]; l.Covered && l.log != nil && !l.protection.Found && l.end > l.remoteEnd {
			asked, ids = append(asked, l), append(ids, l.Partition)
		}
	}
	if len(ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, protectionTimeout)
	defer cancel()
	response, err := s.options.Controller.Ask(ctx, rpc.BackupProtection, protectionRPC.Encode(ids))
	decoded := protectionRPC.Decode(rpc.Result[[]byte]{Response: response, Err: err})
	if decoded.Err != nil || len(decoded.Response) != len(ids) {
		return
	}
	for i, p := range decoded.Response {
		if p.Found && asked[i].log.DivergesFrom(p.From, p.End, p.EndEpoch) { // after an unclean election
			p.End = 0
		}
		asked[i].protection = p
	}
}

// protections serves protectionRPC.
func (s *Service) protections(_ context.Context, ids []kafka.TopicIDPartition) ([]protection, error) {
	found := make([]protection, len(ids))
	newest, sinceComplete, completed := s.newestPoint()
	for i := 0; newest != nil && i < len(ids); i++ {
		e, at := newest.Entry(ids[i]), newest.At
		if e != nil && e.Problem != "" {
			at = e.At
		}
		if e == nil || at == 0 {
			continue
		}
		age := s.options.Now().Sub(time.UnixMilli(at))
		if completed { // in an idle cluster, rounds confirm the restore point without writing a new one
			age = min(age, sinceComplete)
		}
		found[i] = protection{Found: true, From: e.From, End: e.End, EndEpoch: e.EndEpoch, Age: age}
	}
	return found, nil
}

// newestPoint returns the newest restore point. It returns nil if this node does not run the backup rounds, or if the
// restore point is damaged, not read yet, or does not exist. completed is true if this controller has completed a round
// in its term.
func (s *Service) newestPoint() (newest *Point, sinceComplete time.Duration, completed bool) {
	c := s.controller.Load()
	if c == nil {
		return nil, 0, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newest == nil || c.newest.At == 0 || c.damaged {
		return nil, 0, false
	}
	return c.newest, time.Since(c.completeAt), c.completed
}

// Summary describes a restore point.
type Summary struct {
	At       int64 // Point.At, or 0 if no restore point is known
	Complete bool
	// ReplayObjects and ReplayBytes estimate how much a restore must read to rebuild the committed offsets.
	ReplayObjects int
	ReplayBytes   int64
}

// Newest describes the newest restore point. It returns the zero Summary if the backup is off, if this node is not the
// controller, or if the restore point is damaged, not read yet, or does not exist.
func (s *Service) Newest() (summary Summary) {
	p, _, _ := s.newestPoint()
	if p == nil {
		return summary
	}
	summary.At, summary.Complete = p.At, true
	var offsets []*Entry
	snapshots := map[Object]bool{}
	for i := range p.Entries {
		e := &p.Entries[i]
		summary.Complete = summary.Complete && e.Problem == ""
		if e.Kind != Offsets {
			continue
		}
		offsets, summary.ReplayBytes = append(offsets, e), summary.ReplayBytes+e.BytesFrom(0)
		if e.Snapshot != (Object{}) && !snapshots[e.Snapshot] {
			snapshots[e.Snapshot], summary.ReplayBytes = true, summary.ReplayBytes+e.Snapshot.PlainBytes
		}
	}
	objects := usedBy(p.Objects, slices.Values(offsets))
	for _, o := range objects {
		summary.ReplayBytes += min(o.Bytes, skipBytes)
	}
	summary.ReplayObjects = len(objects) + len(snapshots)
	return summary
}
