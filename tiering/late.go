package tiering

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// deleteLateTimeout bounds one attempt to delete a late object. An upload or a shutdown may wait for the first.
const deleteLateTimeout = 10 * time.Second

// DeleteLate deletes an object that this broker has stored too late, and will not commit. It implements
// lease.Writer.DeleteLate. If that fails, it is retried in the background. If the broker stops first, a verification
// later reports the object as unknown. Given an index, it keeps it if the segment is still part of the log.
func (m *Manager) DeleteLate(key string) {
	if err := m.deleteUnlisted(context.Background(), key); err != nil {
		m.options.Logger.Warn("failed to delete the object of an abandoned upload, retrying", "key", key, "err", err)
		m.mu.Lock()
		m.late = append(m.late, key)
		m.mu.Unlock()
		retry.Wake(m.lateAdded)
	}
}

// retryLate repeats the deletions that have failed in DeleteLate, until ctx ends.
func (m *Manager) retryLate(ctx context.Context) {
	var keys []string
	backoff := retry.Backoff{Min: time.Second, Max: time.Minute}
	for {
		if len(keys) == 0 {
			backoff.Reset()
			select {
			case <-ctx.Done():
			case <-m.lateAdded:
			}
		}
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return
		}
		m.mu.Lock()
		keys, m.late = append(keys, m.late...), nil
		m.mu.Unlock()
		keys = slices.DeleteFunc(keys, func(key string) bool { return m.deleteUnlisted(ctx, key) == nil })
	}
}

// deleteUnlisted deletes an object unless the metadata refers to it. A restore or a quorum recovery may have adopted
// it, because both add the uncommitted segments that they find to the manifest.
func (m *Manager) deleteUnlisted(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, deleteLateTimeout)
	defer cancel()
	if of, err := segment.ParseIndexKey(name); err == nil {
		return m.deleteUnwantedIndex(ctx, of)
	}
	key, err := segment.ParseKey(name)
	if err != nil {
		return err
	}
	if err := m.options.Metadata.WaitReady(ctx); err != nil {
		return err
	}
	// The order of these checks is the order in which an object moves: an undo returns it to the manifest, and it leaves
	// the manifest as garbage or with its topic.
	if _, deleted := m.options.Metadata.Image().Deleted(key.Partition.ID); deleted {
		return errCollectorFirst
	}
	if listed, err := m.manifests.Has(ctx, key); listed || err != nil {
		return err
	}
	if err := m.checkNotGarbage(key); err != nil {
		return err
	}
	if m.options.Claim != nil {
		if err := m.options.Claim.Check(ctx); err != nil {
			return err
		}
	}
	return m.deleteObject(ctx, name, key.Partition.ID)
}

// deleteObject deletes an object of a topic. If records of that topic were erased, it also deletes the object's
// versions, because the erasure may have looked for them before the object existed.
func (m *Manager) deleteObject(ctx context.Context, name string, topic kafka.TopicID) error {
	_, err := m.options.Bucket.Stat(ctx, name)
	if err == nil { // on a versioned bucket, each repeated deletion would add a delete marker
		err = m.options.Bucket.Delete(ctx, name)
	}
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return err
	}
	if !slices.ContainsFunc(m.options.Metadata.Image().Erasures, func(e *image.Erasure) bool {
		return e.TopicID == topic || slices.ContainsFunc(e.Namesakes, func(n image.Namesake) bool { return n.ID == topic })
	}) {
		return nil
	}
	_, err = objectstore.Purge(ctx, m.options.Bucket, name, func(key string) bool { return key == name })
	return err
}

// errCollectorFirst means that a checkpoint, a pin or an undo may still need an object.
var errCollectorFirst = errors.New("the object may have been part of the log, so it waits for garbage collection")

// checkNotGarbage returns errCollectorFirst while a garbage entry or a deleted topic may include a committed object
// with this key.
func (m *Manager) checkNotGarbage(key segment.Key) error {
	for garbage, err := range m.options.Garbage.GarbageFrom(command.CollectedObject{Partition: key.Partition}) {
		if err != nil {
			return err
		}
		if garbage.Partition != key.Partition {
			break
		}
		overlaps := garbage.BaseOffset < key.EndOffset && key.BaseOffset < garbage.EndOffset
		if garbage.Kind == command.RemovedSegment && garbage.UploadID == key.UploadID ||
			garbage.Kind == command.ExpiredTree && overlaps {
			return errCollectorFirst
		}
	}
	topics, err := m.options.Garbage.DeletedTopics()
	if slices.ContainsFunc(topics, func(topic command.DeletedTopic) bool { return topic.ID == key.Partition.ID }) {
		return errCollectorFirst
	}
	return err
}
