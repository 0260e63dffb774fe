package tiering

import (
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/tiering/segment"
)

// deleteLateTimeout bounds DeleteLate, for which an upload or a shutdown may wait.
const deleteLateTimeout = 10 * time.Second

// DeleteLate deletes an object that this broker has stored too late, and will not commit. It implements
// lease.Writer.DeleteLate. If that fails, a verification later reports the object as unknown.
func (m *Manager) DeleteLate(key string) {
	ctx, cancel := context.WithTimeout(context.Background(), deleteLateTimeout)
	defer cancel()
	if err := m.deleteUnlisted(ctx, key); err != nil {
		m.options.Logger.Warn("abandoned upload may have left an object in the bucket", "key", key, "err", err)
	}
}

// deleteUnlisted deletes an object unless a restore or a quorum recovery may have adopted it. Both add the uncommitted
// segments that they find to the manifest.
func (m *Manager) deleteUnlisted(ctx context.Context, name string) error {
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
