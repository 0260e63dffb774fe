package tiering

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/restore"
	"github.com/firnlog/firn/tiering/upload"
)

// ParkedLogs gives access to parked logs: the local logs of deleted topics, which are kept until their remaining
// records are uploaded. storage.Manager implements it.
type ParkedLogs interface {
	Parked() []storage.ParkedLog
	OpenParked(id kafka.TopicIDPartition) (log *storage.Log, release func(), err error)
	DeleteParked(id kafka.TopicIDPartition) error
}

const (
	// lastUploadsAtOnce limits how many logs of deleted topics are open for their final upload at a time. The uploads
	// themselves are limited separately.
	lastUploadsAtOnce = 64
	// unsureWait is how long a broker whose log of a deleted topic may be incomplete delays its final upload, so that an
	// unavailable replica can return and upload instead.
	unsureWait = 30 * time.Second
	// parkedInterval is the interval between checks of deleted topics' logs that await their final upload, and the initial
	// backoff after a failed attempt.
	parkedInterval = time.Second
)

// parkedState tracks the upload attempts for the parked log of a deleted topic.
type parkedState struct {
	index   uint64    // metadata log index of the deletion
	version int64     // the version of the partition's tier state
	since   time.Time // when that version was first seen
	trimmed bool
	backoff retry.Backoff
	retryAt time.Time
	cancel  context.CancelFunc // cancels the running attempt; nil if there is none
	done    chan error         // buffered; receives the result of the attempt
}

// lastUploads uploads the remaining records of deleted topics from this broker. Only finishDeleted uses it.
type lastUploads struct {
	*Manager
	random  *rand.Rand
	states  map[kafka.TopicIDPartition]*parkedState
	running int
	group   sync.WaitGroup
}

// finishDeleted uploads the remaining records of deleted topics and then deletes their local logs, until ctx ends.
func (m *Manager) finishDeleted(ctx context.Context) {
	u := &lastUploads{Manager: m, random: m.lastRandom, states: map[kafka.TopicIDPartition]*parkedState{}}
	defer u.group.Wait()
	for {
		var again <-chan time.Time
		u.look(ctx)
		if len(u.states) > 0 {
			again = time.After(parkedInterval)
		}
		select {
		case <-m.parkedChanged:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (m *Manager) wakeParked() {
	retry.Wake(m.parkedChanged)
}

func (u *lastUploads) look(ctx context.Context) {
	for id, state := range u.states {
		u.collect(ctx, id, state)
	}
	parked := u.options.Parked.Parked()
	img := u.options.Metadata.Image()
	awaited := map[kafka.TopicIDPartition]bool{}
	for _, log := range parked {
		state := u.states[log.ID]
		if state == nil {
			state = &parkedState{backoff: retry.Backoff{Min: parkedInterval, Max: time.Minute}, done: make(chan error, 1)}
			u.states[log.ID] = state
		}
		deleted, found := img.Deleted(log.ID.ID)
		if found {
			_, awaited[log.ID] = deleted.Awaits(log.ID.Partition, u.options.BrokerID)
		}
		switch {
		case awaited[log.ID]:
			u.advance(ctx, img, deleted, log, state)
		case state.cancel == nil:
			if err := u.options.Parked.DeleteParked(log.ID); err != nil {
				u.options.Logger.Error("failed to delete the log of a deleted topic, retrying", "err", err)
				awaited[log.ID] = true
			}
		}
	}
	for id, state := range u.states {
		switch {
		case awaited[id]:
		case state.cancel != nil:
			state.cancel() // the attempt's exit triggers another check
		default:
			delete(u.states, id)
		}
	}
}

// collect handles the result of a partition's upload attempt if it has finished, scheduling a retry after a failure. It
// does not block.
func (u *lastUploads) collect(ctx context.Context, id kafka.TopicIDPartition, state *parkedState) {
	select {
	case err := <-state.done:
		state.cancel()
		state.cancel = nil
		u.running--
		if err != nil {
			state.retryAt = time.Now().Add(state.backoff.Next())
			u.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to upload the last records of a deleted topic, retrying",
				"partition", id.String(), "err", err)
		}
	default:
	}
}

// advance starts uploading a parked log if it is this broker's turn (see turnAfter). While the broker waits for its
// turn, advance deletes the local segments that are already uploaded.
func (u *lastUploads) advance(ctx context.Context, img *image.Image, deleted *image.DeletedTopic, log storage.ParkedLog,
	state *parkedState,
) {
	partition, now := deleted.Topic.Partitions[log.ID.Partition], time.Now()
	if state.index != deleted.Index || state.version != partition.Tier.Version {
		state.index, state.version, state.since = deleted.Index, partition.Tier.Version, now
	}
	wait := turnAfter(img, deleted.Index, partition.ISR, u.options.BrokerID, log.Unsure, u.options.Config.UploadDeadline)
	uploads := now.Sub(state.since) >= wait && (u.options.Shared == nil || u.options.Shared(img))
	uploads = uploads && !breakage.LastUploadStalls
	// Wait before deleting uploaded local segments, because most parked logs are deleted within parkedInterval anyway.
	trims := !state.trimmed && now.Sub(state.since) >= parkedInterval
	if state.cancel != nil || u.running >= lastUploadsAtOnce || now.Before(state.retryAt) || !uploads && !trims {
		return
	}
	epoch, _ := deleted.Awaits(log.ID.Partition, u.options.BrokerID)
	last := upload.Last{
		Partition: upload.Partition{
			ID: log.ID, Name: kafka.TopicPartition{Topic: deleted.Topic.Name, Partition: log.ID.Partition}, Epoch: epoch,
		},
		Unsure: log.Unsure,
	}
	random := rand.New(rand.NewPCG(u.random.Uint64(), u.random.Uint64()))
	ctx, state.cancel = context.WithCancel(ctx)
	state.trimmed = true
	u.running++
	u.group.Go(func() {
		err := u.attempt(ctx, deleted, last, uploads, random)
		if ctx.Err() != nil {
			err = nil
		}
		state.done <- err
		u.wakeParked()
	})
}

func (m *Manager) attempt(ctx context.Context, deleted *image.DeletedTopic, last upload.Last, uploads bool,
	random *rand.Rand,
) error {
	id := last.Partition.ID
	log, release, err := m.options.Parked.OpenParked(id)
	if err != nil {
		return err
	}
	defer release()
	tier := deleted.Topic.Partitions[id.Partition].Tier
	if uploads && log.EndOffset() > tier.End { // both the divergence check below and the upload need the leader epochs
		if err := log.RecallEpochs(ctx, restore.Recall(m.options.Bucket, m.manifests)); err != nil {
			return fmt.Errorf("read the leader epochs of the remote segments: %w", err)
		}
	}
	last.Diverges = deleted.Uploads[id.Partition].Unsure && log.EndOffset() > tier.End &&
		log.DivergesFrom(tier.Start, tier.End, tier.LastEpoch())
	// Keep the local segments if the log diverges, because the next attempt compares them with the remote ones, or if the
	// bucket has failed the ownership check, because it may lack them.
	if !last.Diverges && (m.options.Disowned == nil || !m.options.Disowned()) {
		if _, err := log.MoveLocalStart(tier.End, "topic deleted"); err != nil {
			return err
		}
	}
	last.Log = log
	if !uploads {
		return nil
	}
	return m.uploader.UploadLast(ctx, last, random)
}

// turnAfter returns how long the final upload of a deleted partition may make no progress before this broker uploads
// its own log. It waits for any healthy broker that precedes it in uploaders and has not registered again since the
// deletion, because records acknowledged with acks=1 may exist only on the leader. If unsure is true, this broker's log
// may lack records, so it waits for all other uploaders.
func turnAfter(img *image.Image, deletion uint64, uploaders []kafka.BrokerID, own kafka.BrokerID, unsure bool,
	deadline time.Duration,
) time.Duration {
	wait := time.Duration(0)
	for _, id := range uploaders {
		broker, alive := img.Alive(id)
		switch {
		case id == own && !unsure:
			return wait
		case id == own:
		case alive && !broker.Unhealthy() && uint64(broker.Epoch) < deletion:
			wait = max(wait, deadline)
		case unsure:
			wait = max(wait, unsureWait)
		}
	}
	return wait
}
