package tiering

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/tiering/segment"
)

// deleteLateTimeout bounds one attempt to delete a late object. An upload or a shutdown may wait for the first.
const deleteLateTimeout = 10 * time.Second

// DeleteLate deletes an object that this broker has stored too late, and will not commit. It implements
// lease.Writer.DeleteLate. If that fails, it is retried in the background. If the broker stops first, a verification
// later reports the object as unknown.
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

// deleteUnlisted deletes an object unless a restore or a quorum recovery may have adopted it. Both add the uncommitted
// segments that they find to the manifest.
func (m *Manager) deleteUnlisted(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, deleteLateTimeout)
	defer cancel()
	key, err := segment.ParseKey(name)
	if err != nil {
		return err
	}
	if err := m.options.Metadata.WaitReady(ctx); err != nil {
		return err
	}
	if listed, err := m.manifests.Has(ctx, key); listed || err != nil {
		return err
	}
	if _, deleted := m.options.Metadata.Image().Deleted(key.Partition.ID); deleted { // Has does not read its manifest
		return fmt.Errorf("the deletion of topic %s can still be undone", key.Partition.ID)
	}
	if m.options.Claim != nil {
		if err := m.options.Claim.Check(ctx); err != nil {
			return err
		}
	}
	return m.options.Bucket.Delete(ctx, name)
}
