package convert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/internal/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/upload"
)

const (
	// readTimeout limits each step of an election other than the conversion itself, whose duration depends on its size.
	readTimeout = time.Minute
	// The pause after a failed attempt doubles from minPause to maxPause. An attempt may read the whole backup again.
	minPause = 500 * time.Millisecond
	maxPause = 10 * time.Second
	// reportFor is how long Status lists a finished election.
	reportFor = time.Hour
)

// Metadata is the cluster's metadata.
type Metadata interface {
	// Latest returns an image that is at least as new as any that Take has got.
	Latest() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Cluster holds the parts of a running node that Elections needs. All are required.
type Cluster struct {
	Logger   *slog.Logger
	Metadata Metadata
	Bucket   objectstore.Bucket
	Layers   func(*image.Image) settings.BrokerLayers
	FS       vfs.FS
	Dir      string // as in Options
	// OpenStore returns an empty Options.Store.
	OpenStore func() (store storage.Store, closeStore func() error, err error)
	// MayWrite fails unless this cluster owns the bucket.
	MayWrite func(context.Context) error
	Recall   storage.Recall
	// Decided reports, by producer id, whether open transactions were committed. It omits those of unknown outcome, and
	// fails while one is ongoing.
	Decided func(ctx context.Context, id kafka.TopicIDPartition, open map[int64]int16) (map[int64]bool, error)
	// Commit is upload.Uploader.CommitScratch.
	Commit func(context.Context, upload.Scratch, *rand.Rand) error
	// Elect returns the changes of an unclean election. It skips partitions without a candidate.
	Elect func(*image.Image, []kafka.TopicIDPartition) []command.PartitionChange
}

// Elections holds the unclean elections of partitions with a continuous backup. Such a partition stays offline until
// its backup is in remote segments, at whose end every leader continues. It also gets a ceiling. Only the requests
// are in memory: if the node stops, the partition stays offline until the next request.
type Elections struct {
	covers func(*image.Image, image.TopicInfo) bool
	wake   chan struct{} // capacity 1; signals a new request

	mu       sync.Mutex // guards the fields below
	requests map[kafka.TopicIDPartition]*request
	finished []Election
}

type request struct {
	Election
	epoch     kafka.LeaderEpoch // the request ends with this leader epoch
	remoteEnd int64             // at the time of the request
	repeated  bool              // Take was called again since the current attempt read the metadata
	done      chan struct{}     // closed when it ends
}

// Election describes an election that waits, or one that has finished.
type Election struct {
	Partition kafka.TopicPartition
	Since     time.Time
	Text      string // what it waits for, or what the partition has got back
	// Guesses names the transactions that were aborted although their outcome is unknown.
	Guesses []string
}

// NewElections returns an Elections, which only collects requests until Run is called. covers reports whether the
// backup has a topic's records.
func NewElections(covers func(*image.Image, image.TopicInfo) bool) *Elections {
	return &Elections{covers: covers, wake: make(chan struct{}, 1), requests: map[kafka.TopicIDPartition]*request{}}
}

// Take requests the unclean election of a partition, and returns at once. It returns false if the partition has a
// leader or no backup, and so is left to the caller.
func (e *Elections) Take(img *image.Image, id kafka.TopicIDPartition) bool {
	p, found := img.PartitionByID(id)
	topic, _ := img.TopicInfoByID(id.ID)
	if !found || p.Leader != kafka.NoBroker || !e.covers(img, topic) || breakage.ElectionIgnoresBackup {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if before := e.requests[id]; before != nil {
		before.epoch, before.repeated = max(before.epoch, p.Epoch), true
		return true
	}
	e.requests[id] = &request{
		Election: Election{
			Partition: kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}, Since: time.Now(),
			Text: "the conversion is running",
		},
		epoch: p.Epoch, remoteEnd: tierOf(p).End, done: make(chan struct{}),
	}
	retry.Wake(e.wake)
	return true
}

// TakeLost is Take for an automatic election, which waits for the backup only if a disk is known to be lost, or
// if only new replicas run.
func (e *Elections) TakeLost(img *image.Image, id kafka.TopicIDPartition) bool {
	p, found := img.PartitionByID(id)
	return found && (hasLostDisk(img, p) || hasOnlyNewReplicas(img, p)) && e.Take(img, id)
}

// Await waits for the requested election of a partition, if there is one. If ctx ends first, the election continues,
// and the error says what it waits for.
func (e *Elections) Await(ctx context.Context, id kafka.TopicIDPartition) error {
	e.mu.Lock()
	r := e.requests[id]
	e.mu.Unlock()
	if r == nil {
		return nil
	}
	select {
	case <-r.done:
		return nil
	case <-ctx.Done():
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return fmt.Errorf("%s gets its leader once its records from the continuous backup are converted (%s); "+
		"`firn cluster health` shows the progress: %w", r.Partition, r.Text, kafka.EligibleLeadersNotAvailable)
}

// Status lists the elections that wait, and those that have finished within the last hour.
func (e *Elections) Status() (waiting, finished []Election) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(e.requests), comparePartitions) {
		waiting = append(waiting, e.requests[id].Election)
	}
	e.finished = slices.DeleteFunc(e.finished, func(one Election) bool { return time.Since(one.Since) >= reportFor })
	return waiting, slices.Clone(e.finished)
}

func comparePartitions(a, b kafka.TopicIDPartition) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Partition, b.Partition))
}

// Run carries out the requests until ctx ends.
func (e *Elections) Run(ctx context.Context, c *Cluster) error {
	for pause := minPause; ctx.Err() == nil; {
		if partitions := e.begin(c); len(partitions) > 0 {
			e.attempt(ctx, c, partitions)
		}
		if waiting, _ := e.Status(); len(waiting) > 0 {
			_ = retry.SleepUntil(ctx, pause, e.wake)
			pause = min(2*pause, maxPause)
			continue
		}
		select {
		case <-e.wake:
			pause = minPause
		case <-ctx.Done():
		}
	}
	return nil
}

// begin returns the partitions to elect, and ends the requests that are outdated or have no candidate.
func (e *Elections) begin(c *Cluster) (partitions []*leaderless) {
	e.mu.Lock()
	img, wanted := c.Metadata.Latest(), slices.SortedFunc(maps.Keys(e.requests), comparePartitions)
	current := slices.DeleteFunc(slices.Clone(wanted), func(id kafka.TopicIDPartition) bool {
		p, found := img.PartitionByID(id)
		e.requests[id].repeated = false
		return !found || p.Epoch != e.requests[id].epoch
	})
	e.mu.Unlock()
	elected := map[kafka.TopicIDPartition]bool{}
	if len(current) > 0 {
		for _, change := range c.Elect(img, current) {
			partitions, elected[change.Partition] = append(partitions, newLeaderless(img, change)), true
		}
	}
	for _, id := range wanted {
		if !elected[id] {
			e.end(id, "")
		}
	}
	return partitions
}

// end ends a request. result is what Status says about it from then on, or "" if there was no election.
func (e *Elections) end(id kafka.TopicIDPartition, result string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := e.requests[id]
	if r.repeated && result == "" {
		return
	}
	delete(e.requests, id)
	if close(r.done); result != "" {
		e.finished = append(e.finished, Election{Partition: r.Partition, Since: time.Now(), Text: result, Guesses: r.Guesses})
	}
}

func (e *Elections) attempt(ctx context.Context, c *Cluster, partitions []*leaderless) {
	img := c.Metadata.Latest()
	converted := slices.DeleteFunc(slices.Clone(partitions), func(l *leaderless) bool {
		// Such a topic prefers a leader, whose log may be newer than a backup from before an earlier unclean election.
		cfg, _ := settings.ResolveReadable(l.topic.Configs, c.Layers(img).Lookup)
		return !e.covers(img, l.topic) || cfg.UncleanLeaderElection && !l.empty && !hasLostDisk(img, l.spec)
	})
	err := c.convert(ctx, img, converted)
	if err == nil {
		err = c.raiseCeilings(ctx, img, converted)
	}
	for _, l := range converted {
		l.err = cmp.Or(l.err, err)
	}
	c.elect(ctx, partitions)
	for _, l := range partitions {
		if ctx.Err() == nil {
			e.report(c, l)
		}
	}
}

// hasLostDisk reports whether the broker of a replica runs without the replica's log directory.
func hasLostDisk(img *image.Image, p *image.Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return alive && !broker.Serves(p.Directory(id))
	})
}

// hasOnlyNewReplicas reports whether every running replica is one that a reassignment is adding.
func hasOnlyNewReplicas(img *image.Image, p *image.Partition) bool {
	return !slices.ContainsFunc(p.Replicas, func(id kafka.BrokerID) bool {
		broker, alive := img.Alive(id)
		return alive && !broker.Stopping && !isNew(p, id)
	})
}

// raiseCeilings keeps the converted partitions from reusing the offsets of their last records, which neither a restore
// point nor the next leader has.
func (c *Cluster) raiseCeilings(ctx context.Context, img *image.Image, partitions []*leaderless) error {
	partitions = slices.DeleteFunc(slices.Clone(partitions), func(l *leaderless) bool {
		return l.err != nil || l.complete
	})
	if len(partitions) == 0 {
		return nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, readTimeout)
	defer cancel()
	watermarkOf, err := checkpoint.Watermarks(ctx, c.Bucket, img.ClusterID)
	if err != nil {
		return fmt.Errorf("read the high watermarks in the newest checkpoint: %w", err)
	}
	for _, l := range partitions {
		tier := tierOf(l.spec)
		_, l.err = c.Metadata.Propose(ctx, command.RaiseCeiling{
			Partition: l.id, LeaderEpoch: l.spec.Epoch,
			Ceiling: watermarkOf(l.id).Ceiling(max(tier.End, tier.Ceiling, l.backedUp), 0),
		})
	}
	return nil
}

var errChanged = errors.New("the partition or its brokers have changed meanwhile")

// elect elects the leaders of the partitions that need not wait. It decides again, because a better candidate may have
// returned during the conversion.
func (c *Cluster) elect(ctx context.Context, partitions []*leaderless) {
	img, ready := c.Metadata.Latest(), map[kafka.TopicIDPartition]*leaderless{}
	for _, l := range partitions {
		if l.err == nil {
			ready[l.id], l.err = l, errChanged
		}
	}
	if len(ready) == 0 {
		return
	}
	changes := c.Elect(img, slices.SortedFunc(maps.Keys(ready), comparePartitions))
	changes = slices.DeleteFunc(changes, func(change command.PartitionChange) bool {
		l := ready[change.Partition]
		return change.LeaderEpoch != l.spec.Epoch+1 || startsEmpty(l.spec, change) && !l.empty ||
			l.complete && !l.spec.CountsOn(change.Leader)
	})
	if len(changes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	result, err := c.Metadata.Propose(ctx, command.ChangePartitions{Changes: changes})
	changed, _ := result.(command.PartitionsChanged)
	for i := range changes {
		if !slices.Contains(changed.Outdated, i) {
			ready[changes[i].Partition].err = err
		}
	}
}

// report logs the outcome of an attempt for one partition, and ends its request if it was elected.
func (e *Elections) report(c *Cluster, l *leaderless) {
	e.mu.Lock()
	r := e.requests[l.id]
	repeated := l.err != nil && r.Text == l.err.Error()
	if l.err != nil {
		r.Text = l.err.Error()
	}
	r.Guesses = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.Guesses, l.guesses))))
	e.mu.Unlock()
	logger := c.Logger.With("partition", l.name().String())
	if l.err != nil {
		if !repeated {
			logger.Warn("partition stays offline until its records from the continuous backup are converted", "err", l.err)
		}
		return
	}
	tier := tierOf(l.spec)
	if p, found := c.Metadata.Latest().PartitionByID(l.id); found {
		tier = tierOf(p)
	}
	result := fmt.Sprintf("%s got the offsets [%d, %d) back", l.name(), r.remoteEnd, tier.End)
	if tier.End <= r.remoteEnd {
		result = fmt.Sprintf("%s got no records back", l.name())
	}
	if l.problem != "" {
		result += ", but " + l.problem
		logger.Error("failed to convert all records of the continuous backup", "backup_end", l.backedUp, "err", l.problem)
	}
	if tier.Ceiling > 0 {
		result += fmt.Sprintf(", and its new records start at offset %d", tier.Ceiling)
	}
	logger.Warn("elected a leader with the records of the continuous backup; later ones are lost unless it has them",
		"from", r.remoteEnd, "to", tier.End, "ceiling", tier.Ceiling)
	e.end(l.id, result)
}
