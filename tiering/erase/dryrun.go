package erase

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/rewrite"
)

// Estimate is the result of a dry run. It describes what the erasure would remove if it started now.
type Estimate struct {
	Entries, Unmatched int64  // keys or offsets in the list, and how many of them match no record
	Matched            []bool // for each entry, whether it matches a record
	Records            int64  // matching records, including aborted and hidden ones
	Objects, Bytes     int64  // number and size of the remote segments that would be rewritten
	Notes              []string
	// Refusal says why an order would be refused, or is empty. Obstacles has it too, followed by the problems that would
	// keep an accepted erasure from finishing.
	Refusal   string
	Obstacles []string
	Copies    []string // the lines of Receipt.Unreached that name the targets of replays

	Doubtful int64   // records that are neither clearly a match nor clearly none
	Examples []Doubt // the first maxExamples of them
	// For an erasure by terms: the records that were read, and those with the properties of these names in keylist.Match.
	read, withTerm, withObject, undecodable, similar, shared int64
}

// Doubt is a doubtful record.
type Doubt struct {
	Partition int32
	Offset    int64
	Reason    string
}

// Refuse notes why an order would be refused.
func (e *Estimate) Refuse(reason error) {
	e.Refusal = reason.Error()
	e.Obstacles = slices.Insert(e.Obstacles, 0, e.Refusal)
}

// maxExamples bounds the records that an estimate lists.
const maxExamples = 1000

// Notes returns user-facing warnings about a request, and about the effects of its erasure on the topic's consumers.
func (r *Eraser) Notes(img *image.Image, id kafka.TopicID, request Request) []string {
	byOffset := request.List.ByOffset()
	notes := slices.Concat(request.List.Notes(), request.Notes, []string{
		"The topic will have holes in its offsets, like a compacted one. Old clients may stall at them.",
	})
	if r.isCompacted(img, id) && !byOffset {
		notes = append(notes, "The topic is compacted. Consumers keep their copies until they read a tombstone: produce "+
			"one for each key after starting the erasure.")
	}
	topic, _ := img.TopicInfoByID(id)
	tables, table := settings.LocationsOf(topic.Configs), settings.ExportOf(topic.Configs).Table
	if byOffset && request.AllRows && reusesOffsets(img, id) {
		notes = append(notes, "Table "+table+" also has rows of an earlier topic or of lost records, which can have the "+
			"same offsets. All rows at the given offsets are removed.")
	}
	for _, former := range tables.Former(table) {
		notes = append(notes, "The erasure does not reach "+former+". Delete any rows there yourself.")
	}
	return notes
}

// isCompacted reports whether the topic's effective cleanup.policy includes compact, even if compaction still waits.
func (r *Eraser) isCompacted(img *image.Image, id kafka.TopicID) bool {
	topic, _ := img.TopicInfoByID(id)
	cfg, _ := settings.ResolveReadable(topic.Configs, r.options.Layers(img).Lookup) // the replica manager logs the error
	return cfg.CleanupCompact
}

// maxObstacles bounds the unreadable objects that an estimate names.
const maxObstacles = 10

// localWeight is the memory that a dry run reserves for one response with batches from a leader's local log.
const localWeight = rewrite.ScanBytes

// count is a dry run in progress.
type count struct {
	*Eraser
	matched  []atomic.Bool // for each key list entry, whether a record matched it
	room     *rewrite.Room
	addsRows bool   // whether the list must identify the records for the table
	inRows   uint32 // the terms that the table's rows have

	mu       sync.Mutex // guards the field below
	estimate Estimate
}

// DryRun is like Examine, but always reads the whole topic on this node. The result's Found has a refusal instead of
// the error.
func (r *Eraser) DryRun(ctx context.Context, request Request) (*Examined, error) {
	x, err := r.begin(ctx, request)
	if err != nil {
		return nil, err
	}
	err = r.examine(ctx, x, true)
	found := &x.Found
	found.Obstacles = slices.Concat(r.obstacles(ctx, x.img, x.topic), found.Obstacles)
	if IsRefusal(err) || isDamage(err) {
		found.Refuse(err)
	} else if err != nil {
		return nil, err
	}
	found.Notes, found.Copies = r.Notes(x.img, x.topic.ID, x.Request), r.replayTargets(ctx, x.img, x.topic.ID)
	return x, nil
}

// count reads the records below x.ends into x.Found. The caller holds r.counting.
func (r *Eraser) count(ctx context.Context, x *Examined) error {
	c := &count{
		Eraser: r, matched: make([]atomic.Bool, x.List.Len()), room: rewrite.NewRoom(shares), addsRows: x.needsRows(),
		inRows: x.termsInRows(),
	}
	x.Found = Estimate{Entries: int64(x.List.Len()), Matched: make([]bool, x.List.Len())}
	c.estimate = x.Found
	found := func(entry int) { c.matched[entry].Store(true) }
	group, counting := errgroup.WithContext(ctx)
	group.SetLimit(objectstore.MaxRequests)
	for i, covered := range x.ends {
		t := &target{list: x.List, partition: int32(i), covered: covered, heavy: r.options.Heavy, found: found}
		group.Go(func() (err error) {
			for t.covered.Next < t.covered.End && err == nil {
				err = retry.Do(counting, untilFinal(), func() error { return c.step(counting, x.topic.ID, t) })
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("read topic %q: %w", x.Topic, err)
	}
	if c.addsRows {
		x.List.FinishRows(!x.resumed)
	}
	x.Found = c.estimate
	for i := range c.matched {
		x.Found.Matched[i] = c.matched[i].Load()
		if !x.Found.Matched[i] {
			x.Found.Unmatched++
		}
	}
	if x.List.Terms() != nil && x.olderRows && x.Found.withTerm == 0 {
		return x.List.ReadSubject()
	}
	return nil
}

// enterCounting waits until no other request reads a topic.
func (r *Eraser) enterCounting(ctx context.Context) (leave func(), err error) {
	select {
	case r.counting <- struct{}{}:
		return func() { <-r.counting }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for another dry run: %w", ctx.Err())
	}
}

func (r *Eraser) obstacles(ctx context.Context, img *image.Image, topic *image.Topic) (found []string) {
	if err := objectstore.CheckPurge(ctx, r.options.Bucket); err != nil {
		found = append(found, "cannot delete old object versions: "+err.Error())
	}
	for deleted := range img.DeletedTopics() {
		if deleted.Topic.Name == topic.Name {
			found = append(found, undoable(deleted))
		}
	}
	for _, broker := range img.Brokers {
		if broker.Fenced {
			found = append(found, fmt.Sprintf("broker %d is down", broker.ID))
		}
	}
	return found
}

// step counts the matches in a partition's next remote segments or local batches, and advances t.covered.Next past
// them. On error it leaves the estimate and t.covered.Next unchanged, so that it can be retried.
func (c *count) step(ctx context.Context, topic kafka.TopicID, t *target) error {
	remote := func(tree *manifest.Tree, entries []command.SegmentEntry) error {
		return c.countRemote(ctx, t, tree, entries)
	}
	return c.readNext(ctx, c.room, topic, t, remote, func(batches []byte) error {
		var local Estimate
		next, err := t.visitLocal(batches, c.counter(t, &local))
		if err == nil {
			c.add(t, next, local)
		}
		return err
	})
}

// readNext calls remote with the remote segments from t.covered.Next on or, if there are none, local with the next
// batches of the leader's log.
func (r *Eraser) readNext(ctx context.Context, room *rewrite.Room, topic kafka.TopicID, t *target,
	remote func(*manifest.Tree, []command.SegmentEntry) error, local func(batches []byte) error,
) error {
	tp := kafka.TopicIDPartition{ID: topic, Partition: t.partition}
	var p *image.Partition
	var tree *manifest.Tree
	var entries []command.SegmentEntry
	leave, err := room.Enter(ctx, func() (_ int64, err error) {
		var found bool
		if p, found = r.options.Metadata.Image().PartitionByID(tp); !found {
			return 0, fmt.Errorf("the topic was deleted: %w", kafka.UnknownTopicID)
		}
		entries = nil
		if p.Tier != nil {
			tree, entries, err = r.segments(ctx, tp, t.covered.Next, t.covered.End)
		}
		if len(entries) == 0 {
			return localWeight, err
		}
		return weightOf(entries), err
	})
	if err != nil {
		return err
	}
	defer leave()
	if len(entries) > 0 {
		return remote(tree, entries)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	response, err := logsRPC.Call(ctx, r.options.Brokers, p.Leader,
		logsRequest{Topic: topic, Read: []position{{t.partition, t.covered.Next}}})
	if err != nil {
		return err
	}
	return local(response.Batches)
}

// visitLocal visits the batches that a leader has returned, and returns the offset at which to continue.
func (t *target) visitLocal(batches []byte, visit func(record.Batch) error) (next int64, err error) {
	for next = t.covered.End; len(batches) > 0 && err == nil; {
		var batch record.Batch
		if batch, batches, err = record.Next(batches); err == nil {
			next, err = batch.NextOffset(), visit(batch)
		}
	}
	return next, err
}

// counter returns a visitor that counts matching records. It skips batches that were already counted, which can
// reappear after a segment merge.
func (c *count) counter(t *target, into *Estimate) func(record.Batch) error {
	visit := t.visitor(func(offset, timestampMs int64, m *keylist.Match) error {
		into.see(t.partition, offset, m)
		switch {
		case !c.addsRows:
		case m.Terms&c.inRows != 0:
			t.list.AddRow(t.partition, offset, timestampMs)
		case m.Resembles && !t.list.KeepRow(t.partition, offset, timestampMs):
			return refuse("more than %d records would stay although their rows in the table show a listed value: split the "+
				"file", keylist.MaxRows)
		}
		return nil
	})
	return func(batch record.Batch) error {
		if batch.NextOffset() <= t.covered.Next {
			return nil
		}
		return visit(batch)
	}
}

// see counts a record.
func (e *Estimate) see(partition int32, offset int64, m *keylist.Match) {
	add := func(counter *int64, counts bool) {
		if counts {
			*counter++
		}
	}
	e.read++
	add(&e.Records, m.Erase)
	add(&e.withTerm, m.HasTerm)
	add(&e.withObject, m.HasObject && !m.HasTerm)
	add(&e.Doubtful, m.Doubt != nil)
	add(&e.undecodable, m.Undecodable)
	add(&e.similar, m.Similar)
	add(&e.shared, m.Shared)
	if m.Doubt != nil && len(e.Examples) < maxExamples {
		e.Examples = append(e.Examples, Doubt{partition, offset, m.Doubt.Error()})
	}
}

func (c *count) countRemote(ctx context.Context, t *target, tree *manifest.Tree, entries []command.SegmentEntry) error {
	parts := make([]Estimate, 0, len(entries))
	countOne := func(ctx context.Context, entry command.SegmentEntry) (Estimate, error) {
		return c.countObject(ctx, t, tree, entry)
	}
	for part, err := range scanEach(ctx, entries, countOne) {
		if err != nil {
			return err
		}
		parts = append(parts, part)
	}
	c.add(t, entries[len(entries)-1].EndOffset, parts...)
	return nil
}

func (c *count) countObject(ctx context.Context, t *target, tree *manifest.Tree, entry command.SegmentEntry) (
	part Estimate, err error,
) {
	if !t.mayBeIn(tree, entry) {
		return part, nil
	}
	err = c.confirmDamage(ctx, tree, entry, c.options.Rewriter.Scan(ctx, stored(tree, entry), c.counter(t, &part)))
	if err == nil {
		err = t.visitLost(ctx, tree, entry, func(listed int) {
			if !c.matched[listed].Swap(true) {
				part.Records++
			}
		})
	}
	if isDamage(err) {
		part.Obstacles, err = []string{fmt.Sprintf("partition %d: %v", t.partition, err)}, nil
	}
	if part.Records > 0 {
		part.Objects, part.Bytes = 1, entry.ObjectBytes
	}
	return part, err
}

func (c *count) add(t *target, next int64, parts ...Estimate) {
	t.covered.Next = next
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, part := range parts {
		c.estimate.Records += part.Records
		c.estimate.Objects += part.Objects
		c.estimate.Bytes += part.Bytes
		if len(c.estimate.Obstacles) < maxObstacles {
			c.estimate.Obstacles = slices.Concat(c.estimate.Obstacles, part.Obstacles)
		}
		c.estimate.read += part.read
		c.estimate.withTerm += part.withTerm
		c.estimate.withObject += part.withObject
		c.estimate.Doubtful += part.Doubtful
		c.estimate.undecodable += part.undecodable
		c.estimate.similar += part.similar
		c.estimate.shared += part.shared
		if len(part.Examples) > 0 {
			all := append(c.estimate.Examples, part.Examples...) //nolint:gocritic // it is assigned below
			slices.SortFunc(all, func(a, b Doubt) int {
				return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
			})
			c.estimate.Examples = all[:min(len(all), maxExamples)]
		}
	}
}
