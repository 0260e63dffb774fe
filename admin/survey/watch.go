package survey

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/broker/fetcher"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/owner"
	"github.com/firnlog/firn/tiering/verify"
)

const (
	// lookInterval is the time between health samples. It matches the typical interval of a metrics scrape, which reads
	// the same data.
	lookInterval = time.Minute
	// stuckAfter is how long an upload, a reassignment or a group may make no progress before it is reported. It is twice
	// the default max.poll.interval.ms.
	stuckAfter = 10 * time.Minute
	// maxTroubles limits the entries of each list in a health report, to keep the list within a few hundred KiB. maxReason
	// limits the bytes of an entry's reason.
	maxTroubles, maxReason = 2000, 300
)

// Watch monitors this node's health. It samples every minute to detect filling disks, and stalled uploads,
// reassignments and groups. The samples are lost at a restart.
type Watch struct {
	NodeID kafka.BrokerID
	Image  func() *image.Image
	// MetadataError returns why the node cannot write its metadata, or nil.
	MetadataError   func() error
	MetadataAge     func() time.Duration
	CertificateEnds func() map[string]time.Time // certificate expiry times, by listener
	IgnoredSettings func() []string
	Registry        func() *health.Registry
	Occupants       func() []string      // see health.Report.Occupants
	Elections       func(*health.Report) // adds the unclean elections to a report that has its offline logs
	EvictableBytes  func(dir string) int64

	MetadataDir        string
	ReserveBytes       int64 // free space kept on each disk
	CheckpointInterval time.Duration

	FS          vfs.FS
	Logs        *storage.Manager
	Self        func() health.Self
	Shares      *share.Manager
	Replicas    *replica.Manager
	Fetcher     *fetcher.Fetcher
	Unloaded    func() []kafka.TopicPartition // coordinator partitions that are not loaded yet
	Groups      *group.Coordinator
	Leaders     *Leaders
	Cleaner     *compaction.Cleaner
	Tier        *tiering.Manager
	Verifier    *verify.Verifier
	Checkpoints *checkpoint.Writer
	Guard       *owner.Guard
	Proof       *owner.Proof
	Tables      func() []tables.Status
	// KeptForTables returns the bytes that retention would remove if the topics' tables had them.
	KeptForTables func() map[kafka.TopicPartition]int64
	// HeldForTables returns the bytes of compacted logs that the topics' tables lack.
	HeldForTables func() map[kafka.TopicPartition]int64

	// Only Run accesses the fields from here up to mu.

	owed map[kafka.TopicPartition]owedUpload
	// copied is used to detect a stuck reassignment. It is the number of replicas being added to this broker plus the sum
	// of their log end offsets, so it changes whenever they make progress.
	copied      int64
	copiedAt    time.Time // when copied last changed
	committed   map[position]bool
	waiting     map[position]time.Time // when each unchanged committed offset was first seen to lag
	rebalancing map[string]time.Time

	mu        sync.Mutex // guards the fields below
	free      map[string]health.History
	evictable map[string]int64    // size of the uploaded segments that can be evicted, by directory, at the last sample
	seen      health.Report       // the findings of the last sample
	bucketAt  time.Time           // when askBucket last reached the object store
	stalled   map[stall]time.Time // when each stall was first seen
}

// owedUpload is a pending upload of a partition: the offset that it must reach, and when it was first seen to be due.
type owedUpload struct {
	end   int64
	since time.Time
}

// position is a group's committed offset in a partition.
type position struct {
	group string
	kafka.TopicPartition
	offset int64
}

// Run takes the periodic health samples until ctx ends.
func (w *Watch) Run(ctx context.Context) error {
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	often := time.NewTicker(stallInterval)
	defer often.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			w.look(time.Now())
		case <-often.C:
			w.noteStalls(time.Now())
		}
	}
}

func (w *Watch) look(now time.Time) {
	seen := health.Report{Uploads: w.lookAtUploads(now), StuckMoves: w.lookAtMoves(now)}
	seen.StuckGroups, seen.Rebalancing, seen.StreamsNotReady = w.lookAtGroups(now)
	disks, evictable := w.disks(), map[string]int64{}
	// Uploaded segments can be evicted, so they count as free space. Cap them at the used space, so that the sum cannot
	// overflow.
	for _, disk := range disks {
		evictable[disk.Path] = min(w.EvictableBytes(disk.Path), disk.Total-disk.Free)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen, w.evictable = seen, evictable
	if w.free == nil {
		w.free = map[string]health.History{}
	}
	for _, disk := range disks {
		if disk.Total > 0 {
			w.free[disk.Path] = w.free[disk.Path].With(now, disk.Free+evictable[disk.Path])
		}
	}
}

func (w *Watch) lookAtUploads(now time.Time) []health.Trouble {
	owed, late := map[kafka.TopicPartition]owedUpload{}, troubles{}
	for _, due := range w.Tier.Due() {
		debt, known := w.owed[due.Partition]
		if !known || due.From >= debt.end {
			debt = owedUpload{end: due.To, since: now}
		}
		owed[due.Partition] = debt
		if now.Sub(debt.since) >= stuckAfter {
			late.add(health.Trouble{Name: due.Partition.Topic, Amount: due.Bytes, For: now.Sub(debt.since)})
		}
	}
	w.owed = owed
	return late.list()
}

// lookAtMoves lists the replicas that a reassignment is adding to this broker, if none of them has advanced for
// stuckAfter. They are not checked individually, because throttled replicas take turns.
func (w *Watch) lookAtMoves(now time.Time) []health.Trouble {
	img, self := w.Image(), w.NodeID
	var topics []string
	var copied int64
	for _, partition := range w.Replicas.Partitions() {
		spec, found := img.Partition(partition.TopicPartition())
		if !found || !slices.Contains(spec.Adding, self) || slices.Contains(spec.ISR, self) {
			continue
		}
		topics = append(topics, partition.TopicPartition().Topic)
		copied++ // so that an empty replica also changes the sum
		if log, err := partition.Log(); err == nil {
			copied += log.EndOffset()
		}
	}
	if copied != w.copied {
		w.copied, w.copiedAt = copied, now
	}
	stuck := troubles{}
	for _, topic := range topics {
		if still := now.Sub(w.copiedAt); still >= stuckAfter {
			stuck.add(health.Trouble{Name: topic, For: still})
		}
	}
	return stuck.list()
}

func (w *Watch) lookAtGroups(now time.Time) (stuck, unsettled, notReady []health.Trouble) {
	committed, rebalancing, restless := map[position]bool{}, map[string]time.Time{}, troubles{}
	var unmoved []position
	blocked := troubles{}
	// Ignore errors: they mean that the coordinator has just moved to another broker, which now watches these groups.
	_ = w.Groups.EachActive(func(active group.Active) {
		if active.NotReady {
			// Report it only if it was also seen in the previous sample.
			if long := carry(w.rebalancing, rebalancing, active.Group, now); long > 0 {
				blocked.add(health.Trouble{Name: active.Group, For: long})
			}
			return
		}
		if !active.Stable {
			if long := carry(w.rebalancing, rebalancing, active.Group, now); long >= stuckAfter {
				restless.add(health.Trouble{Name: active.Group, For: long})
			}
		}
		for _, one := range active.Offsets {
			at := position{active.Group, one.TopicPartition, one.Offset}
			if one.Share != nil { // measure progress by finished records, because one slow record holds back the start offset
				at.offset = one.Share.End() - one.Share.Lag(0, one.Share.End())
			}
			committed[at] = true
			if w.committed[at] {
				unmoved = append(unmoved, at)
			}
		}
	})
	bounds, waiting, standing := w.bounds(unmoved), map[position]time.Time{}, troubles{}
	for _, at := range unmoved {
		log := bounds[at.TopicPartition]
		unread := log.HighWatermark - max(at.offset, log.Start)
		if unread <= 1 { // one offset may be just a transaction marker
			continue
		}
		if long := carry(w.waiting, waiting, at, now); long >= stuckAfter {
			standing.add(health.Trouble{Name: at.group, Topic: at.Topic, Amount: unread, For: long})
		}
	}
	w.committed, w.waiting, w.rebalancing = committed, waiting, rebalancing
	return standing.list(), restless.list(), blocked.list()
}

// carry returns how long the condition identified by key has lasted. It copies the condition's start time from the
// previous sample (last) to the current one (next), or records now if the condition is new.
func carry[K comparable](last, next map[K]time.Time, key K, now time.Time) time.Duration {
	since, known := last[key]
	if !known {
		since = now
	}
	next[key] = since
	return now.Sub(since)
}

// bounds returns the offset bounds of the positions' partitions, if their leaders respond.
func (w *Watch) bounds(positions []position) map[kafka.TopicPartition]metrics.Bounds {
	bounds, elsewhere := map[kafka.TopicPartition]metrics.Bounds{}, map[kafka.TopicPartition]bool{}
	for _, at := range positions {
		if w.Leaders.Elsewhere(at.TopicPartition) {
			elsewhere[at.TopicPartition] = true
		} else if start, end, here := w.Replicas.Bounds(at.TopicPartition); here {
			bounds[at.TopicPartition] = metrics.Bounds{Start: start, HighWatermark: end}
		}
	}
	maps.Copy(bounds, w.Leaders.Bounds(slices.Collect(maps.Keys(elsewhere))))
	return bounds
}

// troubles aggregates the problems of partitions by topic or group.
type troubles map[string]health.Trouble

func (t troubles) add(one health.Trouble) {
	sum, known := t[one.Name]
	if !known && len(t) == maxTroubles {
		return
	}
	if !known {
		sum = health.Trouble{Name: one.Name, Topic: one.Topic, Reason: one.Reason[:min(len(one.Reason), maxReason)]}
	}
	sum.Count, sum.Amount, sum.For = sum.Count+1, sum.Amount+one.Amount, max(sum.For, one.For)
	t[one.Name] = sum
}

func (t troubles) list() []health.Trouble {
	list := make([]health.Trouble, 0, len(t))
	for _, name := range slices.Sorted(maps.Keys(t)) {
		list = append(list, t[name])
	}
	return list
}
