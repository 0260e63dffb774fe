package owner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// Quorum is the metadata log of a running node. metastore.Store implements it.
type Quorum interface {
	// WaitReady returns once the node has applied every command that was acknowledged before the call.
	WaitReady(ctx context.Context) error
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Notes is a key-value store for node-local state that survives a restart.
type Notes interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

// Options are the dependencies of a Guard. All but Uploads, Doubted and DiscardBackup are required.
type Options struct {
	Logger *slog.Logger
	// Writer identifies this node in the generations that it writes, so that a clone's error can name the owner.
	Writer    string
	Bucket    objectstore.Bucket
	Metadata  Metadata
	Quorum    Quorum
	Notes     Notes
	SyncNotes func() error
	// Shared reports whether the other nodes can see the bucket.
	Shared func(*image.Image) bool
	// Moved is true if the store's URL differs from the last one that passed the check, so the store may be an incomplete
	// copy. It is false during a restore.
	Moved bool
	// Crashed is true if the node was not shut down cleanly. A disk snapshot of a running node looks the same.
	Crashed bool
	// LogEnd returns a local log's end offset. On a single node, known is true only if the log is guaranteed to reach the
	// end of the node's uploads, even after a crash.
	LogEnd func(kafka.TopicPartition) (end int64, known bool)
	// Uploads is nil on a single node. In a cluster, segments beyond a local log are normal if the metadata knows them.
	Uploads Uploads
	// Replaced reports whether an operator has declared the objects of a directory store lost.
	Replaced func() bool
	// Lost is called when a check first finds that writes must wait for a new checkpoint. It must not block.
	Lost func()
	// Doubted is called before Lost if the store may be missing objects, because it was adopted or lacks the latest
	// checkpoint. It is not called if the cluster has never written a checkpoint, and may be nil.
	Doubted func()
	// DiscardBackup deletes the continuous backup when an adoption abandons the copy of the cluster that wrote it.
	DiscardBackup func(context.Context) error
	// Passed is called when a check first allows writes to the bucket, and again when it allows them after ownership was
	// denied or a new checkpoint was awaited.
	Passed func() error
	// Interval is the checkpoint interval. The result of a check is valid for that long, but at most for maxValidity.
	Interval time.Duration
	Now      func() time.Time // the wall clock
}

// maxValidity is the longest time for which Allow reuses the result of a check. It limits how long a cluster that has
// lost the bucket can still start writes.
const maxValidity = time.Minute

// note is the checker state that is persisted across restarts. Suspect must be included: each start appends to the
// metadata log, so an outdated log would eventually pass the suspect checkpoint's index, and the check would succeed.
type note struct {
	Suspect  command.CheckpointID
	Carrying uint64
	Crashed  bool // the node crashed, and no check has passed since
	Owned    bool // the last completed check passed
}

var noteKey = []byte("owner")

// Guard runs a node's ownership checks and caches the latest result. It has no goroutine of its own: the checkpoint
// writer triggers a check once per interval, and so does any write that finds the result expired.
type Guard struct {
	options Options
	turn    chan struct{} // a lock, held while a check runs; guards checker
	checker checker
	// ownedBefore is true if this store passed the last check before the node started.
	ownedBefore bool

	mu      sync.Mutex // guards the fields below
	started int        // the number of checks started
	last    result     // the result of the last check that was not canceled
	decided result     // the result of the last check that produced a verdict
}

type result struct {
	number  int // the check's sequence number, from Guard.started
	begun   time.Time
	verdict *verdict // nil if err is set
	err     error
}

// NewGuard returns a guard that has not checked anything yet.
func NewGuard(options Options) (*Guard, error) {
	g := &Guard{options: options, turn: make(chan struct{}, 1), checker: checker{
		bucket: options.Bucket, cluster: options.Metadata.Image().ClusterID, metadata: options.Metadata,
		catchUp: options.Quorum.WaitReady, uploads: options.Uploads,
	}}
	var noted note
	data, err := options.Notes.Get(noteKey)
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &noted)
	}
	g.checker.suspect, g.checker.carrying = noted.Suspect, noted.Carrying
	g.checker.owned, g.ownedBefore = noted.Owned, noted.Owned && !options.Moved
	if err != nil {
		return nil, fmt.Errorf("read the result of the last ownership check: %w", err)
	}
	logEnd := options.LogEnd
	if options.Uploads != nil && !noted.Owned {
		// Unlike a single node, a broker accepts writes after a failed check, so its logs may have reused the offsets.
		logEnd = noLogs
	}
	if options.Crashed || noted.Crashed {
		g.checker.logEnds = logEndsOf(options.Metadata.Image(), logEnd)
	}
	if len(g.checker.logEnds) == 0 {
		g.checker.logEnds = nil
	} else if err := g.saveNote(); err != nil {
		options.Logger.Warn("failed to store the result of the ownership check", "err", err)
	}
	if options.Moved {
		record, err := options.Metadata.BucketRecord()
		if err != nil {
			return nil, err
		}
		g.checker.moved, g.checker.unproved = true, newestOf(record.Checkpoints)
	}
	return g, nil
}

// Inspect implements checkpoint.Ownership.
func (g *Guard) Inspect(ctx context.Context) (lost bool, err error) {
	v, err := g.fresh(ctx)
	if err != nil {
		return false, err
	}
	return v.lost, nil
}

// Check runs a new ownership check, and returns nil if the cluster may modify the bucket now. The error is a *StopError
// if the cluster is not the owner.
func (g *Guard) Check(ctx context.Context) error { return mayWrite(g.fresh(ctx)) }

// Allow is like Check, but reuses the result of the last check while it is still valid.
func (g *Guard) Allow(ctx context.Context) error {
	g.mu.Lock()
	decided, finished := g.decided, g.last.number
	g.mu.Unlock()
	if v := decided.verdict; v != nil && time.Since(decided.begun) < min(g.options.Interval, maxValidity) &&
		!g.hasReplaced(v) {
		return mayWrite(v, v.err())
	}
	return mayWrite(g.after(ctx, finished))
}

// hasReplaced reports whether v is out of date because the controller has since written the checkpoint that v was
// waiting for. It assumes so if the metadata cannot be read.
func (g *Guard) hasReplaced(v *verdict) bool {
	if !v.lost {
		return false
	}
	record, err := g.options.Metadata.BucketRecord()
	return err != nil || newestOf(record.Checkpoints) != v.newest()
}

func mayWrite(v *verdict, err error) error {
	if err == nil && v.lost {
		return errNoCheckpoint
	}
	return err
}

func (v *verdict) err() error {
	if v.stop == nil {
		return nil
	}
	return v.stop
}

// Ping tests whether the store responds, by reading only the takeover claims. It runs the full check if they suggest a
// change of owner.
func (g *Guard) Ping(ctx context.Context) error {
	record, err := g.options.Metadata.BucketRecord()
	if err != nil {
		return err
	}
	found, err := readClaims(ctx, g.options.Bucket, g.checker.cluster, record.Predecessors)
	stopped := g.Stopped()
	if err == nil && (found.takenOver != nil || len(found.unclaimed) > 0 || stopped != nil && stopped.Cause == TakenOver) {
		_, err = g.fresh(ctx)
	}
	return err
}

// Stopped returns the reason why the last completed check denied ownership of the bucket, or nil. An outage of the
// store does not change the result.
func (g *Guard) Stopped() *StopError {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.decided.verdict == nil {
		return nil
	}
	return g.decided.verdict.stop
}

// Owns reports whether the last completed check passed, so an outage of the store does not change the result. If no
// check has completed since the node started, Owns uses the result from before the restart, but only after a check has
// failed to reach the store.
func (g *Guard) Owns() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if v := g.decided.verdict; v != nil {
		return v.stop == nil
	}
	return g.ownedBefore && errors.As(g.last.err, new(outageError))
}

// fresh returns the verdict of a check that starts after the call.
func (g *Guard) fresh(ctx context.Context) (*verdict, error) {
	g.mu.Lock()
	started := g.started
	g.mu.Unlock()
	return g.after(ctx, started)
}

// after returns the verdict of a check whose sequence number is above number, and runs one if needed. Concurrent
// callers share a check.
func (g *Guard) after(ctx context.Context, number int) (*verdict, error) {
	if !g.options.Shared(g.options.Metadata.Image()) {
		return nil, ErrNotShared
	}
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("check who owns the bucket: %w", ctx.Err())
	}
	g.mu.Lock()
	r, before := g.last, g.decided.verdict
	isDue := r.number <= number
	if isDue {
		g.started++
		r = result{number: g.started, begun: time.Now()}
	}
	g.mu.Unlock()
	if isDue {
		r.verdict, r.err = g.run(ctx, before)
		g.keep(ctx, r)
	}
	if r.err != nil {
		return nil, r.err
	}
	return r.verdict, r.verdict.err()
}

func (g *Guard) keep(ctx context.Context, r result) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case r.err == nil:
		g.last, g.decided = r, r
	case ctx.Err() == nil:
		g.last = r
	}
}

// run performs one check and persists its result. It announces a passing verdict that differs from the previous verdict
// (the argument before, which may be nil). It adopts a wrong store if an operator has declared the objects lost.
func (g *Guard) run(ctx context.Context, before *verdict) (*verdict, error) {
	v, err := g.checker.check(ctx)
	if err == nil && v.stop != nil && v.stop.Cause == WrongStore && g.options.Replaced() {
		if err = g.checker.adopt(ctx, v, g.options.Writer, g.options.Now()); err == nil {
			v, err = g.checker.check(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	if err := g.remember(v); err != nil {
		g.options.Logger.Warn("failed to store the result of the ownership check", "err", err)
	}
	if v.stop == nil && (before == nil || before.stop != nil || before.lost != v.lost || before.adopted != v.adopted) {
		g.announce(v)
	}
	return v, nil
}

// announce invokes the callbacks for a new verdict in the cluster's favor: Passed if writes may proceed, and otherwise
// Lost, possibly preceded by Doubted.
func (g *Guard) announce(v *verdict) {
	switch {
	case !v.lost:
		g.checker.moved = false
		if err := g.options.Passed(); err != nil {
			g.options.Logger.Warn("failed to store the result of the ownership check", "err", err)
		}
		return
	case !v.adopted:
		g.options.Logger.Warn("the latest checkpoint is missing from the object store, so the controller writes a new "+
			"one, and the bucket is verified", "checkpoint", v.newest().ID.Hex())
	case !v.newest().ID.IsZero():
		// Warn only if the cluster has written a checkpoint. Otherwise the adoption merely comes from a repeated restore.
		g.options.Logger.Warn("adopting the object store as an operator has requested; the remote segments that it " +
			"lacks are uploaded again if a replica has them")
	}
	if g.options.Doubted != nil && !v.newest().ID.IsZero() {
		g.options.Doubted()
	}
	g.options.Lost()
}

// remember updates the checker's state from a verdict, and persists any change. A checkpoint found to be ahead of the
// metadata log becomes the suspect, unless there already is one. A passed check clears the suspect, along with the log
// end offsets saved after a crash.
func (g *Guard) remember(v *verdict) error {
	c, before := &g.checker, g.checker.note()
	c.owned = v.stop == nil
	switch {
	case v.stop == nil:
		c.suspect, c.logEnds = command.CheckpointID{}, nil
	case c.suspect == command.CheckpointID{}:
		c.suspect = v.beyond
	}
	if c.note() == before {
		return nil
	}
	return g.saveNote()
}

func (c *checker) note() note { return note{c.suspect, c.carrying, c.logEnds != nil, c.owned} }

func (g *Guard) saveNote() error {
	data, err := json.Marshal(g.checker.note())
	if err != nil {
		return err
	}
	return errors.Join(g.options.Notes.Set(noteKey, data), g.options.SyncNotes())
}
