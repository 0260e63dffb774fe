//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/storage"
	product "github.com/firnlog/firn/node"
)

const (
	repairedFromObject  = "an object was the only intact copy"
	repairedFromReplica = "one replica was the only intact copy"
	retentionKeptCopy   = "local retention met a lost object"
	noCopyReported      = "health named offsets that had no intact copy"
)

// intactCopies checks this guarantee: a record of a sealed segment is served exactly as long as its object or one whole
// in-sync replica is intact. Otherwise readers get an error, never altered data, and health names the offsets.
// Each trial has a new topic in the calm cluster, so that it knows exactly which copies are intact.
func intactCopies(a *actor) {
	a.on(probing, func(a *actor) {
		if a.has("tiered-storage") {
			a.runTrial("copies-0", true, oneOf(a.random, (*trial).keepObject, (*trial).loseObjectBeforeRetention))
		}
		tiered := a.has("tiered-storage") && a.random.IntN(3) > 0
		a.runTrial("copies-1", tiered, oneOf(a.random, (*trial).keepOneReplica, (*trial).keepNothing))
	})
}

// trial damages copies of one record.
type trial struct {
	*actor
	p      *partition
	tiered bool
	offset int64
	files  []*segmentFile
	object string // the key, if it is damaged
	noCopy bool   // no copy is to be left
}

func (a *actor) runTrial(name string, tiered bool, run func(*trial)) {
	const records, sealed = 30, 15 // a segment has fewer than 15
	admin, client := a.admin(kgo.RequestTimeoutOverhead(10*time.Second)), a.rawClient(kgo.DisableIdempotentWrite())
	defer admin.Close()
	defer client.Close()
	created, err := a.tryCreateTopic(admin, name, 1, oneOf[int16](a.random, 1, 2, 3, 3), []string{
		"retention.ms=-1", "internal.segment.bytes=1024", "index.interval.bytes=200",
		setting("remote.storage.enable", tiered), setting("min.insync.replicas", 1+a.random.IntN(2)),
	})
	a.must("create topic "+name, err)
	t := &trial{actor: a, p: created.partitions[0], tiered: tiered, offset: a.random.Int64N(sealed)}
	// The controller may move the new partition, and a new replica does not copy the records that are in the bucket.
	a.within(wholeTimeout, "all replicas of "+name+" have the record", func() error {
		for range records {
			a.within(progressTimeout, "a write to "+name+" succeeds", func() error { return client.produce(a, t.p, true) })
		}
		a.within(retryTimeout, "all sealed segments are in the bucket", a.uploadsDone)
		time.Sleep(2 * time.Second) // for the flush
		now := t.sampleOf(t.p)
		if a.has("rebalance") && slices.ContainsFunc(now.replicas, func(r seenReplica) bool { return !t.isLocal(r) }) {
			t.offset += records
			return fmt.Errorf("%v has the logs %v", now.placed, now.replicas)
		}
		return nil
	})
	run(t)
	ctx, cancel := request()
	defer cancel()
	_, err = admin.DeleteTopic(ctx, name)
	a.must("delete topic "+name, err)
}

func (t *trial) keepObject() {
	t.damageReplicas(0)
	t.expectRepair(repairedFromObject)
}

func (t *trial) keepOneReplica() {
	t.damageRemote(bitFlipped, truncated, removed)
	t.damageReplicas(1)
	t.expectRepair(repairedFromReplica)
}

// loseObjectBeforeRetention flips no bit, because local retention does not read the objects.
func (t *trial) loseObjectBeforeRetention() {
	t.damageRemote(truncated, removed)
	admin := t.admin()
	defer admin.Close()
	t.must("lower the local retention", t.alterTopic(admin, t.p.topic.name, []string{"local.retention.ms=1"}))
	t.within(wholeTimeout, "local retention deletes the segment", func() error {
		if now := t.sampleOf(t.p); slices.ContainsFunc(now.replicas, t.isLocal) {
			return fmt.Errorf("%v has the logs %v", now.placed, now.replicas)
		}
		return nil
	})
	if _, listed := t.remoteSegments(t.p)[t.object]; listed {
		t.failf("local retention has deleted the last copy of %s", t.object)
	}
	t.expectRepair(retentionKeptCopy)
}

func (t *trial) isLocal(r seenReplica) bool { return r.LocalStart <= t.offset }

func (t *trial) keepNothing() {
	t.noCopy = true
	t.damageRemote(truncated, removed)
	t.damageReplicas(0)
	client := t.rawClient()
	defer client.Close()
	t.within(wholeTimeout, fmt.Sprintf("health names offset %d of %v", t.offset, t.p), func() error {
		time.Sleep(t.session)
		t.readAround()
		read, err := client.scan(t.actor, t.p, false)
		t.p.judge(t.actor, read)
		if err != nil {
			return t.healthNamesOffset()
		}
		// A merge or packing that has read the object before its damage leaves an intact copy.
		if _, listed := t.remoteSegments(t.p)[t.object]; listed || !t.tiered {
			t.failf("offset %d of %v is served, although it has no intact copy", t.offset, t.p)
		}
		t.p.compare(t.actor, read)
		return nil
	})
}

func (t *trial) healthNamesOffset() error {
	ranges := regexp.MustCompile(`(\d+) to (\d+)`)
	findings := product.Inspect(oneOf(t.random, t.brokers()...).serving()).Health(t.ended).Findings
	for _, finding := range findings {
		for _, match := range ranges.FindAllStringSubmatch(finding.What, -1) {
			first, _ := strconv.ParseInt(match[1], 10, 64) // the pattern has only digits
			last, _ := strconv.ParseInt(match[2], 10, 64)
			if slices.Contains(finding.Topics, t.p.topic.name) && first <= t.offset && t.offset <= last {
				t.reach(noCopyReported, 1)
				return nil
			}
		}
	}
	return fmt.Errorf("it finds %+v", findings)
}

func (t *trial) damageRemote(kinds ...defectKind) {
	for key, entry := range t.remoteSegments(t.p) {
		if entry.BaseOffset <= t.offset && t.offset < entry.EndOffset {
			d := drawObjectDefect(t.random, entry)
			for !slices.Contains(kinds, d.kind) {
				d = drawObjectDefect(t.random, entry)
			}
			t.object = key
			t.damageObject(key, d)
		}
	}
	if t.tiered && t.object == "" {
		t.failf("no object has offset %d of %v", t.offset, t.p)
	}
}

// damageReplicas damages the record on all but some replicas, which get a damaged index. One node may restart.
func (t *trial) damageReplicas(spared int) {
	replicas := t.sampleOf(t.p).replicas
	t.random.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	for i, r := range replicas {
		segments := r.Segments()
		at := slices.IndexFunc(segments, func(s storage.SegmentInfo) bool { return s.EndOffset > t.offset })
		f := &segmentFile{on: r.on, partition: t.p, segment: segments[at], suffix: logSuffix, emptied: t.noCopy}
		if i < spared {
			f.suffix = drawIndexSuffix(t.random)
		}
		if t.damageFile(f, t.offset) {
			t.files = append(t.files, f)
		}
	}
	if n := replicas[len(replicas)-1].on; t.random.IntN(3) == 0 {
		t.must("stop "+n.host(), n.stop())
		n.start()
		t.awaitServing(n)
	}
	time.Sleep(time.Millisecond)
}

// readAround fetches and seeks near the record. Each request may fail, but must not make a consumer skip records.
func (t *trial) readAround() {
	client := t.rawClient()
	defer client.Close()
	for range 4 {
		from, asked := max(0, t.offset+1-t.random.Int64N(4)), time.Now()
		got, err := client.fetch(t.actor, t.p, from, t.random.IntN(2) == 0, t.has("follower-fetching"))
		if err == nil {
			t.p.judge(t.actor, got.contents)
		} else if errors.Is(err, kerr.OffsetOutOfRange) {
			t.failf("offset %d of %v is out of range", from, t.p)
		}
		t.model.mu.Lock()
		known := t.p.factAt(from)
		t.model.mu.Unlock()
		if known == nil {
			continue
		}
		if found, epoch, err := client.listOffset(t.p, known.timestamp); err == nil {
			t.p.judgeLookup(t.actor, known.timestamp, found, epoch, asked)
		}
	}
}

// expectRepair lets either readers or the scrub find the damage.
func (t *trial) expectRepair(path string) {
	if t.random.IntN(3) > 0 {
		t.readAround()
		t.audit(t.p)
	}
	t.within(wholeTimeout, "the damaged copies of "+t.p.String()+" are repaired", func() (err error) {
		if _, listed := t.remoteSegments(t.p)[t.object]; listed {
			err = errors.Join(fmt.Errorf("the manifest still has %s", t.object), t.verifyOnController())
		}
		for _, f := range t.files {
			if left := f.repaired(); left != nil {
				err = errors.Join(err, left)
				t.allowReplacement(f)
			}
		}
		return err
	})
	t.awaitWhole()
	t.must("compare the copies of "+t.p.String(), t.compareCopies(t.sampleOf(t.p)))
	t.audit(t.p)
	t.within(wholeTimeout, "health is well after the repair", t.healthIsWell)
	t.reach(path, 1)
}
