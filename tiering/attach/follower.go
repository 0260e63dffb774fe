package attach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// claimPolls is the number of polls between checks of whether a restored cluster has taken over the source. At the
	// default poll interval, an idle source then costs eight requests a minute.
	claimPolls = 3
	// quietPolls is the number of polls without a new checkpoint (five minutes by default) after which the follower looks
	// for newer segments, in case the source died after an upload.
	quietPolls = 30
)

// reason says why a source is polled.
type reason int

const (
	regular   reason = iota
	afterMiss        // a read found that an object is missing
	requested        // an operator asked for the poll
)

// follower polls the checkpoints of one attached source cluster, and applies them to this cluster's metadata.
type follower struct {
	options *Options
	cluster kafka.UUID

	turn     chan struct{} // a lock, held during a poll; guards the fields up to mu
	reader   checkpoint.Follower
	read     *checkpoint.Checkpoint // the newest readable checkpoint
	revision uint64                 // the attachment's revision after f.read was fully applied, or 0
	// The checkpoint that was applied last; reset to nil when a read finds an object missing.
	applied  *checkpoint.Checkpoint
	complete []*checkpoint.Topic // the fully applied topics; valid if revision is not 0
	polls    int
	// Polls counted toward quietPolls; reset by a new checkpoint, new partitions or a failed search for newer segments.
	quiet   int
	rolled  bool  // true once segments newer than the checkpoint have been searched for
	rollErr error // why the search for newer segments failed; a new checkpoint clears it

	mu     sync.Mutex // guards status
	status Status     // only the fields that do not come from the cluster metadata
}

func (f *follower) run(ctx context.Context) {
	for {
		wait := f.options.Interval
		if err := f.poll(ctx, regular); errors.Is(err, errNoBroker) {
			wait = min(wait, retryPause)
		}
		if retry.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// poll brings the attachment up to date. It records the outcome in f.status, except for cancellation, errNoBroker and
// command.ErrTierMoved.
func (f *follower) poll(ctx context.Context, why reason) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	img := f.options.Metadata.Image()
	a, attached := img.Attachment(f.cluster)
	switch {
	case !attached:
		return nil
	case len(controller.AttachedBrokers(img)) == 0:
		return errNoBroker
	}
	f.polls++
	f.quiet++
	if why == afterMiss {
		f.revision, f.applied = 0, nil
	}
	f.rolled = f.rolled && why != requested && f.quiet != quietPolls && a.Checkpoint != ""
	err := f.update(objectstore.WithFlow(ctx, f), a, why == afterMiss || f.polls%claimPolls == 0)
	if ctx.Err() == nil && !errors.Is(err, command.ErrTierMoved) && !errors.Is(err, errNoBroker) {
		f.note(ctx, err)
	}
	return err
}

func (f *follower) update(ctx context.Context, a *image.Attachment, claims bool) error {
	bucket, err := f.options.Stores.open(ctx, storeurl.Stored(a.URL))
	if err != nil {
		return err
	}
	read, readErr := f.newest(ctx, bucket, a, claims)
	if read == nil {
		return readErr
	}
	var complete []*checkpoint.Topic
	if f.rolled && f.revision == a.Revision {
		complete = f.complete
	}
	if read != f.read {
		f.read, f.revision, f.quiet, f.rollErr = read, 0, 0, nil
	}
	if f.rolled && f.revision == a.Revision {
		return cmp.Or(readErr, f.rollErr)
	}
	f.revision = 0
	p, err := newPass(f.options, bucket, a, read)
	if err != nil {
		return err
	}
	p.repeated, p.complete = f.rolled && f.applied == read, complete
	if !f.rolled {
		if f.rollErr = p.rollForward(ctx); f.rollErr != nil {
			f.quiet = 0 // retry after quietPolls, because listing all partitions costs too much to repeat at every poll
		}
	}
	if err := p.apply(ctx); err != nil {
		return err
	}
	f.rolled, f.applied = true, read
	if p.added {
		f.quiet = 0
	}
	if !p.unfinished {
		f.revision, f.complete = p.revision, p.wanted
	}
	f.mu.Lock()
	f.status.Skipped = p.skipped
	f.mu.Unlock()
	return cmp.Or(readErr, f.rollErr, p.tailErr)
}

// newest returns the checkpoint to apply, or nil. If the newest checkpoint is unreadable, it may return an older one
// together with the error.
func (f *follower) newest(ctx context.Context, bucket objectstore.Bucket, a *image.Attachment, claims bool) (
	*checkpoint.Checkpoint, error,
) {
	var claimErr error
	if claims || !f.rolled || f.failing() {
		var read *checkpoint.Checkpoint
		if read, claimErr = f.ofSuccessor(ctx, bucket, a); read != nil || claimErr != nil && !isUnreadable(claimErr) {
			return read, claimErr
		}
	}
	read, err := f.reader.Newest(ctx, bucket, a.Current)
	switch {
	case err == nil && read.Root.Key() < a.Checkpoint:
		return nil, fmt.Errorf("the store no longer lists %s, which was already applied, or a newer checkpoint",
			a.Checkpoint)
	case !isUnreadable(err):
		return read, cmp.Or(err, claimErr)
	case a.Checkpoint == "":
		// Fall back to an older checkpoint: nothing is served yet, and the source may never write another.
		read, _ = checkpoint.Read(ctx, bucket, a.Current)
	case f.read != nil && f.read.Root.Key() == a.Checkpoint:
		read = f.read
	}
	return read, err
}

func isUnreadable(err error) bool {
	_, corrupt := errors.AsType[*checkpoint.CorruptError](err)
	return corrupt
}

// ofSuccessor returns the newest checkpoint of the cluster that has most recently taken over the source in a restore,
// ignoring unfinished restores. It returns nil if there is no such cluster, or if it is already being followed.
func (f *follower) ofSuccessor(ctx context.Context, bucket objectstore.Bucket, a *image.Attachment) (
	*checkpoint.Checkpoint, error,
) {
	from := a.Current
	if !f.rolled {
		from = a.Cluster // start from the original cluster, because `firn restore --take-over` may have replaced a claim
	}
	claims, err := checkpoint.Claims(ctx, bucket, from)
	if err != nil {
		return nil, err
	}
	for _, claim := range slices.Backward(claims) {
		switch claim.Successor {
		case a.Current:
			return nil, nil
		case f.options.Metadata.Image().ClusterID:
			return nil, errors.New("this cluster has taken over the source in a restore: detach the source")
		}
		var reader checkpoint.Follower
		switch read, err := reader.Newest(ctx, bucket, claim.Successor); {
		case errors.Is(err, checkpoint.ErrNone): // the restore is not finished
		case err != nil:
			return nil, err
		case follows(read, claim):
			f.reader = reader
			return read, nil
		}
	}
	return nil, nil
}

// follows reports whether a successor's checkpoint was written after the successor claimed the source. It may have
// older checkpoints, because topics can be restored into an existing cluster.
func follows(read *checkpoint.Checkpoint, claim *checkpoint.TakenError) bool {
	return read.Root.WrittenAt >= claim.At.UnixMilli() ||
		slices.ContainsFunc(read.Topics, func(t checkpoint.Topic) bool { return slices.Contains(t.Origins, claim.Cluster) })
}

func (f *follower) failing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status.Error != ""
}

// note records the outcome of a poll, and logs the first of a series of failures.
func (f *follower) note(ctx context.Context, err error) {
	if failing := f.failing(); err != nil && !failing {
		f.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to follow an attached cluster, retrying",
			"cluster", f.cluster.Hex(), "err", err)
	} else if err == nil && failing {
		f.options.Logger.Info("following an attached cluster again", "cluster", f.cluster.Hex())
	}
	now := f.options.Now().UnixMilli()
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.status = Status{PolledAt: now, Skipped: f.status.Skipped}
		return
	}
	f.status.Error, f.status.FailingSince = err.Error(), cmp.Or(f.status.FailingSince, now)
	f.status.NewerFormat = errors.Is(err, checkpoint.ErrNewerFormat)
}

func (f *follower) describe(img *image.Image, a *image.Attachment) Status {
	f.mu.Lock()
	status := f.status
	f.mu.Unlock()
	status.Cluster, status.Current, status.CheckpointAt = a.Cluster.Hex(), a.Current.Hex(), a.CheckpointAt
	status.URL, status.Topics, status.Prefix = storeurl.Stored(a.URL), a.Topics, a.Prefix
	live, _ := img.AttachedTopics(a.Cluster)
	for _, info := range live {
		topic, _ := img.TopicByID(info.ID)
		status.TopicCount++
		status.PartitionCount += len(topic.Partitions)
		for _, p := range topic.Partitions {
			if p.Tier != nil {
				status.Bytes += p.Tier.Bytes
			}
		}
	}
	return status
}
