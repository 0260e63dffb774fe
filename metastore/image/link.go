package image

import (
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// Link copies topics of another cluster, the source, with their offsets. It contains no secrets.
type Link struct {
	Name          string
	SourceCluster string   // the cluster id that the source reports
	Bootstrap     []string // host:port
	// Topics, Exclude and Groups are regular expressions for whole names. Empty Topics and Groups match all names.
	Topics, Exclude, Groups string
	ACLs, Quotas            bool  // whether ACLs and quotas are copied too
	Keep                    bool  // the copies keep records that the source deletes
	Chain                   bool  // topics that the source itself copies through a link are copied too
	Rate                    int64 // bytes per second for the whole cluster; 0 is unlimited
	CreatedAt               int64 // Unix milliseconds

	// Paused and Promoted are set when the whole link is paused or promoted. It then copies no new topics, ACLs or quotas.
	// Whether an existing topic is copied depends only on its TopicLink.
	Paused, Promoted bool
	// Deleted is the sorted list of the link's topics that were deleted in this cluster. The link does not create them
	// again.
	Deleted []string
	// Revision is the index of the last command that changed the link.
	Revision uint64
}

// Active reports whether the link is neither paused nor promoted, and so copies new topics, ACLs and quotas.
func (l *Link) Active() bool { return !l.Paused && !l.Promoted }

// LinkState is the state of a linked topic. Every change of state starts a new leader epoch in all the topic's
// partitions.
type LinkState uint8

// The link states. Their values are persisted and must not change.
const (
	LinkNone    LinkState = iota // the topic has no link
	LinkCopying                  // the only state in which batches of the source are appended
	LinkPaused                   // paused, for example by an operator or a restore
	LinkStopped                  // stopped; TopicLink.Reason says why
	LinkSealed                   // nothing is appended while the controller examines the logs
	LinkEnding                   // the promotion is decided, and leaders end the open transactions
	LinkOpen                     // promoted: an ordinary topic
)

// The reasons why a link stops copying a topic or a partition. Their values are persisted and must not change.
const (
	StopGone = "gone" // the source's topic was deleted or recreated
	// The copy cannot be reconciled with the source, typically because it has records that the source lacks.
	StopDiverged   = "diverged"
	StopTombstones = "tombstones" // the copy may have missed tombstones
	StopCorrupt    = "corrupt"    // the source returns a corrupt batch
	// A transaction's outcome is unknown, because the source deleted or compacted records before they were copied.
	StopGap         = "gap"
	StopLinkDeleted = "link_deleted"
	StopRenamed     = "renamed" // the topic was deleted, and brought back under another name
)

// TopicLink connects a topic to the topic of the same name at a source. It remains when the Link is deleted, unless the
// topic is promoted (LinkOpen).
type TopicLink struct {
	Name          string // the name of the Link
	SourceCluster string
	SourceID      kafka.TopicID // the topic's id at the source; zero if the source has no topic ids
	Keep          bool
	LinkedAt      int64 // Unix milliseconds
	CopiedAgain   bool  // the topic has replaced an earlier copy
	Continued     bool  // the topic had records when it was linked
	Erased        bool  // an erasure was requested for the topic
	State         LinkState
	Before        LinkState // the state to resume after LinkSealed, or after LinkStopped with the reason StopGone
	Reason        string    // why the state is LinkStopped: one of the Stop constants
	// Configs are the settings that were last taken from the source; see FollowConfigs.
	Configs map[string]string

	// PromotedAt is the time of the last promotion in Unix milliseconds. Cuts records where that promotion ended the copy
	// of each partition. If copying later resumes, PromotedAt is kept, and Cuts is cleared unless records were written in
	// this cluster since the promotion.
	PromotedAt int64
	Forced     bool // the promotion did not wait for the source
	Cuts       []LinkCut
	// Revision is the index of the last command that changed the state, the copied settings or the partition count.
	Revision uint64
}

// LinkCut is where a promotion ended the copy of a partition.
type LinkCut struct {
	Offset int64 // the end offset of the records copied from the source
	// A batch at Offset with at least this leader epoch was written by this cluster, not copied.
	Epoch     kafka.LeaderEpoch
	SourceEnd int64   // the source's end offset, as far as it was known
	Commit    []int64 // ids of the producers whose open transaction is committed; all others are aborted
}

// Is reports whether the link, which may be nil, is in the given state.
func (l *TopicLink) Is(state LinkState) bool {
	return l == nil && state == LinkNone || l != nil && l.State == state
}

// EmptyAt returns a time at which the topic is known to have been empty, in Unix milliseconds. That is LinkedAt, or 0
// if the topic already had records when it was linked.
func (l *TopicLink) EmptyAt() int64 {
	if l.Continued {
		return 0
	}
	return l.LinkedAt
}

// Unsealed returns a copy of l in which the state LinkSealed is reverted to l.Before. It returns nil if l is nil, or if
// the topic had no link before it was sealed.
func (l *TopicLink) Unsealed() *TopicLink {
	if l == nil || l.State == LinkSealed && l.Before == LinkNone {
		return nil
	}
	next := *l
	next.Cuts = slices.Clone(l.Cuts)
	if l.State == LinkSealed {
		next.State, next.Before = l.Before, LinkNone
	}
	return &next
}

// Recovered is like Unsealed, but also pauses copying. It is for a cluster that may have lost its latest metadata.
func (l *TopicLink) Recovered() *TopicLink {
	next := l.Unsealed()
	if next.Is(LinkCopying) {
		next.State = LinkPaused
	}
	return next
}

// Linked reports whether the topic has a link and is not promoted. Clients cannot write to it.
func (t *Topic) Linked() bool { return t.Link != nil && t.Link.State != LinkOpen }

// Linked reports whether the topic has a link and is not promoted. Clients cannot write to it.
func (h TopicInfo) Linked() bool { return h.Link != nil && h.Link.State != LinkOpen }

// FollowConfigs returns a linked topic's overrides after the source's settings have changed from before to after. own
// holds the current overrides. A value in own that differs from before was set in this cluster, and is kept. The state
// machine calls FollowConfigs, so its result must be the same in every release.
func FollowConfigs(own, before, after map[string]string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, own)
	for name, value := range before {
		if current, set := own[name]; set && current == value {
			delete(next, name)
		}
	}
	for name, value := range after {
		if _, changedHere := next[name]; !changedHere {
			next[name] = value
		}
	}
	if len(next) == 0 {
		return nil
	}
	return next
}

// Links returns the links, ordered by name. The caller must not change them.
func (i *Image) Links() []*Link { return i.links }

// Link finds a link by its name.
func (i *Image) Link(name string) (*Link, bool) {
	for _, link := range i.links {
		if link.Name == name {
			return link, true
		}
	}
	return nil, false
}

// WithLink returns an image that contains added, in place of any link with the same name. The caller must not modify
// added afterwards.
func (i *Image) WithLink(added *Link) *Image {
	next := i.WithoutLink(added.Name)
	next.links = append(next.links, added)
	slices.SortFunc(next.links, func(a, b *Link) int { return strings.Compare(a.Name, b.Name) })
	return next
}

// WithoutLink removes a link, but does not change its topics.
func (i *Image) WithoutLink(name string) *Image {
	next := *i
	next.links = nil
	for _, link := range i.links {
		if link.Name != name {
			next.links = append(next.links, link)
		}
	}
	return &next
}

// LinkTopics returns the topics of a link, including promoted topics. It visits all topics.
func (i *Image) LinkTopics(name string) (topics []TopicInfo) {
	for topic := range i.TopicInfos() {
		if topic.Link != nil && topic.Link.Name == name {
			topics = append(topics, topic)
		}
	}
	return topics
}

// ProducerIDRange returns the index of the range of 2^32 producer ids that contains id. A new cluster picks its range
// at random. Apache Kafka, and clusters created by early firn releases, use range 0.
func ProducerIDRange(id int64) int64 { return id >> 32 }
