package merge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// RepackOptions are the dependencies of a Repacker.
type RepackOptions struct {
	Logger     *slog.Logger
	BrokerID   kafka.BrokerID
	Bucket     segment.Getter
	Metadata   Metadata
	Manifests  *manifest.Manifests
	Rewriter   *rewrite.Rewriter
	Packer     *pack.Packer  // says which topics use columns; it may be nil
	Heavy      *heavy.Budget // paces the compression of samples; it may be nil
	Partitions func() []Partition
}

// PackProgress is the state of a broker's current or most recent run of `firn tier pack`.
type PackProgress struct {
	Topic   kafka.TopicID
	Running bool
	Done    []int32 // partitions whose objects have all been examined
	Packed  int64   // number of objects packed
	// BytesBefore and BytesAfter are the total sizes of the packed objects before and after packing.
	BytesBefore, BytesAfter int64
	NoGain                  int64  // objects left unpacked because they do not compress
	Unreadable              int64  // objects that are corrupt, missing or archived
	Waiting                 string // why the run is paused, or ""
	Err                     string // the first failure, or a note that the run was stopped
}

// ErrRepackerBusy is returned by Start while another topic is being packed.
var ErrRepackerBusy = errors.New("another topic is being packed: wait for it, or run `firn tier pack TOPIC --stop`")

// Repacker packs existing objects: whole topics, one at a time, and uploads that skipped packing. It is safe for
// concurrent use.
//
// It also estimates how much packing a topic would save. It never searches manifests for work on its own and keeps no
// state across restarts; a new run skips objects that are already packed.
type Repacker struct {
	options RepackOptions
	codec   *segment.Codec
	room    *rewrite.Room // limits concurrent rewrites across Run and RunPostponed
	rate    *pace         // the rate limit set by Start
	wake    chan struct{} // capacity 1; signals that a run was started

	mu      sync.Mutex // guards the fields below
	current *run       // nil before the first Start
}

// run is one pass over a topic. Its fields other than topic are guarded by Repacker.mu.
type run struct {
	topic    kafka.TopicID
	progress PackProgress
	cancel   context.CancelFunc // nil until Repacker.Run begins to execute this run
}

// pace limits the rate at which a pass reads objects.
type pace struct {
	budget         *limit.Bytes
	bytesPerSecond atomic.Int64 // the rate of budget
}

func newPace() *pace { return &pace{budget: limit.NewBytes(0)} }

func (p *pace) set(bytesPerSecond int64) {
	p.budget.SetRate(float64(bytesPerSecond))
	p.bytesPerSecond.Store(bytesPerSecond)
}

// NewRepacker returns a Repacker. It packs nothing until Run or RunPostponed is called.
func NewRepacker(options RepackOptions) *Repacker {
	return &Repacker{
		options: options, codec: segment.NewCodec(options.Heavy), room: rewrite.NewRoom(1), rate: newPace(),
		wake: make(chan struct{}, 1),
	}
}

// CheckPackSettings returns an error if a topic's settings do not allow packing its objects.
func CheckPackSettings(cfg *settings.TopicConfig) error {
	switch {
	case !cfg.RemoteStorageEnable:
		return errors.New("the topic does not use tiered storage: set remote.storage.enable=true")
	case cfg.RemoteCopyDisable:
		return errors.New("uploads are disabled because remote.log.copy.disable is true")
	case !cfg.RemotePack:
		return fmt.Errorf("packing is disabled for the topic: set %s=true", settings.RemotePack)
	}
	return nil
}

// Start starts packing a topic, reading at most bytesPerSecond (0 is unlimited). If that topic is already being packed,
// Start only changes the rate. If another topic is, it returns ErrRepackerBusy.
func (r *Repacker) Start(topic kafka.TopicID, bytesPerSecond int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.current == nil || !r.current.progress.Running:
		r.current = &run{topic: topic, progress: PackProgress{Topic: topic, Running: true}}
	case r.current.topic != topic:
		return ErrRepackerBusy
	}
	r.rate.set(bytesPerSecond)
	retry.Wake(r.wake)
	return nil
}

// Stop cancels the packing of a topic, if it is in progress. Objects that are already packed stay packed.
func (r *Repacker) Stop(topic kafka.TopicID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if current := r.current; current != nil && current.topic == topic && current.progress.Running {
		current.progress.Running, current.progress.Waiting, current.progress.Err = false, "", "the run was stopped"
		if current.cancel != nil {
			current.cancel()
		}
	}
}

// Progress returns the state of the current or last run.
func (r *Repacker) Progress() PackProgress {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil {
		return PackProgress{}
	}
	progress := r.current.progress
	progress.Done = slices.Clone(progress.Done)
	return progress
}

// Run packs the topics passed to Start, one at a time, until ctx is done.
func (r *Repacker) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		}
		running, cancel := context.WithCancel(ctx)
		if next := r.take(cancel); next != nil {
			r.newPass(next, r.rate).packTopic(running)
		}
		cancel()
	}
}

// take returns the run that is waiting to start, after storing cancel in it. It returns nil if no run is waiting.
func (r *Repacker) take(cancel context.CancelFunc) *run {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == nil || !r.current.progress.Running || r.current.cancel != nil {
		return nil
	}
	r.current.cancel = cancel
	return r.current
}
