package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
	"github.com/firnlog/firn/tiering/segment"
)

// Cleaner is the broker's log cleaner.
type Cleaner interface {
	Cleans(tp kafka.TopicPartition) bool
	Compact(tp kafka.TopicPartition) error
	SetAside() map[kafka.TopicPartition]error
}

// Options are the dependencies of a Repairer. All are required.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	BrokerID   kafka.BrokerID
	Metadata   Metadata
	Tracker    *Tracker
	Rewriter   *rewrite.Rewriter
	Cleaner    Cleaner
	Brokers    rpc.Brokers
	// Log returns the log of this broker's replica.
	Log func(kafka.TopicIDPartition) (*storage.Log, error)
	// AdoptedAt returns when an operator last accepted the loss of missing objects by adopting the bucket, in Unix
	// milliseconds, or 0.
	AdoptedAt func(context.Context) (int64, error)
	// Compacted returns the offset below which local compaction may have run, for segment.Tail.CompactedEnd. cleaned is
	// the compaction progress that the local log records. The result is 0 if the continuous backup is off.
	Compacted func(id kafka.TopicIDPartition, cleaned int64) int64
	// Repaired is called after objects of a partition were replaced. It must not block.
	Repaired func(kafka.TopicPartition)
}

// Repairer reports damaged objects to the other replicas of their partitions, and replaces the objects if this broker
// is the leader.
type Repairer struct {
	options  Options
	tracker  *Tracker
	repaired prometheus.Counter
}

// New returns a Repairer, and registers its RPCs.
func New(options Options) *Repairer {
	r := &Repairer{options: options, tracker: options.Tracker, repaired: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "firn_tier_repaired_objects_total", Help: "Missing or corrupt objects that this broker has replaced.",
	})}
	options.Registerer.MustRegister(r.repaired)
	damagedRPC.Serve(options.Brokers, r.serveDamaged)
	recordsRPC.Serve(options.Brokers, r.serveRecords)
	return r
}

const (
	// repairsAtOnce is the number of partitions that are repaired concurrently. Each uses one temporary segment file.
	repairsAtOnce = 4
	// minWait and maxWait bound the delay before a repair or report is repeated. Within them, the delay is half the age of
	// the newest damage.
	minWait, maxWait = 2 * time.Second, 5 * time.Minute
	// maxFailures is the number of store failures that ends a partition's repair pass, so that an outage does not cost a
	// timeout per object.
	maxFailures = 3
)

// Run repairs objects until ctx ends.
func (r *Repairer) Run(ctx context.Context) {
	ctx = objectstore.WithFlow(ctx, flow{})
	var group sync.WaitGroup
	group.Go(func() { r.tracker.reports.run(ctx, checksAtOnce, r.report) })
	r.tracker.repairs.run(ctx, repairsAtOnce, r.work)
	group.Wait()
}

func waitAfter(objects []Object) time.Duration {
	newest := slices.MaxFunc(objects, func(a, b Object) int { return a.since.Compare(b.since) })
	return min(max(time.Since(newest.since)/2, minWait), maxWait)
}

func (r *Repairer) work(ctx context.Context, id kafka.TopicIDPartition) {
	objects := r.tracker.confirmed(id)
	if len(objects) == 0 || breakage.NoObjectRepair {
		return
	}
	defer r.tracker.repairs.add(id, waitAfter(objects))
	img := r.options.Metadata.Image()
	partition, found := img.PartitionByID(id)
	log, err := r.options.Rewriter.Log(id)
	if !found || err != nil { // this broker does not lead the partition
		return
	}
	topic, _ := img.TopicInfoByID(id.ID)
	p := &pass{
		Repairer: r, id: id, name: kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}, log: log,
	}
	p.findSources(ctx, partition)
	if !p.run(ctx, objects) {
		return
	}
	if r.options.Cleaner.SetAside()[p.name] != nil {
		// Retry the compaction that the damage may have stopped. If that fails, cluster health keeps reporting the log.
		_ = r.options.Cleaner.Compact(p.name)
	}
	r.options.Repaired(p.name)
}

// pass is one attempt to repair the objects of a partition.
type pass struct {
	*Repairer
	id      kafka.TopicIDPartition
	name    kafka.TopicPartition
	log     *rewrite.Log
	sources []*source // the in-sync replicas that responded, this broker first
	silent  error     // the error from an in-sync replica that could not be queried, if any
}

// run tries to repair each object, and reports whether it replaced any.
func (p *pass) run(ctx context.Context, objects []Object) (repaired bool) {
	failures := 0
	for _, object := range objects {
		key := object.Key
		from, err := p.repair(ctx, object)
		switch {
		case err == nil:
			p.repaired.Inc()
			p.options.Logger.Info("repaired object", "partition", p.name.String(), "base", key.BaseOffset,
				"end", key.EndOffset, "key", key.String(), "from", from)
			fallthrough
		case errors.Is(err, errPartial):
			repaired = true
			p.tracker.forget(object)
			p.checkReplacement(ctx, key)
		case ctx.Err() != nil:
			return repaired
		case !errors.Is(err, storage.ErrSegmentsChanged):
			p.fail(object, err)
		}
		if errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) {
			failures++
			if failures == maxFailures {
				break
			}
		}
	}
	return repaired
}

// checkReplacement checks the objects in a repaired offset range. It finds damage that a lost manifest object
// concealed, and offsets that a partial repair could not recover.
func (p *pass) checkReplacement(ctx context.Context, old segment.Key) {
	ctx, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if tree, err := p.tracker.options.Manifests.Get(ctx, p.id); err == nil {
		// examineRange reports damage to the tracker. If it fails, later reads and verification find the damage.
		_, _ = p.tracker.examineRange(ctx, tree, max(old.BaseOffset, tree.Start), old.EndOffset, false)
	}
}

func (p *pass) fail(object Object, err error) {
	p.tracker.update(object.Key, func(known *Object) { known.failure = err.Error() })
	if object.failure != err.Error() {
		p.options.Logger.Warn("failed to repair object, retrying", "partition", p.name.String(),
			"base", object.Key.BaseOffset, "end", object.Key.EndOffset, "key", object.Key.String(), "err", err)
	}
}

var errNoCopy = errors.New("no in-sync replica has all the records")

// repair replaces a damaged object, and returns a description of the replacement's source.
func (p *pass) repair(ctx context.Context, object Object) (from string, err error) {
	looking, cancel := watchdog.WithTimeout(ctx, requestTimeout)
	defer cancel()
	tree, found, err := p.tracker.prune(looking, p.id, []Object{object})
	if err != nil || len(found) == 0 {
		return "", cmp.Or(err, storage.ErrSegmentsChanged)
	}
	old := found[0].item
	if reference, sealed := old.(command.Reference); sealed {
		if err := p.log.Reseal(ctx, reference); !errors.Is(err, rewrite.ErrNotRebuilt) {
			return "the objects that it lists", err
		}
	}
	base := max(object.Key.BaseOffset, tree.Start)
	from, err = p.fromReplicas(ctx, tree, found[0], base)
	if err == nil || errors.Is(err, errPartial) || !old.Summary().IsPlaceholder() || !keepsOriginal(old) {
		return from, err
	}
	from = manifest.OriginalName(object.Key)
	failure := p.fromOriginal(ctx, object, old.(command.SegmentEntry))
	if failure != nil && !errors.Is(failure, errPartial) {
		return "", fmt.Errorf("%w; restore %s: %w", err, from, failure)
	}
	return from, failure
}

// fromReplicas is like repair for the records of an object from offset base on. It returns errPartial if the replicas
// have only the last of them, and the object cannot supply all the others.
func (p *pass) fromReplicas(ctx context.Context, tree *manifest.Tree, object listed, base int64) (string, error) {
	start, err := p.recoverableFrom(ctx, tree, object, base)
	if err != nil {
		return "", err
	}
	for _, s := range p.sources {
		if s.start > start {
			continue
		}
		switch whole, failure := p.upload(ctx, object.item, s, base, start); {
		case failure != nil:
			err = cmp.Or(err, failure)
		case whole:
			return fmt.Sprint("broker ", s.broker), nil
		default:
			p.options.Logger.Warn("uploaded the last records of a damaged object again; no in-sync replica has the others",
				"partition", p.name.String(), "base", base, "end", start, "key", object.Key.String())
			return "", errPartial
		}
	}
	return "", cmp.Or(err, errNoCopy)
}

// checkNotCleaning fails while a compaction runs. That may have processed the old object, and would wrongly treat the
// new one as compacted too.
func (p *pass) checkNotCleaning() error {
	if p.options.Cleaner.Cleans(p.name) {
		return rewrite.ErrCleaning
	}
	return nil
}

// upload replaces the object old with the records of replica s, starting at offset from, and with its own intact
// records between base and from. whole is false if a placeholder remains.
func (p *pass) upload(ctx context.Context, old command.Item, s *source, base, from int64) (whole bool, err error) {
	state, err := s.call(ctx, recordsRequest{Ask: askState, Range: Range{from, old.Summary().EndOffset}})
	if err != nil {
		return false, err
	}
	var original *rewrite.Stored
	if from > base && keepsOriginal(old) {
		original, err = p.log.Original(ctx, old.(command.SegmentEntry))
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return false, err
		}
	}
	whole, err = p.log.Reupload(ctx, rewrite.Repair{
		Old: old, From: from, Original: original, Keep: keepsOriginal(old), Replica: s, Aborted: state.Aborted,
		Allow: func(size int64) error {
			if err := p.checkNotCleaning(); err != nil {
				return err
			}
			return p.describe(old, from, size, state.Cleaned).check()
		},
	})
	if errors.Is(err, errLessCompacted) {
		if _, failure := s.call(ctx, recordsRequest{Ask: askCompaction}); failure != nil {
			return false, fmt.Errorf("%w: %w", errLessCompacted, failure)
		}
	}
	return whole, err
}

func (p *pass) describe(old command.Item, from, size, cleaned int64) replacement {
	r, img := replacement{old: old.Summary(), from: from, size: size, replicaCleaned: cleaned}, p.options.Metadata.Image()
	if log, err := p.options.Log(p.id); err == nil {
		r.remoteCleaned = log.Cleaned(storage.RemoteCopy).Offset
	}
	if partition, found := img.PartitionByID(p.id); found {
		if noted, known := rewrite.CleanedIn(partition.Tier); known {
			r.remoteCleaned = noted.Offset
		}
	}
	for _, e := range img.Erasures {
		if e.TopicID == p.id.ID && int(p.id.Partition) < len(e.Partitions) && e.Partitions[p.id.Partition].End > from {
			r.erasures = append(r.erasures, e.Stage)
		}
	}
	return r
}
