package group

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/internal/kafka"
)

// Links describes the topics that cluster links copy or have copied. None of its methods block.
type Links interface {
	// Partition returns a partition's link state, or the zero value if it has none.
	Partition(tp kafka.TopicPartition) LinkedPartition
	// Follows reports whether a link copies the group's offsets in a topic from its source. An empty topic means any
	// topic.
	Follows(group, topic string) bool
	// Retains reports whether the source of a linked topic may still have offsets of a group.
	Retains(group, topic string) bool
	// LookUp reads a group's offsets from the source clusters, and passes them to the callback on another goroutine. If
	// the callback gets an error, the group's client must retry later. LookUp returns false, without calling the callback,
	// if too many reads are in progress or during shutdown.
	LookUp(lookup Lookup, then func(context.Context, []SourceOffset, error)) bool
}

// LinkedPartition is the link state of a partition that a link copies or has copied.
type LinkedPartition struct {
	// Linked is true if the topic has a link whose promotion has not been decided. For a promoted topic that is being
	// linked again, it stays false while that may still fail.
	Linked      bool
	LinkedAt    int64 // when the topic was linked, in Unix milliseconds; 0 unless Linked
	LeaderEpoch kafka.LeaderEpoch
	// PromotedAt is the time of the last promotion in Unix milliseconds, or 0 if there was none or the partition was added
	// after it. Records from CutOffset on were written in this cluster after the promotion, with a leader epoch of at
	// least CutEpoch.
	PromotedAt int64
	CutOffset  int64
	CutEpoch   kafka.LeaderEpoch
}

// Lookup is a request for a group's current offsets at the sources of links.
type Lookup struct {
	Group string
	Share bool
	// Topics lists the topics to look up. Nil means all topics, as admin tools request. Such a lookup skips a source that
	// is known to be failing.
	Topics []string
	// HasCopy is true if this cluster already stores offsets of the group in Topics or, if Topics is nil, if the group
	// exists here.
	HasCopy bool
	// Members is true if the group has members in this cluster, or one is about to join. It is not set for a share group,
	// or if Topics is nil.
	Members bool
	Joins   bool // a member is about to join, and will fetch these offsets next
	Stable  bool // the client asks for stable offsets, as most consumers and few tools do
	// Copied lists the partitions of Topics whose local offsets are copies that the link still updates.
	Copied []kafka.TopicPartition
}

// SourceOffset is a committed offset, or a share group's start offset, read from a link's source cluster.
type SourceOffset struct {
	kafka.TopicPartition
	TopicID  kafka.TopicID // the topic's id in this cluster
	Offset   int64
	Metadata string
	Pending  bool // the commit is in an open transaction, so Offset is unknown
	Deleted  bool // the source has deleted the offset
	// Safe is set if the link may not yet have copied the records that the group's application produced before it
	// committed Offset. Safe is then stored instead of Offset, until a member fetches the offset.
	Safe *SafeOffset
}

// SafeOffset is an earlier committed offset of a group at a link's source. The link has copied all records that the
// group's application produced before that commit.
type SafeOffset struct {
	Offset   int64
	Metadata string
}

func (c *Coordinator) linked(topic string, partition int32) LinkedPartition {
	if c.options.Links == nil {
		return LinkedPartition{}
	}
	return c.options.Links.Partition(kafka.TopicPartition{Topic: topic, Partition: partition})
}

func (c *Coordinator) follows(group, topic string) bool {
	return c.options.Links != nil && c.options.Links.Follows(group, topic)
}

// unknownMember returns the error for a member whose group does not exist: notFound, or UNKNOWN_MEMBER_ID if a link
// copies the group. Such a member may have joined in the source cluster. It rejoins after UNKNOWN_MEMBER_ID, whereas
// GROUP_ID_NOT_FOUND is fatal.
func (t turn) unknownMember(notFound error) error {
	if t.coordinator.follows(t.slot.id, "") {
		return kafka.UnknownMemberID
	}
	return notFound
}

// fetchLinked is like Fetch, but first refreshes the offsets that a link still copies from its source. No lock is held
// while the source is read.
func (c *Coordinator) fetchLinked(asked *kmsg.OffsetFetchRequestGroup, requireStable bool) *PendingResponse {
	reject := func(err error) kmsg.Response { return FetchRejected(asked.Group, errorCode(err)) }
	copying, err := c.StartCopy(asked.Group)
	if err != nil {
		return coordinator.Resolved(reject(err))
	}
	lookup, err := copying.lookupFor(asked)
	if err != nil {
		return coordinator.Resolved(reject(err))
	}
	if asked.Topics != nil && lookup.Topics == nil {
		return c.fetchStored(asked, requireStable)
	}
	reply := coordinator.NewPromise[kmsg.Response]()
	copying.claim, lookup.Stable = lookup.Topics, requireStable
	started := c.options.Links.LookUp(lookup, func(ctx context.Context, offsets []SourceOffset, err error) {
		var result CopyResult
		mustWait := err != nil
		if !mustWait {
			result, err = copying.Store(ctx, offsets)
		}
		// A client that does not ask for stable offsets may not know UNSTABLE_OFFSET_COMMIT.
		if mustWait || asked.Topics != nil && (err != nil || len(result.Pending) > 0 && !requireStable) {
			reply.Resolve(reject(kafka.CoordinatorLoadInProgress))
			return
		}
		stored := c.fetchStored(asked, requireStable)
		select {
		case <-ctx.Done():
			reply.Resolve(reject(kafka.CoordinatorLoadInProgress))
		case <-stored.Done():
			response := stored.Value().(*kmsg.OffsetFetchResponse)
			addUnstored(&response.Groups[0], result.unstored)
			if requireStable {
				markPending(response, result.Pending)
			}
			reply.Resolve(response)
		}
	})
	switch {
	case started:
		return reply
	case asked.Topics == nil:
		return c.fetchStored(asked, requireStable)
	}
	return coordinator.Resolved(reject(kafka.CoordinatorLoadInProgress))
}

// lookupFor returns a Lookup for the requested topics in which the group's offsets are still copied from a source.
func (c Copy) lookupFor(asked *kmsg.OffsetFetchRequestGroup) (Lookup, error) {
	lookup := Lookup{Group: c.group}
	c.shard.Lock()
	defer c.shard.Unlock()
	if err := c.shard.Serving(); err != nil {
		return lookup, err
	}
	r := c.shard.State.(*registry)
	s, err := r.find(c.group)
	if err != nil {
		return lookup, err
	}
	defer r.settle(s)
	if asked.Topics == nil {
		lookup.HasCopy = s.group != nil
		return lookup, nil
	}
	lookup.Members = s.group != nil && s.group.Summary().Members > 0
	for _, topic := range asked.Topics {
		if topic.Topic == "" || !c.coordinator.follows(c.group, topic.Topic) {
			continue
		}
		stored, err := c.stored(topic.Topic)
		if err != nil {
			return lookup, err
		}
		if stored.owned && !slices.ContainsFunc(topic.Partitions, stored.follows) ||
			len(stored.offsets) == 0 && !c.coordinator.linked(topic.Topic, 0).Linked {
			continue
		}
		lookup.Topics, lookup.HasCopy = append(lookup.Topics, topic.Topic), lookup.HasCopy || len(stored.offsets) > 0
		for _, partition := range slices.Sorted(maps.Keys(stored.offsets)) {
			if stored.follows(partition) {
				lookup.Copied = append(lookup.Copied, stored.offsets[partition].TopicPartition)
			}
		}
	}
	slices.Sort(lookup.Topics)
	lookup.Topics = slices.Compact(lookup.Topics)
	return lookup, nil
}

// addUnstored raises the offsets in a response to the source's current offsets, for the partitions in which only an
// earlier SafeOffset was stored.
func addUnstored(response *kmsg.OffsetFetchResponseGroup, unstored map[kafka.TopicPartition]SourceOffset) {
	for _, topic := range response.Topics {
		for i := range topic.Partitions {
			p := &topic.Partitions[i]
			if one, found := unstored[kafka.TopicPartition{Topic: topic.Topic, Partition: p.Partition}]; found &&
				p.ErrorCode == 0 && p.Offset < one.Offset {
				p.Offset, p.LeaderEpoch, p.Metadata = one.Offset, int32(kafka.NoLeaderEpoch), &one.Metadata
			}
		}
	}
}

// markPending sets UNSTABLE_OFFSET_COMMIT on all partitions of each topic that has an offset in an open transaction at
// the link's source. It blocks the whole topic, because a local commit in any of its partitions would keep the pending
// offset from being copied.
func markPending(response *kmsg.OffsetFetchResponse, pending []SourceOffset) {
	topics := map[string]bool{}
	for _, one := range pending {
		topics[one.Topic] = true
	}
	for _, topic := range response.Groups[0].Topics {
		for i, p := range topic.Partitions {
			if topics[topic.Topic] {
				topic.Partitions[i] = NoOffset(p.Partition)
				topic.Partitions[i].ErrorCode = int16(kafka.UnstableOffsetCommit)
			}
		}
	}
}
