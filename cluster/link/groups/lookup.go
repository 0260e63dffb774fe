package groups

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// maxAwaited and maxOptional limit the concurrent offset lookups by consumers and admin tools, respectively, because
	// each lookup uses a connection to the source. At the limit, consumers must retry, and admin tools get the last copied
	// offsets.
	maxAwaited  = 128
	maxOptional = 4
	// awaitedTimeout limits a lookup that requires a response from the source, and optionalTimeout a lookup that can fall
	// back to the stored offsets. A lookup delays the client's heartbeats while it runs.
	awaitedTimeout  = 5 * time.Second
	optionalTimeout = 2 * time.Second
	storeTimeout    = 5 * time.Second
)

// LookUp implements group.Links.
func (f *Follower) LookUp(lookup group.Lookup, then func(context.Context, []group.SourceOffset, error)) bool {
	gate := f.awaited
	if lookup.Topics == nil {
		gate = f.optional
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped || !gate.TryEnter() {
		return false
	}
	f.lookups <- func(ctx context.Context) { // never blocks: the channel's capacity is the sum of both gates' limits
		defer gate.Leave()
		var offsets []group.SourceOffset
		var failure error
		img := f.options.Metadata.Image()
		for _, l := range img.Links() {
			if failure == nil && f.stateOf(l).selects(lookup.Group) {
				found, err := f.lookUpAt(ctx, img, l, lookup)
				offsets, failure = append(offsets, found...), err
			}
		}
		ctx, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		then(ctx, offsets, failure)
	}
	return true
}

// lookUpAt reads a group's offsets at the source of one link. An error means that the group must wait, or that ctx has
// ended. If it returns neither offsets nor an error, the offsets that were last copied apply.
func (f *Follower) lookUpAt(ctx context.Context, img *image.Image, l *image.Link, lookup group.Lookup,
) ([]group.SourceOffset, error) {
	state, timeout := f.stateOf(l), optionalTimeout
	partitions, required := f.partitionsOf(img, l, lookup.Topics)
	stores := streamsTopics(lookup, topicsOf(img, l, state, nil))
	if halted := f.halted(img, l, lookup.Topics); len(stores) > 0 && len(halted) > 0 {
		// Make the group wait, because its last copied offsets may be older than its Kafka Streams state.
		state.waits.put(keyOf(lookup), wait{behind: halted})
		return nil, errBehind
	}
	switch required = required || len(partitions) > 0 && len(stores) > 0; {
	case len(partitions) == 0 && (lookup.Topics != nil || !f.readsAny(img, l)),
		!required && state.failingSince.Load() != nil:
		return nil, nil
	case required:
		timeout = awaitedTimeout
	}
	reading, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	offsets, err := f.readOne(reading, img, l, lookup, partitions)
	switch {
	case errors.Is(err, errBehind) && (required || !lookup.HasCopy):
		return nil, err
	case err == nil || !required || ctx.Err() != nil:
		return offsets, ctx.Err()
	}
	return nil, f.failedLookup(l, lookup, err)
}

// failedLookup handles a failed lookup, and returns err if the group must wait. If the group has no copied offsets, it
// returns nil in two cases, so that the group starts as a new one: the source denies access to the group, or the group
// is a share group and the source does not support share groups.
func (f *Follower) failedLookup(l *image.Link, lookup group.Lookup, err error) error {
	switch {
	case !lookup.HasCopy && errors.Is(err, source.ErrUnsupported) && lookup.Share:
		return nil
	case !lookup.HasCopy && errors.Is(err, kafka.GroupAuthorizationFailed):
		f.warn(l, "failed to look up a group at the source; it starts as a new group", "group", lookup.Group, "err", err)
		return nil
	}
	f.warn(l, "failed to read a group's offsets at the source; it waits until the source responds, or the link is "+
		"paused or promoted", "group", lookup.Group, "err", err)
	return err
}

// readOne reads one group's offsets in the requested topics from the source. It returns errBehind if the linked topics
// have not yet caught up with those offsets.
func (f *Follower) readOne(ctx context.Context, img *image.Image, l *image.Link, lookup group.Lookup,
	partitions []kafka.TopicPartition,
) ([]group.SourceOffset, error) {
	readings := f.read(ctx, l, []string{lookup.Group}, lookup.Share, source.CommitQuery{Partitions: partitions})
	copied := slices.DeleteFunc(slices.Clone(lookup.Copied), func(tp kafka.TopicPartition) bool {
		topic, _ := img.TopicInfo(tp.Topic)
		return !f.reads(topic, l) // this topic's offsets were not requested, so their absence is not a deletion
	})
	if lookup.Share && lookup.HasCopy {
		copied = partitions
	}
	f.addDeleted(ctx, l, readings, map[string][]kafka.TopicPartition{lookup.Group: copied})
	read := readings[lookup.Group]
	if read.err != nil {
		return nil, read.err
	}
	if first, waits := f.stateOf(l).waits.ofMembers(lookup); waits && read.absent {
		// The group has moved here and was then deleted at the source, so reuse the offsets read earlier.
		read.offsets = slices.Clone(first.offsets)
	}
	return f.awaitCopy(ctx, img, l, lookup, slices.DeleteFunc(read.offsets, func(one group.SourceOffset) bool {
		return lookup.Topics != nil && !slices.Contains(lookup.Topics, one.Topic)
	}))
}

// halted returns the subset of topics whose copying over link l is paused or stopped.
func (f *Follower) halted(img *image.Image, l *image.Link, topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		topic, _ := img.TopicInfo(name)
		return !belongs(topic, l) || !topic.Linked() || f.reads(topic, l)
	})
}

// partitionsOf returns the partitions of the given topics, skipping topics whose group offsets the link does not copy.
// linked is true if any returned partition is not yet promoted.
func (f *Follower) partitionsOf(img *image.Image, l *image.Link, topics []string) (
	partitions []kafka.TopicPartition, linked bool,
) {
	for _, name := range topics {
		if topic, _ := img.TopicInfo(name); f.reads(topic, l) {
			linked = linked || topic.Linked()
			for index := range topic.PartitionCount {
				partitions = append(partitions, kafka.TopicPartition{Topic: name, Partition: index})
			}
		}
	}
	return partitions, linked
}

func (f *Follower) readsAny(img *image.Image, l *image.Link) bool {
	for topic := range img.TopicInfos() {
		if f.reads(topic, l) {
			return true
		}
	}
	return false
}

// reading is one group's offsets at the source.
type reading struct {
	offsets []group.SourceOffset // the offsets in the topics that the link reads
	commits []source.Commit      // the commits in all topics
	// sum is the sum of the offsets. A change between two polls shows that the group has committed. It excludes
	// Commit.Advanced, which changes with new records even while the group is idle.
	sum    int64
	share  bool
	absent bool // the source returned no offsets for the group
	err    error
}

// read fetches the offsets of the given groups from the source.
func (f *Follower) read(ctx context.Context, l *image.Link, ids []string, share bool, query source.CommitQuery,
) map[string]reading {
	client, img := f.options.Source(l), f.options.Metadata.Image()
	var results map[string]source.Result[[]source.Commit]
	if share {
		results = client.ShareStarts(ctx, ids)
	} else {
		results = client.QueryCommits(ctx, ids, query)
	}
	topics := map[string]image.TopicInfo{}
	for _, result := range results {
		for _, commit := range result.Value {
			if topic, _ := img.TopicInfo(commit.Topic); f.reads(topic, l) {
				topics[topic.Name] = topic
			}
		}
	}
	metadata, err := dropRecreated(ctx, client, topics)
	if err == nil {
		client.Resolve(ctx, metadata, results)
	}
	readings := make(map[string]reading, len(ids))
	for id, result := range results {
		one := reading{err: errors.Join(result.Err, err), absent: result.Err == nil && len(result.Value) == 0}
		one.commits, one.share = result.Value, share
		for _, commit := range result.Value {
			topic, found := topics[commit.Topic]
			if found && topic.Has(commit.Partition) && (topic.Linked() || int(commit.Partition) < len(topic.Link.Cuts)) {
				one.sum += commit.Offset - commit.Advanced
				one.offsets = append(one.offsets, group.SourceOffset{
					TopicPartition: commit.TopicPartition, TopicID: topic.ID, Offset: commit.Offset, Metadata: commit.Metadata,
					Pending: commit.Pending,
				})
			}
		}
		readings[id] = one
	}
	return readings
}

// dropRecreated fetches the source's metadata for topics, and removes from the map each topic that was recreated at the
// source. After an error it empties the map. The check is needed because the link notices a recreated topic only at its
// next poll.
func dropRecreated(ctx context.Context, client *source.Client, topics map[string]image.TopicInfo,
) (*source.Metadata, error) {
	if len(topics) == 0 {
		return &source.Metadata{}, nil
	}
	metadata, err := client.Metadata(ctx, slices.Sorted(maps.Keys(topics)))
	maps.DeleteFunc(topics, func(name string, topic image.TopicInfo) bool {
		if err != nil {
			return true
		}
		there := metadata.Topic(name)
		return there != nil && !there.ID.IsZero() && !topic.Link.SourceID.IsZero() && there.ID != topic.Link.SourceID
	})
	return metadata, err
}
