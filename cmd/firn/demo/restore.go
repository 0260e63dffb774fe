package demo

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// bucketDir is the default bucket directory, inside the node's data directory.
const bucketDir = "bucket"

// clusterOf asks a broker for its cluster's id.
func clusterOf(ctx context.Context, node Node) (string, error) {
	client, err := connect(node)
	if err != nil {
		return "", err
	}
	defer client.Close()
	metadata, err := kadm.NewClient(client).BrokerMetadata(ctx)
	if err != nil {
		return "", fmt.Errorf("get the cluster id: %w", err)
	}
	return metadata.Cluster, nil
}

// loseAndRestore deletes all the broker's data except the bucket, and restores it from the bucket.
func (s *show) loseAndRestore(ctx context.Context) error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return fmt.Errorf("read the broker's directory: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() == bucketDir && s.options.Store == "" {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, entry.Name())); err != nil {
			return fmt.Errorf("remove the broker's data: %w", err)
		}
	}
	s.display.say("Stopped the broker and deleted its logs and metadata. Restoring from the bucket alone.")
	s.lost = time.Now()
	if err := s.options.Restore(ctx, s.dir, s.cluster); err != nil {
		return fmt.Errorf("restore cluster %s: %w", s.cluster, err)
	}
	s.summary.RestoreSeconds = time.Since(s.lost).Seconds()
	return nil
}

// thirdLife runs after the restore. It verifies that all events are back, including those that only the continuous
// backup held, and exports them to an Iceberg table.
func (s *show) thirdLife(ctx context.Context, node Node) error {
	client, err := connect(node)
	if err != nil {
		return err
	}
	listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topic)
	client.Close()
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return fmt.Errorf("list the end offset: %w", err)
	}
	s.summary.RestoredEnd = listed[topic][0].Offset
	if s.summary.RestoredEnd != int64(len(s.events)) {
		return fmt.Errorf("the restored topic ends at offset %d, but %d events were produced",
			s.summary.RestoredEnd, len(s.events))
	}
	s.display.say("Restored all events in %.2f s. The last %d were written %.1f s before the loss and were in no\n"+
		"uploaded segment: the continuous backup brought them back.", s.summary.RestoreSeconds,
		s.summary.RestoredEnd-s.summary.RemoteEnd, s.lost.Sub(s.written).Seconds())
	if err := s.replay(ctx, node, s.summary.RestoredEnd); err != nil {
		return err
	}
	if err := s.exportTable(ctx, node); err != nil {
		return fmt.Errorf("export an Iceberg table: %w", err)
	}
	return s.find(ctx, node)
}
