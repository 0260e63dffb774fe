package repair

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

// Metadata is the cluster's metadata.
type Metadata interface {
	Image() *image.Image
	// WaitReady blocks until Image reflects every command that the controller acknowledged before the call.
	WaitReady(ctx context.Context) error
}

// Store is a key-value store for node-local state that survives a restart.
type Store interface {
	Set(key, value []byte) error
	Delete(key []byte) error
	Scan(prefix []byte, visit func(key, value []byte) error) error
}

// TrackerOptions are the dependencies of a Tracker.
type TrackerOptions struct {
	Logger    *slog.Logger
	Bucket    objectstore.Bucket
	Metadata  Metadata
	Manifests *manifest.Manifests
	Heavy     *heavy.Budget // may be nil
	Store     Store         // persists the tracked objects across restarts; may be nil
	// WrongStore reports whether the bucket has failed the ownership check, or is a node's default local store, which the
	// other brokers cannot read.
	WrongStore func() bool
}

// Object is a remote segment or manifest object that is known or suspected to be damaged.
type Object struct {
	Key segment.Key
	// Corrupt is true if a read found the object corrupt, truncated or archived, so checks must read its content.
	// Otherwise the object is missing or has the wrong size.
	Corrupt bool

	since     time.Time // when it was first suspected
	confirmed bool      // this node has verified the damage
	urgent    bool      // check it at once, regardless of checkAt
	checkAt   time.Time // when to check it again, in case an operator has restored it
	rereadAt  time.Time // for a placeholder, when to read its corrupt original again
	failure   string    // why the last repair on this node failed
}

// maxObjects limits the number of tracked objects, and so a Tracker's memory to about 60 MB. A missing object that is
// dropped at the limit is found again by the next verification, or before its local segments are deleted. A corrupt one
// would not be, so corrupt objects are accepted up to twice the limit.
const maxObjects = 1 << 17

// storePrefix is prepended to an object's key to form its key in the Store. The value is one byte: 1 if the object is
// corrupt, and otherwise 0.
const storePrefix = "damaged/"

// Tracker keeps a node's list of damaged and suspect objects, and checks them in the background. It is safe for
// concurrent use.
type Tracker struct {
	options   TrackerOptions
	examiner  *verify.Examiner
	checks    *queue
	reports   *queue
	repairs   *queue
	warnings  limit.Log
	evictions evictions

	mu      sync.Mutex // guards the fields below
	objects map[kafka.TopicIDPartition]map[segment.Key]*Object
	count   int
}

// NewTracker returns a Tracker. It loads the objects that were tracked before a restart from options.Store, and
// schedules their checks.
func NewTracker(options TrackerOptions) *Tracker {
	t := &Tracker{
		options: options, examiner: verify.NewExaminer(options.Bucket, 0, options.Heavy),
		checks: newQueue(), reports: newQueue(), repairs: newQueue(),
		warnings:  limit.Log{Lines: 1, Interval: time.Minute},
		objects:   map[kafka.TopicIDPartition]map[segment.Key]*Object{},
		evictions: evictions{queue: newQueue(), known: map[kafka.TopicIDPartition]*confirmation{}},
	}
	if options.Store == nil {
		return t
	}
	if err := options.Store.Scan([]byte(storePrefix), func(name, value []byte) error {
		if key, err := segment.ParseKey(strings.TrimPrefix(string(name), storePrefix)); err == nil {
			t.add(key, bytes.Equal(value, []byte{1}))
		}
		return nil
	}); err != nil {
		options.Logger.Warn("failed to load the list of damaged objects; run `firn tier verify`", "err", err)
	}
	return t
}

// flow is the key with which objectstore.WithFlow groups this package's requests.
type flow struct{}

// checksAtOnce is the number of partitions whose objects are checked at a time, each with several requests.
const checksAtOnce = 8

// Run checks suspect objects, and the objects of local segments that are about to be deleted, until ctx is done.
func (t *Tracker) Run(ctx context.Context) {
	ctx = objectstore.WithFlow(ctx, flow{})
	var group sync.WaitGroup
	group.Go(func() { t.evictions.queue.run(ctx, objectstore.MaxRequests, t.confirmEviction) })
	t.checks.run(ctx, checksAtOnce, t.check)
	group.Wait()
}

// ReadFailed calls Suspect if err, the result of reading an object, indicates that the object is damaged.
func (t *Tracker) ReadFailed(key segment.Key, err error) {
	if isDamage(err) {
		t.Suspect(key, isCorrupt(err))
	}
}

// Suspect schedules a check of an object that may be damaged. The corresponding local segments are kept until the
// object proves intact or is removed from its manifest. Objects of attached topics are ignored.
func (t *Tracker) Suspect(key segment.Key, corrupt bool) {
	// An attached topic's manifest may be outdated, so only the source cluster can tell whether an object is damaged.
	if topic, _ := t.options.Metadata.Image().TopicInfoByID(key.Partition.ID); topic.Attached() {
		return
	}
	if !t.add(key, corrupt) || t.options.Store == nil {
		return
	}
	value := []byte{0}
	if corrupt {
		value[0] = 1
	}
	t.warnUnsaved(t.options.Store.Set([]byte(storePrefix+key.String()), value))
}

// add tracks a suspected object and schedules its check. It returns false if nothing is new, or if the tracker is full.
func (t *Tracker) add(key segment.Key, corrupt bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	object := t.objects[key.Partition][key]
	switch {
	case object != nil && (object.Corrupt || !corrupt):
		return false
	case object != nil:
	case t.count >= 2*maxObjects, t.count >= maxObjects && !corrupt:
		return false
	default:
		if t.objects[key.Partition] == nil {
			t.objects[key.Partition] = map[segment.Key]*Object{}
		}
		object = &Object{Key: key, since: time.Now()}
		t.objects[key.Partition][key] = object
		t.count++
	}
	object.Corrupt, object.urgent = corrupt, true
	t.checks.add(key.Partition, 0)
	return true
}

// forget stops tracking an object. listed is the caller's copy of it; the object stays tracked if it has been reported
// as corrupt since that copy was made.
func (t *Tracker) forget(listed Object) {
	key, dropped := listed.Key, false
	t.update(key, func(object *Object) {
		if dropped = object.Corrupt == listed.Corrupt; !dropped {
			return
		}
		t.count--
		delete(t.objects[key.Partition], key)
		if len(t.objects[key.Partition]) == 0 {
			delete(t.objects, key.Partition)
		}
	})
	if dropped && t.options.Store != nil {
		t.warnUnsaved(t.options.Store.Delete([]byte(storePrefix + key.String())))
	}
}

func (t *Tracker) warnUnsaved(err error) {
	if err != nil {
		t.options.Logger.Warn("failed to save the list of damaged objects", "err", err)
	}
}

// update calls change with t.mu held, if the object is tracked.
func (t *Tracker) update(key segment.Key, change func(*Object)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if object := t.objects[key.Partition][key]; object != nil {
		change(object)
	}
}

// Cleared reports whether a previously suspected object has since proved intact or been removed from its manifest. It
// returns false while the tracker is full, because the object may never have been tracked.
func (t *Tracker) Cleared(key segment.Key) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.objects[key.Partition][key] == nil && t.count < maxObjects
}

// list returns copies of a partition's tracked objects, sorted by base offset. A manifest object precedes the segments
// that it lists.
func (t *Tracker) list(id kafka.TopicIDPartition) (objects []Object) {
	t.mu.Lock()
	for _, object := range t.objects[id] {
		objects = append(objects, *object)
	}
	t.mu.Unlock()
	slices.SortFunc(objects, func(a, b Object) int {
		return cmp.Or(cmp.Compare(a.Key.BaseOffset, b.Key.BaseOffset), cmp.Compare(b.Key.Kind, a.Key.Kind))
	})
	return objects
}

func (t *Tracker) confirmed(id kafka.TopicIDPartition) []Object {
	return slices.DeleteFunc(t.list(id), func(object Object) bool { return !object.confirmed })
}

func (t *Tracker) partitions() []kafka.TopicIDPartition {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.objects))
}

// recheck schedules an immediate check and repair of all objects.
func (t *Tracker) recheck() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, objects := range t.objects {
		for _, object := range objects {
			object.urgent, object.rereadAt = true, time.Time{}
		}
		t.checks.add(id, 0)
		t.repairs.add(id, 0)
	}
}

// Apply schedules checks and repairs after a metadata change, which may have removed a tracked object from its manifest
// or elected a leader that can repair it.
func (t *Tracker) Apply(delta image.Delta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.objects) == 0 {
		return
	}
	for _, id := range delta.TierChanged {
		// Delay the check, so that a series of repairs, each of which changes the tier state, does not trigger one check per
		// repair.
		if objects := t.objects[id]; objects != nil {
			t.checks.add(id, time.Duration(len(objects)-1)*time.Millisecond)
		}
	}
	for _, id := range delta.PartitionsChanged {
		if t.objects[id] != nil {
			t.schedule(id)
		}
	}
}

// schedule queues a partition for reporting and repair.
func (t *Tracker) schedule(id kafka.TopicIDPartition) {
	t.reports.add(id, 0)
	t.repairs.add(id, 0)
}

// Range is the offsets [BaseOffset, EndOffset).
type Range struct{ BaseOffset, EndOffset int64 }

// Damage describes a partition's missing or corrupt objects.
type Damage struct {
	Partition kafka.TopicPartition
	Objects   int
	Ranges    []Range // the affected offsets, in ascending order
	Failure   string  // why a repair on this node has failed, or empty
}

// Damage returns the damage that this node has confirmed, by partition, or nil if the node has the wrong store. It does
// not access the bucket.
func (t *Tracker) Damage() (all []Damage) {
	if t.options.WrongStore() {
		return nil
	}
	img := t.options.Metadata.Image()
	for _, id := range t.partitions() {
		partition, found := img.PartitionByID(id)
		if !found || partition.Tier == nil {
			continue
		}
		topic, _ := img.TopicInfoByID(id.ID)
		damage := Damage{Partition: kafka.TopicPartition{Topic: topic.Name, Partition: id.Partition}}
		for _, object := range t.confirmed(id) {
			next, last := Range{max(object.Key.BaseOffset, partition.Tier.Start), object.Key.EndOffset}, len(damage.Ranges)-1
			switch {
			case next.BaseOffset >= next.EndOffset:
				continue
			case last >= 0 && next.BaseOffset <= damage.Ranges[last].EndOffset:
				damage.Ranges[last].EndOffset = max(damage.Ranges[last].EndOffset, next.EndOffset)
			default:
				damage.Ranges = append(damage.Ranges, next)
			}
			damage.Objects, damage.Failure = damage.Objects+1, cmp.Or(object.failure, damage.Failure)
		}
		if damage.Objects > 0 {
			all = append(all, damage)
		}
	}
	slices.SortFunc(all, func(a, b Damage) int {
		return cmp.Or(cmp.Compare(a.Partition.Topic, b.Partition.Topic),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	return all
}
