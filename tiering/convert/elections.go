package convert

import (
	"bytes"
	"cmp"
	"context"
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
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/backup"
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
	Decided func(context.Context, backup.OpenTransactions) (map[int64]bool, error)
	// LogEnds asks a broker where its logs end.
	LogEnds func(context.Context, kafka.BrokerID) (map[kafka.TopicPartition]LogEnd, error)
	// LeftToBroker reports whether this node leaves its conversions to a broker, which gets them with Waiting.
	LeftToBroker func(*image.Image) bool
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
	requested
	repeated bool          // Take was called again since the current attempt read the metadata
	done     chan struct{} // closed when it ends
}

// requested is the state of a partition at the time of a request.
type requested struct {
	since     time.Time
	epoch     kafka.LeaderEpoch // the request ends with this leader epoch
	remoteEnd int64
	reached   int64 // the remote end, or a pending ceiling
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
	tier := tierOf(p)
	now := requested{since: time.Now(), epoch: p.Epoch, remoteEnd: tier.End, reached: max(tier.End, tier.Ceiling)}
	if before := e.requests[id]; before != nil {
		if p.Epoch > before.epoch {
			before.requested = now
		}
		before.repeated = true
		return true
	}
	e.requests[id] = &request{
		Election: Election{
			Partition: kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}, Since: time.Now(),
			Text: "the conversion is running",
		},
		requested: now, done: make(chan struct{}),
	}
	retry.Wake(e.wake)
	return true
}

// Waiting returns the leader epoch of each partition whose election is requested.
func (e *Elections) Waiting() map[kafka.TopicIDPartition]kafka.LeaderEpoch {
	e.mu.Lock()
	defer e.mu.Unlock()
	waiting := map[kafka.TopicIDPartition]kafka.LeaderEpoch{}
	for id, r := range e.requests {
		waiting[id] = r.epoch
	}
	return waiting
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

// Status lists the elections that wait, and each partition's last election within the last hour.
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
		partitions := e.begin(c)
		if c.LeftToBroker(c.Metadata.Latest()) {
			partitions = slices.DeleteFunc(partitions, func(l *leaderless) bool { return l.covered })
		}
		c.attempt(ctx, partitions)
		for _, l := range partitions {
			if ctx.Err() == nil {
				e.report(c, l)
			}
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
	requests := map[kafka.TopicIDPartition]requested{}
	current := slices.DeleteFunc(slices.Clone(wanted), func(id kafka.TopicIDPartition) bool {
		p, found := img.PartitionByID(id)
		e.requests[id].repeated, requests[id] = false, e.requests[id].requested
		return !found || p.Epoch != e.requests[id].epoch
	})
	e.mu.Unlock()
	elected := map[kafka.TopicIDPartition]bool{}
	if len(current) > 0 {
		for _, change := range c.Elect(img, current) {
			l := newLeaderless(img, c.Layers(img), change)
			l.request, l.covered = requests[l.id], e.covers(img, l.topic)
			partitions, elected[l.id] = append(partitions, l), true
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
	close(r.done)
	if result == "" {
		return
	}
	finished := Election{Partition: r.Partition, Since: time.Now(), Text: result, Guesses: r.Guesses}
	if at := slices.IndexFunc(e.finished, func(one Election) bool { return one.Partition == r.Partition }); at >= 0 {
		finished.Guesses = slices.Concat(e.finished[at].Guesses, r.Guesses)
		e.finished = slices.Delete(e.finished, at, at+1)
	}
	e.finished = append(e.finished, finished)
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
	result := fmt.Sprintf("%s got the offsets [%d, %d) back", l.name(), l.request.remoteEnd, tier.End)
	if tier.End <= l.request.remoteEnd {
		result = fmt.Sprintf("%s got no records back", l.name())
	}
	if l.problem != "" {
		result += ", but " + l.problem
		logger.Error("failed to convert all records of the continuous backup", "backup_end", l.backedUp, "err", l.problem)
	}
	if tier.Ceiling > 0 {
		result += fmt.Sprintf(", and its new records start at offset %d", tier.Ceiling)
	}
	logger.Warn("elected a leader with the records of the continuous backup; later ones are lost unless it has them, "+
		"and idempotent producers that had written some may need a restart",
		"from", l.request.remoteEnd, "to", tier.End, "ceiling", tier.Ceiling)
	e.end(l.id, result)
}
