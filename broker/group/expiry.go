package group

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/internal/kafka"
)

// expire removes expired offsets, and empty groups without offsets, from all served journals. Share groups do not
// expire.
func (c *Coordinator) expire(now time.Time) {
	shards, _ := c.runtime.Shards()
	for _, shard := range shards {
		stored, err := storedGroups(shard)
		if err != nil {
			c.options.Logger.Error("failed to expire offsets; retrying at the next check",
				"partition", shard.Partition(), "err", err)
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(stored)) {
			c.visit(shard, id, func(r *registry, s *slot) error { return r.expire(s, now) })
		}
	}
}

// visit calls do for a group under the shard's lock, if the group exists and the shard is serving. Errors are only
// logged, because the periodic cleanup tries again.
func (c *Coordinator) visit(shard *coordinator.Shard, id string, do func(r *registry, s *slot) error) {
	shard.Lock()
	defer shard.Unlock()
	if shard.Serving() != nil {
		return
	}
	r := shard.State.(*registry)
	s, err := r.find(id)
	if err == nil && s.group != nil {
		err = do(r, s)
		r.settle(s)
	}
	if err != nil {
		c.options.Logger.Error("failed to clean up group; retrying at the next check", "group", id, "err", err)
	}
}

// expire removes a group's expired offsets, and then the group itself if it has neither members nor offsets left. An
// offset in an open transaction does not expire, and keeps the group alive.
func (r *registry) expire(s *slot, now time.Time) error {
	expiry := s.group.Expiry()
	if expiry.Never {
		return nil
	}
	if kafka.IsImportPosition(s.id) { // without it, the same command would send all records again
		expiry.Keep = func(string) bool { return true } // until sweepTopics finds the topic deleted
	}
	retention := r.coordinator.options.Config.OffsetsRetention
	var gone [][]byte
	staged := r.stagedOffsets(s.id)
	kept := len(s.appended) > 0 || len(staged) > 0
	err := r.eachOffset(s.id, func(key records.Key, encoded []byte, value *kmsg.OffsetCommitValue) error {
		_, appended := s.appended[string(encoded)]
		if appended || staged[string(encoded)] || !expired(expiry, key.Topic, value, retention, now) ||
			r.coordinator.heldByLink(key, now) {
			kept = true
			return nil
		}
		gone = append(gone, bytes.Clone(encoded))
		return nil
	})
	switch {
	case err != nil:
		return err
	case !kept && s.inFlight == 0 && s.idle():
		return r.remove(s, gone, func(error) {})
	case len(gone) == 0:
		return nil
	}
	return r.removeOffsets(s, gone)
}

// expired reports whether an offset has expired. Offsets in topics for which expiry.Keep is true never do. For other
// offsets, an expiry time set by the client takes precedence. Without one, retention counts from expiry.Since (when a
// classic group became empty) or, if that is zero, from the commit, but from no earlier than expiry.NotBefore.
func expired(expiry machine.Expiry, topic string, value *kmsg.OffsetCommitValue, retention time.Duration,
	now time.Time,
) bool {
	if expiry.Keep != nil && expiry.Keep(topic) {
		return false
	}
	if value.ExpireTimestamp != -1 {
		return now.UnixMilli() >= value.ExpireTimestamp
	}
	since := expiry.Since
	if since.IsZero() {
		since = time.UnixMilli(value.CommitTimestamp)
	}
	if since.Before(expiry.NotBefore) {
		since = expiry.NotBefore
	}
	return now.UnixMilli()-since.UnixMilli() >= retention.Milliseconds()
}
