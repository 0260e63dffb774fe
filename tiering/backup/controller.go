package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// retryAfter is the delay before retrying a round that failed before it paused the high watermarks.
	retryAfter = 500 * time.Millisecond
	// tolerantAfter is the time without a complete restore point after which incomplete ones are written. It is shorter
	// than the wait at the Gate, so that uploads of the available partitions do not get ahead of the newest restore point.
	tolerantAfter = 50 * time.Second
	// lastTimeout is how long a single-node cluster tries to take a final restore point at shutdown.
	lastTimeout = 10 * time.Second
	// quietFor is how long rounds may keep failing before a warning is logged. A few rounds fail in every election.
	quietFor = 30 * time.Second
)

// assigned is a partition that the backup covers.
type assigned struct {
	ID        kafka.TopicIDPartition
	Topic     string
	Kind      Kind
	Leader    kafka.BrokerID
	Epoch     kafka.LeaderEpoch
	Tiered    bool  // whether the partition has a tier state
	RemoteEnd int64 // the remote end, or the log start offset if that is higher
	// RemoteEpoch is the leader epoch of the last remote record.
	RemoteEpoch kafka.LeaderEpoch
	// RemovedBelow is the tier state's start offset, which does not pass hidden records.
	RemovedBelow int64
}

// controller takes the restore points during one controller term. Only the goroutine that runs the rounds uses the
// fields above mu.
type controller struct {
	*Service
	term       uint64
	assignedAt *image.Image
	assigned   []assigned
	uncovered  []kafka.TopicID // the topics in assignedAt that the backup does not cover, sorted
	// committed is the last committed round. settled is true if that round was complete and no metadata change since then
	// requires a new restore point.
	committed  roundID
	settled    bool
	digest     [sha256.Size]byte // hash of the newest restore point, if this controller wrote it
	pauseLimit time.Duration
	slow       map[kafka.BrokerID]bool // brokers that failed their last pause
	warnings   limit.Log

	mu     sync.Mutex // guards the fields below
	ledger *ledger    // nil until the newest restore point has been read
	// The newest restore point in the bucket; nil until load succeeds, and empty if there is none or load could not read
	// it.
	newest  *Point
	highest PointID // the highest id of any restore point in the bucket
	round   uint64
	running bool             // a round is in progress
	aside   map[string]Aside // the objects that are set aside and have not expired, by key
	// An erasure requested, at time erasedAt, the deletion of all backup objects older than metadata log index
	// erasedIndex.
	erasedIndex uint64
	erasedAt    time.Time
	rewrite     bool          // an object is missing or corrupt, so the next round must write a restore point
	damaged     bool          // an object is missing or corrupt, and no new restore point has repaired the backup yet
	lateBefore  time.Duration // how long the previous controller went without a complete restore point
	completeAt  time.Time     // start of the last complete round, or of the term if there was none
	completed   bool          // this controller has taken a complete restore point since its election
	problem     error         // why the last round failed, or nil
}

// control runs rounds while this node is the controller and the backup is on. When stop is canceled, a single-node
// cluster takes a last restore point. Canceling ctx aborts the running round.
func (s *Service) control(stop, ctx context.Context) {
	var c *controller
	for wait := time.Duration(0); stop.Err() == nil; {
		img, interval := s.options.Metadata.Image(), time.Duration(s.interval.Load())
		if img.Controller != s.options.NodeID || interval == 0 {
			c, wait = nil, 0
			s.controller.Store(nil)
			awaitWake(stop, s.controlWake)
			continue
		}
		if c == nil || c.term != img.ControllerTerm {
			c, wait = s.newController(img.ControllerTerm), 0
		}
		if retry.SleepUntil(stop, wait, s.controlWake) != nil || s.hasChanged(c) {
			continue
		}
		begun := time.Now()
		if paused, err := c.runRound(ctx, false); err == nil || paused {
			wait = max(interval-time.Since(begun), 0)
		} else {
			wait = retryAfter
		}
	}
	if img := s.options.Metadata.Image(); s.interval.Load() > 0 && isSingle(img) {
		if c == nil {
			c = s.newController(img.ControllerTerm)
		}
		c.takeLast(ctx)
	}
}

func (s *Service) newController(term uint64) *controller {
	c := &controller{
		Service: s, term: term, pauseLimit: minPauseLimit, slow: map[kafka.BrokerID]bool{}, completeAt: time.Now(),
		warnings: limit.Log{Lines: 1, Interval: time.Minute}, aside: map[string]Aside{},
	}
	s.controller.Store(c)
	return c
}

// sinceComplete returns how long the cluster has been without a complete restore point, including time under earlier
// controllers. The caller must hold mu.
func (c *controller) sinceComplete() time.Duration {
	if c.completed {
		return time.Since(c.completeAt)
	}
	return time.Since(c.completeAt) + c.lateBefore
}

// hasChanged reports whether c's controller term has ended or the backup has been turned off.
func (s *Service) hasChanged(c *controller) bool {
	img := s.options.Metadata.Image()
	return img.Controller != s.options.NodeID || img.ControllerTerm != c.term || s.interval.Load() == 0
}

func isSingle(img *image.Image) bool { return len(img.Voters) <= 1 && len(img.Brokers) <= 1 }

// takeLast takes the final restore point at shutdown. It retries until a round is complete. If ctx ends first, it logs
// the offsets that a restore would lose.
func (c *controller) takeLast(ctx context.Context) {
	_, err := c.runRound(ctx, true)
	for err != nil && retry.Sleep(ctx, retryAfter) == nil {
		if _, next := c.runRound(ctx, true); next == nil || ctx.Err() == nil {
			err = next
		}
	}
	if err != nil {
		c.options.Logger.Error("failed to take a last restore point; keep this node's disks, because the object store "+
			"lacks their newest records", "missing", c.missing(), "err", err)
	}
}

// missing describes, for a log message, the offset ranges that are in neither the newest restore point nor remote
// segments.
func (c *controller) missing() string {
	const maxNamed = 20
	var ranges []string
	for _, p := range c.assign(c.options.Metadata.Image()) {
		replica, err := c.options.Replicas.Replica(p.ID)
		if err != nil || p.Kind == Transactions {
			continue
		}
		from := p.RemoteEnd
		if c.newest != nil && c.newest.Entry(p.ID) != nil {
			from = max(from, c.newest.Entry(p.ID).End)
		}
		if log, err := replica.Log(); err == nil && log.EndOffset() > from {
			ranges = append(ranges, fmt.Sprintf("%s-%d [%d, %d)", p.Topic, p.ID.Partition, from, log.EndOffset()))
		}
	}
	if len(ranges) > maxNamed {
		ranges = append(ranges[:maxNamed], fmt.Sprintf("and %d more partitions", len(ranges)-maxNamed))
	}
	return cmp.Or(strings.Join(ranges, ", "), "no records")
}

// runRound makes one attempt to take a restore point, and reports whether it paused the brokers' high watermarks.
func (c *controller) runRound(ctx context.Context, last bool) (paused bool, err error) {
	begun := time.Now()
	r := &round{
		controller: c, last: last, problems: map[kafka.TopicIDPartition]string{},
		samples: map[kafka.TopicIDPartition]sample{},
	}
	if err = c.load(ctx); err == nil {
		c.begin(r)
		err = r.run(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	failing := time.Since(c.completeAt) >= quietFor
	c.running = false
	if err == nil {
		if failing && c.problem != nil {
			c.options.Logger.Info("restore points are complete again")
		}
		c.completeAt, c.completed, c.problem = begun, true, nil
	} else if !errors.Is(err, errResting) && ctx.Err() == nil {
		c.problem = err
		c.metrics.failures.Inc()
		if failing {
			if allowed, _ := c.warnings.Allow(); allowed {
				c.options.Logger.Warn("failed to take a complete restore point, retrying",
					"since", time.Since(c.completeAt).Round(time.Second), "err", err)
			}
		}
	}
	return r.at != 0, err
}

// begin assigns r its id and partitions, and updates the ledger from the current metadata.
func (c *controller) begin(r *round) {
	r.partitions = c.assign(c.options.Metadata.Image())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.round, c.running = c.round+1, true
	r.id, r.tolerant = roundID{c.term, c.round}, r.last || time.Since(c.completeAt) >= tolerantAfter
	if c.rewrite {
		c.rewrite, c.settled, c.digest = false, false, [sha256.Size]byte{}
	}
	c.settled = !c.ledger.follow(r.partitions) && c.settled
	c.settled = !c.ledger.closeGaps(r.partitions) && c.settled
	elapsedMs, erased := c.options.Metadata.ElapsedMs(), c.ledger.lastRoundBefore(c.erasedIndex)
	for _, e := range c.ledger.entries {
		c.settled = c.settled && e.freeBelow(elapsedMs, erased) == 0
	}
}

// assign lists the partitions in img that the backup covers. The caller must not modify the result.
func (c *controller) assign(img *image.Image) []assigned {
	if img == c.assignedAt {
		return c.assigned
	}
	next, layers := make([]assigned, 0, len(c.assigned)), c.options.Layers(img)
	var uncovered []kafka.TopicID
	for topic := range img.Topics() {
		kind, covered := kindOf(topic.TopicInfo(), layers)
		if !covered {
			uncovered = append(uncovered, topic.ID)
		}
		for i := 0; covered && i < len(topic.Partitions); i++ {
			p := topic.Partitions[i]
			one := assigned{
				ID: kafka.TopicIDPartition{ID: topic.ID, Partition: int32(i)}, Topic: topic.Name, Kind: kind,
				Leader: p.Leader, Epoch: p.Epoch, Tiered: p.Tier != nil,
			}
			if p.Tier != nil {
				one.RemoteEnd, one.RemovedBelow = max(p.Tier.Start, p.Tier.End), p.Tier.Start
				one.RemoteEpoch = p.Tier.LastEpoch()
			}
			next = append(next, one)
		}
	}
	c.settled = c.settled && slices.EqualFunc(c.assigned, next, func(a, b assigned) bool {
		return a.ID == b.ID && a.Leader == b.Leader && a.Epoch == b.Epoch
	})
	slices.SortFunc(uncovered, compareTopics)
	c.settled = c.settled && slices.Equal(c.uncovered, uncovered)
	c.assignedAt, c.assigned, c.uncovered = img, next, uncovered
	return next
}

// confirmTerm checks that this node is still the controller. Call it whenever objects appear missing or unused: a
// newer controller deletes objects that this one needs, and writes objects that this one does not know.
func (c *controller) confirmTerm() error {
	term, err := c.options.Controller.Reign()
	if err == nil && term != c.term {
		err = fmt.Errorf("another node has been the controller in the meantime: %w", kafka.NotController)
	}
	return err
}

// load initializes the ledger from the newest restore point in the bucket, unless it is already loaded. Partitions
// whose backup objects are missing are copied again from their remote ends.
func (c *controller) load(ctx context.Context) error {
	if c.ledger != nil {
		return nil
	}
	ctx, cancel := watchdog.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err := c.options.MayWrite(ctx); err != nil { // adopting the bucket may discard its restore points
		return err
	}
	objects, err := c.location.list(ctx, "")
	if err != nil {
		return err
	}
	var newest *listed
	var round uint64
	for i := range objects {
		round = max(round, objects[i].round())
		if objects[i].part == pointsPrefix {
			newest = &objects[i]
		}
	}
	p := &Point{}
	if newest != nil {
		p, _, err = c.location.readPoint(ctx, newest.ObjectInfo)
		err = cmp.Or(c.confirmTerm(), err)
		if _, damaged := errors.AsType[*DamageError](err); damaged {
			c.options.Logger.Error("failed to read the newest restore point; the backup starts again", "err", err)
			p = &Point{ID: newest.pointID()}
		} else if err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ledger, c.newest, c.highest, c.round = newLedger(p), p, p.ID, round
	c.lose(missingKeys(c.location.Keys(p), objects))
	c.followAside(nil, objects)
	retry.Wake(c.sweepWake)
	return nil
}

// lose restarts the backup of the partitions that depend on the given missing or corrupt objects. The caller must hold
// mu.
func (c *controller) lose(keys []string) {
	if len(keys) == 0 {
		return
	}
	c.options.Logger.Error("objects of the backup are missing or corrupt; their records are copied again",
		"objects", len(keys), "first", keys[0])
	c.rewrite, c.damaged = true, true
	c.ledger.lose(func(prefix string, o Object) bool { return slices.Contains(keys, c.location.objectKey(prefix, o)) })
}
