package fetcher

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// session is the follower's side of a fetch session (KIP-227): requests carry only the partitions that have changed.
type session struct {
	id, epoch  int32 // for the next request; epoch 0 asks for a new session
	partitions map[kafka.TopicIDPartition]*followed
	// responses counts the responses for which the leader created no session. It is the clock for followed.advanced.
	responses uint64
	wanted    int         // number of partitions to fetch
	changed   []*followed // partitions that may have to be in the next request
	served    []*followed // scratch buffer for worker.handOut
}

// followed is a partition that a worker replicates, with its state in the fetch session.
type followed struct {
	partition  Partition
	next, sent replica.NextFetch
	wanted     bool // the partition is to be fetched
	listed     bool // the partition is in the leader's session, with the values in sent
	changed    bool // the partition is in session.changed
	left       bool // the partition was removed from this worker
	// advanced is the value of session.responses when the fetch offset last changed. A request for a new session lists the
	// partitions with the lowest value first, so that none is starved.
	advanced uint64

	// The partition's last backoff; reset to 0 by a successful response, or when the Fetcher updates the partition.
	lastBackoff time.Duration
	failed      bool // the partition is backing off after a failure
}

func newSession() session { return session{partitions: map[kafka.TopicIDPartition]*followed{}} }

func (s *session) join(p Partition) *followed {
	f := s.partitions[p.ID()]
	if f == nil {
		f = &followed{}
		s.partitions[p.ID()] = f
	}
	f.partition, f.left = p, false
	return f
}

func (s *session) leave(id kafka.TopicIDPartition) {
	if f := s.partitions[id]; f != nil {
		f.left = true
		s.drop(f)
		s.note(f)
	}
}

// want adds a partition to the session, or updates its fetch position.
func (s *session) want(f *followed, next replica.NextFetch) {
	if !f.wanted {
		f.wanted = true
		s.wanted++
	}
	if next.Offset != f.next.Offset {
		f.advanced = s.responses
	}
	f.next = next
	if !f.listed || f.sent != next {
		s.note(f)
	}
}

// drop stops fetching a partition until want is called again.
func (s *session) drop(f *followed) {
	if f.wanted {
		f.wanted = false
		s.wanted--
		s.note(f)
	}
}

// repeat makes the next request include a partition although nothing has changed, so that the leader responds to it
// again.
func (s *session) repeat(f *followed) {
	f.sent = replica.NextFetch{}
	s.note(f)
}

func (s *session) note(f *followed) {
	if !f.changed {
		f.changed = true
		s.changed = append(s.changed, f)
	}
}

// isIdle reports whether no partition is currently to be fetched.
func (s *session) isIdle() bool { return s.wanted == 0 }

// find looks up a partition of a response. It returns nil if the partition is no longer fetched.
func (s *session) find(id kafka.TopicIDPartition) *followed {
	if f := s.partitions[id]; f != nil && f.wanted {
		return f
	}
	return nil
}

// reset makes the next request start a new session. The request carries the old id, so that the leader closes that
// session.
func (s *session) reset() {
	s.epoch = 0
	for _, f := range s.partitions {
		f.listed = false
		s.note(f)
	}
}

// recordResponse stores a response's session id and advances the session epoch. An id of 0 means that the leader
// created no session, so the next request asks for one again.
func (s *session) recordResponse(id int32) {
	s.id = id
	if id == 0 {
		s.responses++
		s.reset()
		return
	}
	if s.epoch == math.MaxInt32 {
		s.epoch = 0
	}
	s.epoch++
}

// fill sets the request's session id and epoch, and adds the partitions that were added, changed or dropped since the
// last request.
func (s *session) fill(request *kmsg.FetchRequest, maxPartitionBytes int32) {
	request.SessionID, request.SessionEpoch = s.id, s.epoch
	if s.epoch == 0 {
		// Only the first partition with records may exceed the size limits. A leader that cannot create a session does
		// not rotate the partitions, so put those that have waited longest first.
		slices.SortFunc(s.changed, func(a, b *followed) int {
			return cmp.Or(cmp.Compare(a.advanced, b.advanced), inOrder(a, b))
		})
	}
	for _, f := range s.changed {
		f.changed = false
		id := f.partition.ID()
		switch {
		case f.wanted && (!f.listed || f.sent != f.next):
			topic := topicOf(request, id.ID)
			topic.Partitions = append(topic.Partitions, fetchPartition(id.Partition, f.next, maxPartitionBytes))
			f.listed, f.sent = true, f.next
		case !f.wanted && f.listed:
			forgotten := forgottenOf(request, id.ID)
			forgotten.Partitions = append(forgotten.Partitions, id.Partition)
			f.listed = false
		}
		if f.left {
			delete(s.partitions, id)
		}
	}
	clear(s.changed)
	s.changed = s.changed[:0]
}

func inOrder(a, b *followed) int {
	one, other := a.partition.ID(), b.partition.ID()
	return cmp.Or(bytes.Compare(one.ID[:], other.ID[:]), cmp.Compare(one.Partition, other.Partition))
}

func fetchPartition(partition int32, next replica.NextFetch, maxBytes int32) kmsg.FetchRequestTopicPartition {
	one := kmsg.NewFetchRequestTopicPartition()
	one.Partition, one.FetchOffset, one.LogStartOffset = partition, next.Offset, next.LogStartOffset
	one.CurrentLeaderEpoch, one.LastFetchedEpoch = int32(next.Epoch), int32(next.LastEpoch)
	one.PartitionMaxBytes = maxBytes
	wire.SetCleaned(&one.UnknownTags, next.Cleaned)
	if next.LocalStart.Reported {
		wire.SetLocalStart(&one.UnknownTags, next.LocalStart.Offset)
	}
	if next.Corrupt {
		wire.SetCorrupt(&one.UnknownTags)
	}
	return one
}

// topicOf returns the request's last topic entry if it matches, and otherwise appends one. A topic's partitions are
// usually adjacent.
func topicOf(request *kmsg.FetchRequest, id kafka.TopicID) *kmsg.FetchRequestTopic {
	if last := len(request.Topics) - 1; last < 0 || request.Topics[last].TopicID != id {
		topic := kmsg.NewFetchRequestTopic()
		topic.TopicID = id
		request.Topics = append(request.Topics, topic)
	}
	return &request.Topics[len(request.Topics)-1]
}

func forgottenOf(request *kmsg.FetchRequest, id kafka.TopicID) *kmsg.FetchRequestForgottenTopic {
	if last := len(request.ForgottenTopics) - 1; last < 0 || request.ForgottenTopics[last].TopicID != id {
		topic := kmsg.NewFetchRequestForgottenTopic()
		topic.TopicID = id
		request.ForgottenTopics = append(request.ForgottenTopics, topic)
	}
	return &request.ForgottenTopics[len(request.ForgottenTopics)-1]
}
